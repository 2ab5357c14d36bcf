/**
 * @module
 * Reads the start of the values of a queue's items. A node sends only whole values, of up to several MiB.
 */

import { decodeUtf8 } from "../../base/bytes.ts";
import { hasSucceeded } from "../api/transaction.ts";
import { QueueLayout, writtenAt } from "../recipes/queue/layout.ts";
import { readGroups } from "../recipes/queue/listing/read-groups.ts";
import type { Named, Reader } from "./scan.ts";

export interface ValueStart {
  /** May end within a character. */
  readonly bytes: Uint8Array;
  /** The size of the whole value, in bytes. */
  readonly size: number;
  readonly modRevision: number;
}

/** Ends with "…" if the value is longer. Undefined if it is not UTF-8. */
export function textOfStart({ bytes, size }: ValueStart): string | undefined {
  if (size === bytes.length) return decodeUtf8(bytes);
  // A cut may leave up to three bytes of a character.
  for (let dropped = 0; dropped <= 3; dropped++) {
    const text = decodeUtf8(bytes.subarray(0, bytes.length - dropped));
    if (text !== undefined) return `${text}…`;
  }
  return undefined;
}

/** Keys per transaction. */
const batchKeysMax = 100;

/** Remembers the values of its last call, so a list that is polled transfers only those that have changed. */
export class ValueStarts {
  readonly #prefix: string;
  readonly #pendingPrefix: string;
  readonly #bytesMax: number;
  #known: ReadonlyMap<string, ValueStart> = new Map();

  /** With `doneRecord`, it reads the records of done items in place of their values. */
  constructor(queue: Named, bytesMax: number, source: "item" | "done" | "doneRecord" = "item") {
    const layout = new QueueLayout(queue.prefix);
    this.#prefix = { item: layout.items, done: layout.kept, doneRecord: layout.done }[source];
    this.#pendingPrefix = layout.next;
    this.#bytesMax = bytesMax;
  }

  async addTo<Row extends { readonly id: string; readonly isPending?: boolean | undefined }>(
    reader: Reader,
    rows: readonly Row[],
  ): Promise<(Row & { readonly value: ValueStart | undefined })[]> {
    const keyOf = ({ id, isPending }: Row): string => (isPending === true ? this.#pendingPrefix : this.#prefix) + id;
    const starts = new Map<string, ValueStart>();
    for (let at = 0; at < rows.length; at += batchKeysMax) {
      const keys = rows.slice(at, at + batchKeysMax).map(keyOf);
      for (const [key, start] of await this.#unchanged(reader, keys)) starts.set(key, start);
      const missing = keys.filter((key) => !starts.has(key)).map((key) => ({ key, keys: [key] }));
      for await (const [{ key }, [item]] of readGroups(reader, missing)) {
        if (item === undefined) continue;
        const { value, modRevision } = item;
        starts.set(key, { bytes: Uint8Array.from(value.subarray(0, this.#bytesMax)), size: value.length, modRevision });
      }
    }
    this.#known = starts;
    return rows.map((row) => ({ ...row, value: starts.get(keyOf(row)) }));
  }

  async #unchanged({ client, signal }: Reader, keys: readonly string[]): Promise<[string, ValueStart][]> {
    const known = [...this.#known].filter(([key]) => keys.includes(key));
    if (known.length === 0) return [];
    const then = known.map(([key, { modRevision }]) => ({ txn: { if: [writtenAt(key, modRevision)] } }));
    const { results } = await client.txn({ then }, { signal });
    return known.filter((_, at) => hasSucceeded(results?.[at]));
  }
}
