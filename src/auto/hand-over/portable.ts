/**
 * @module
 * The destination as plain data, for the threads that work while the process exits. The store of `s3Backups` can be
 * copied only while the event loop runs, so that is done ahead of time.
 *
 * The copy is renewed every 10 s, because credentials expire. No copy is made if it would bypass code of the program,
 * which may encrypt the backups.
 */

import { sleep } from "../../base/async/timer.ts";
import type { BackupStore } from "../backups/options.ts";
import { type BucketCopy, type CopyableStore, copyBucket } from "../backups/s3/copy.ts";
import { copiedStore, sdkPath } from "../backups/s3/url-store.ts";

interface HasDestination {
  readonly destination: string | BackupStore;
}

/** It may hold credentials. */
export type Portable<Plan extends HasDestination> = Omit<Plan, "destination"> & {
  readonly destination: string | BucketCopy;
};

/** Far less than the five minutes by which the SDK renews credentials early. */
const copyMs = 10_000;

/** Each store's latest copy, or why it has none. */
const copies = new WeakMap<BackupStore, BucketCopy | string>();

/** Renews the store's copy until `signal` aborts. Never rejects. */
export async function keepPortable(destination: string | CopyableStore, signal: AbortSignal): Promise<void> {
  if (typeof destination === "string" || destination[copyBucket] === undefined) return;
  try {
    sdkPath();
  } catch {
    // The program has bundled the SDK. A thread would retry in vain, and delay the exit.
    return void copies.set(destination, "@aws-sdk/client-s3 is not installed beside balsa");
  }
  copies.set(destination, copies.get(destination) ?? "its client has not resolved its credentials and settings");
  for (; !signal.aborted; await sleep(copyMs, signal, { background: true })) {
    // The last copy may still be valid. The error is dropped, since that of a provider may quote credentials.
    const copy = await destination[copyBucket]().catch(() => null);
    if (copy !== null) copies.set(destination, copy);
  }
}

/** Null for a store that only the main thread can use. */
export function toPortable<Plan extends HasDestination>(plan: Plan): Portable<Plan> | null {
  if (typeof plan.destination === "string") return { ...plan, destination: plan.destination };
  const copy = copies.get(plan.destination);
  return typeof copy === "object" ? { ...plan, destination: copy } : null;
}

/** The other thread's side of `toPortable`. */
export function fromPortable<Plan extends Portable<HasDestination>>(
  plan: Plan,
): Omit<Plan, "destination"> & HasDestination {
  const { destination } = plan;
  return { ...plan, destination: typeof destination === "string" ? destination : copiedStore(destination) };
}

/** Why `toPortable` gives null. */
export function unportableReason(destination: string | BackupStore): string {
  const copy = typeof destination === "string" ? undefined : copies.get(destination);
  return `a store cannot be used while the process exits${typeof copy === "string" ? `, since ${copy}` : ""}`;
}
