/**
 * @module
 * Reads the store's history by revision, for a replay beside a reference.
 */

import { type BalsaClient, type Change, textOf } from "../../../src/client/index.ts";

/** The changes of one revision below one prefix, by the rest of their keys. */
export interface Folder {
  readonly puts: ReadonlyMap<string, string>;
  readonly deletes: readonly string[];
}

export interface Fault<Kind extends string = string> {
  readonly kind: Kind;
  readonly detail: string;
}

/** Yields the changes of each revision after `since`, up to the call. It marks the end by a put of `endKey`. */
export async function* revisionsOf(client: BalsaClient, since: number, endKey: string): AsyncGenerator<Change[]> {
  const { revision } = await client.put(endKey, "");
  let changes: Change[] = [];
  for await (const change of client.watch({ prefix: "" }, { since })) {
    if (changes.length > 0 && change.revision !== changes[0]?.revision) {
      yield changes;
      changes = [];
    }
    if (change.revision >= revision) return;
    changes.push(change);
  }
}

export function folderOf(changes: readonly Change[], prefix: string): Folder {
  const folder = { puts: new Map<string, string>(), deletes: [] as string[] };
  for (const change of changes) {
    const key = textOf(change.key);
    if (!key.startsWith(prefix)) continue;
    if (change.kind === "put") folder.puts.set(key.slice(prefix.length), textOf(change.item.value));
    else folder.deletes.push(key.slice(prefix.length));
  }
  return folder;
}

/** A fault in the revision of `changes`, or in the whole history if there are none. */
export function faultAt<Kind extends string>(changes: readonly Change[], kind: Kind, what: string): Fault<Kind> {
  const revision = changes[0]?.revision;
  return { kind, detail: revision === undefined ? what : `${what}, at revision ${revision}` };
}
