/**
 * @module
 * The holder and the waiters of a lock, an election or a singleton. In all three, the oldest key has the turn.
 */

import type { KeyHead } from "../../../../client/api/item.ts";
import type { BalsaClient } from "../../../../client/fetch-client.ts";
import { type Named, type Reader, readKeys } from "./scan.ts";

export interface Contenders extends Named {
  /** The holder, and then the waiters in the order of their turns. Empty if `isTooLong`. */
  readonly line: readonly KeyHead[];
  /** Whether there are more than `contendersMax` keys. They are not stored by age, so the holder is then unknown. */
  readonly isTooLong: boolean;
  /** What the leader of an election has published. */
  readonly value?: Uint8Array | undefined;
}

export const contendersMax = 10_000;

/** Undefined if it has no holder. */
export async function loadContenders({ client, signal }: Reader, named: Named): Promise<Contenders | undefined> {
  const { items, cursor } = await client.keysPage({ prefix: named.prefix }, { limit: contendersMax, signal });
  if (cursor !== undefined) return { ...named, line: [], isTooLong: true };
  const line = items.toSorted((one, other) => one.createRevision - other.createRevision);
  return line.length === 0 ? undefined : { ...named, line, isTooLong: false };
}

export async function loadElection(reader: Reader, named: Named): Promise<Contenders | undefined> {
  const contenders = await loadContenders(reader, named);
  const leader = contenders?.line[0];
  if (contenders === undefined || leader === undefined) return contenders;
  const [item] = await readKeys(reader, [leader.key]);
  return { ...contenders, value: item?.value };
}

/** Deletes the key that the user saw, so it never releases a later holder. */
export async function release(client: BalsaClient, { key, createRevision }: KeyHead): Promise<void> {
  const isSame = { key, target: "createRevision", op: "=", operand: createRevision } as const;
  await client.txn({ if: [isSame], then: [{ delete: { key } }] });
}
