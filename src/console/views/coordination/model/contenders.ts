/**
 * @module
 * The holders and the waiters of a lock, an election or a singleton. In all three, the oldest keys have the turn.
 */

import type { KeyHead } from "../../../../client/api/item.ts";
import { type Named, type Reader, readKeys } from "../../../../client/inspect/scan.ts";
import type { KeyClient } from "../../../../client/key-client.ts";
import { type Holder, parseHolder, parseHolderLimit } from "../../../../client/support/holder.ts";

export interface ListedContender extends KeyHead {
  /** Undefined if the client did not name itself. Only holders and the first `namedMax` are certain to be read. */
  readonly holder?: Holder | undefined;
  /** Whether fewer keys precede it than its caller admits. */
  readonly holds?: boolean;
}

export interface Contenders extends Named {
  /** In the order of arrival. Empty if `isTooLong`. */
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
  const line: ListedContender[] = [];
  do {
    const heads = found.line.slice(line.length, line.length + namedMax);
    const keys = heads.map(({ key }) => key);
    const items = await readKeys(reader, keys);
    for (const [at, head] of heads.entries()) {
      const value = items[at]?.value;
      line.push({ ...head, holder: parseHolder(value), holds: line.length < parseHolderLimit(value) });
    }
  } while (line.length < found.line.length && line.slice(-namedMax).some(({ holds }) => holds));
  return { ...found, line: [...line, ...found.line.slice(line.length)] };
}

export async function loadElection(reader: Reader, named: Named): Promise<Contenders | undefined> {
  const found = await loadLine(reader, named);
  const leader = found?.line[0];
  if (found === undefined || leader === undefined) return found;
  const [item] = await readKeys(reader, [leader.key]);
  const line = found.line.map((head) => ({ ...head, holder: parseHolder(head.key), holds: head === leader }));
  return { ...found, line, value: item?.value };
}

async function loadLine({ client, signal }: Reader, named: Named): Promise<Contenders | undefined> {
  const { items, cursor } = await client.keysPage({ prefix: named.prefix }, { limit: contendersMax, signal });
  if (cursor !== undefined) return { ...named, line: [], isTooLong: true };
  const line = items.toSorted((one, other) => one.createRevision - other.createRevision);
  return line.length === 0 ? undefined : { ...named, line, isTooLong: false };
}

/** Deletes the key that the user saw, so it never releases a later holder. False if that key is gone. */
export async function release(client: KeyClient, { key, createRevision }: KeyHead): Promise<boolean> {
  const isSame = { key, target: "createRevision", op: "=", operand: createRevision } as const;
  return (await client.txn({ if: [isSame], then: [{ delete: { key } }] })).succeeded;
}
