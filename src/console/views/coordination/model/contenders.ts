/**
 * @module
 * The holder and the waiters of a lock, an election or a singleton. In all three, the oldest key has the turn.
 */

import type { KeyHead } from "../../../../client/api/item.ts";
import { type Named, type Reader, readKeys } from "../../../../client/inspect/scan.ts";
import type { KeyClient } from "../../../../client/key-client.ts";
import { type Holder, parseHolder } from "../../../../client/support/holder.ts";

export interface ListedContender extends KeyHead {
  /** Undefined if the client did not name itself. Only the first `namedMax` of a line are certain to be read. */
  readonly holder?: Holder | undefined;
}

export interface Contenders extends Named {
  /** The holder, and then the waiters in the order of their turns. Empty if `isTooLong`. */
  readonly line: readonly ListedContender[];
  /** Whether there are more than `contendersMax` keys. They are not stored by age, so the holder is then unknown. */
  readonly isTooLong: boolean;
  /** What the leader of an election has published. */
  readonly value?: Uint8Array | undefined;
}

export const contendersMax = 10_000;
/** The values of this many keys fit in one transaction. */
export const namedMax = 100;

/** Loads a lock or a singleton. Undefined if it has no holder. */
export async function loadContenders(reader: Reader, named: Named): Promise<Contenders | undefined> {
  const found = await loadLine(reader, named);
  if (found === undefined || found.isTooLong) return found;
  const keys = found.line.slice(0, namedMax).map(({ key }) => key);
  const items = await readKeys(reader, keys);
  return { ...found, line: found.line.map((head, place) => ({ ...head, holder: parseHolder(items[place]?.value) })) };
}

export async function loadElection(reader: Reader, named: Named): Promise<Contenders | undefined> {
  const found = await loadLine(reader, named);
  const leader = found?.line[0];
  if (found === undefined || leader === undefined) return found;
  const [item] = await readKeys(reader, [leader.key]);
  return { ...found, line: found.line.map((head) => ({ ...head, holder: parseHolder(head.key) })), value: item?.value };
}

async function loadLine({ client, signal }: Reader, named: Named): Promise<Contenders | undefined> {
  const { items, cursor } = await client.keysPage({ prefix: named.prefix }, { limit: contendersMax, signal });
  if (cursor !== undefined) return { ...named, line: [], isTooLong: true };
  const line = items.toSorted((one, other) => one.createRevision - other.createRevision);
  return line.length === 0 ? undefined : { ...named, line, isTooLong: false };
}

/** Deletes the key that the user saw, so it never releases a later holder. */
export async function release(client: KeyClient, { key, createRevision }: KeyHead): Promise<void> {
  const isSame = { key, target: "createRevision", op: "=", operand: createRevision } as const;
  await client.txn({ if: [isSame], then: [{ delete: { key } }] });
}
