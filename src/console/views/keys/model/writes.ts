/**
 * @module
 * Writes by compare-and-set. They are transactions, because a browser cannot send every key in a path.
 */

import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import type { Item, KeyHead } from "../../../../client/api/item.ts";
import type { Compare } from "../../../../client/api/transaction.ts";
import { isSame } from "../../../../client/inspect/key-bytes.ts";
import type { KeyClient } from "../../../../client/key-client.ts";
import { keyPath } from "../../../../client/support/bytes.ts";
import { type Api, readResponseError } from "../../../api/api.ts";
import { mayRead, type SignedInUser } from "../../../api/identity.ts";
import { readItem } from "./history.ts";

interface Writer {
  readonly client: Pick<KeyClient, "txn">;
  readonly api: Pick<Api, "send">;
}

export interface KeyEdit {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly base: KeyHead | undefined;
}

/** A write of this page that has ended. */
export interface OwnWrite {
  readonly key: Uint8Array;
  /** 1 if it has created the key, and -1 if it has deleted it. */
  readonly keysAdded: number;
}

export interface WriteConflict {
  /** Undefined if the key was deleted. */
  readonly stored: Item | undefined;
  /** Whether it has the value that was to be saved, as after a write whose response was lost. */
  readonly isEqual: boolean;
}

/** A save that is in flight, or has not succeeded. */
export interface Save {
  readonly key: Uint8Array;
  readonly isRunning: boolean;
  /** Stays while the user tries to overwrite the stored value. */
  readonly conflict: WriteConflict | undefined;
  readonly error?: unknown;
}

/** Whether the key has changed since `base`. `current` may have been read before `base`, and either is undefined if absent. */
export function isOutdated(base: KeyHead | undefined, current: KeyHead | undefined): boolean {
  return current === undefined ? base !== undefined : current.modRevision > (base?.modRevision ?? 0);
}

/** Like `saveKey`, but returns undefined if the value was stored, and otherwise what the key holds instead. */
export async function saveOrCompare(
  session: Writer & { readonly client: Pick<KeyClient, "listPage">; readonly identity: SignedInUser },
  write: KeyEdit,
): Promise<WriteConflict | undefined> {
  if (await saveKey(session, write)) return undefined;
  if (!mayRead(session.identity, write.key))
    throw new BalsaError("PRECONDITION_FAILED", "A key with this name exists.");
  const stored = await readItem(session.client, write.key, {});
  return { stored, isEqual: stored !== undefined && isSame(stored.value, write.value) };
}

/**
 * Stores the value if the key is still as `base`, or absent if that is undefined. The key keeps its lease or expiry.
 * Returns false for a conflict.
 */
export async function saveKey({ client, api }: Writer, { key, value, base }: KeyEdit): Promise<boolean> {
  const put = { key, value, lease: base?.lease ?? undefined, expires: base?.expires };
  try {
    return (await client.txn({ if: [isAt(key, base?.modRevision ?? 0)], then: [{ put }] })).succeeded;
  } catch (cause) {
    const rejection = cause instanceof BalsaError && cause.outcome === "not-applied" ? cause.code : undefined;
    if (base === undefined || base.lease === null) throw cause;
    // The key was deleted with its lease.
    if (rejection === "LEASE_NOT_FOUND") return false;
    if (rejection !== "FORBIDDEN") throw cause;
    return await putKeepingLease(api, base, value);
  }
}

/** Naming a lease needs permission for all its keys. `keep-expiry` does not. */
async function putKeepingLease(api: Writer["api"], base: KeyHead, bytes: Uint8Array): Promise<boolean> {
  const path = `${keyPath(base.key)}?keep-expiry`;
  const response = await api.send("PUT", path, { bytes, headers: { "If-Match": `"${base.modRevision}"` } });
  if (response.ok) return true;
  const error = await readResponseError(response);
  if (error.code === "PRECONDITION_FAILED") return false;
  throw error;
}

/** Throws `PRECONDITION_FAILED` if the key is no longer as `head`. */
export async function deleteUnchangedKey(client: Writer["client"], { key, modRevision }: KeyHead): Promise<void> {
  const { succeeded } = await client.txn({ if: [isAt(key, modRevision)], then: [{ delete: { key } }] });
  if (succeeded) return;
  throw new BalsaError(
    "PRECONDITION_FAILED",
    "The key has changed meanwhile, so nothing was deleted. Look at it again.",
  );
}

function isAt(key: Uint8Array, modRevision: number): Compare {
  return { key, target: "modRevision", op: "=", operand: modRevision };
}
