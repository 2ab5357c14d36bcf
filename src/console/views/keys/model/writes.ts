/**
 * @module
 * Writes by compare-and-set. They are transactions, because a browser cannot send every key in a path.
 */

import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import type { KeyHead } from "../../../../client/api/item.ts";
import type { Compare } from "../../../../client/api/transaction.ts";
import type { KeyClient } from "../../../../client/key-client.ts";
import { keyPath } from "../../../../client/support/bytes.ts";
import { type Api, errorOf } from "../../../api/api.ts";

interface Writer {
  readonly client: Pick<KeyClient, "txn">;
  readonly api: Pick<Api, "send">;
}

/**
 * Stores the value if the key is still as `base`, or absent if that is undefined. The key keeps its lease or expiry.
 * Returns false for a conflict.
 */
export async function saveKey(
  { client, api }: Writer,
  { key, value, base }: { key: Uint8Array; value: Uint8Array; base: KeyHead | undefined },
): Promise<boolean> {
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
  const error = await errorOf(response);
  if (error.code === "PRECONDITION_FAILED") return false;
  throw error;
}

/** Throws `PRECONDITION_FAILED` if the key is no longer as `head`. */
export async function deleteKey(client: Writer["client"], { key, modRevision }: KeyHead): Promise<void> {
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
