/**
 * @module
 * Lists one level of a prefix. The store has no folders: a scan that meets one continues at its end.
 */

import { compareBytes, type KeyRange, successorOf } from "../../../kv/rows/keys.ts";
import type { KeyItem } from "../../../kv/rows/record.ts";
import type { RangeCursor, RangeQuery, RangeStep, ReadView, StepBounds } from "../../../kv/state-view.ts";
import { rangeOfPrefix } from "../../../kv/transaction.ts";

/** How keys form folders. */
export interface Folders {
  readonly delimiter: Uint8Array;
  /** A delimiter counts only after this many bytes of a key. */
  readonly prefixLength: number;
}

/** Starting a scan counts as this many rows of a step. */
const rowsPerSeek = 16;

/** The key up to and including its first delimiter after the prefix; undefined if it has none there. */
export function folderOf(key: Uint8Array, folders: Folders | undefined): Uint8Array | undefined {
  if (folders === undefined) return undefined;
  const { delimiter, prefixLength } = folders;
  const at = Buffer.from(key.buffer, key.byteOffset, key.length).indexOf(delimiter, prefixLength);
  return at < 0 ? undefined : key.subarray(0, at + delimiter.length);
}

/** The part of the range that follows the key and its folder, in the listing's order. */
export function rangeAfter(
  key: Uint8Array,
  { range, order }: Pick<RangeQuery, "range" | "order">,
  folders: Folders | undefined,
): KeyRange {
  const folder = folderOf(key, folders);
  if (order === "desc") return { ...range, to: folder ?? key };
  const from = folder === undefined ? successorOf(key) : rangeOfPrefix(folder).to;
  return from === null ? { from: key, to: key } : { ...range, from };
}

/** Returns the keys outside folders, and the first key of each folder. */
export class FolderCursor implements RangeCursor {
  readonly #view: ReadView;
  readonly #query: RangeQuery;
  readonly #folders: Folders;
  #cursor: RangeCursor;
  /** Doubles until the next seek, so a scan reads no more rows in vain than it has used. */
  #rowsPerRead = 1;

  constructor(view: ReadView, query: RangeQuery, folders: Folders) {
    this.#view = view;
    this.#query = query;
    this.#folders = folders;
    this.#cursor = view.range(query);
  }

  async next({ rowsMax, bytesMax }: StepBounds): Promise<RangeStep> {
    const items: KeyItem[] = [];
    for (let rows = 0, bytes = 0; rows < rowsMax && bytes < bytesMax; ) {
      const wanted = Math.min(this.#rowsPerRead, rowsMax - rows);
      const step = await this.#cursor.next({ rowsMax: wanted, bytesMax: bytesMax - bytes });
      const openFolder = this.#collect(step.items, items);
      if (step.done) return { items, done: true };
      if (openFolder === undefined) this.#rowsPerRead += wanted;
      else await this.#seekPast(openFolder);
      // A short read may have used up the step on rows that produce no item.
      if (step.items.length < wanted) break;
      rows += wanted + (openFolder === undefined ? 0 : rowsPerSeek);
      for (const { key, value } of step.items) bytes += key.length + (value?.length ?? 0);
    }
    return { items, done: false };
  }

  close(): Promise<void> {
    return this.#cursor.close();
  }

  /** Returns the folder of the last item read, if it has one. */
  #collect(read: readonly KeyItem[], items: KeyItem[]): Uint8Array | undefined {
    let previous: Uint8Array | undefined;
    for (const item of read) {
      const folder = folderOf(item.key, this.#folders);
      if (folder === undefined || previous === undefined || compareBytes(folder, previous) !== 0) items.push(item);
      previous = folder;
    }
    return previous;
  }

  async #seekPast(folder: Uint8Array): Promise<void> {
    const passed = this.#cursor;
    this.#cursor = this.#view.range({ ...this.#query, range: rangeAfter(folder, this.#query, this.#folders) });
    this.#rowsPerRead = 1;
    await passed.close();
  }
}
