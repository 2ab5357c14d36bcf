/**
 * @module
 * Lists one level of a prefix. The store has no folders: a scan that meets one continues at its end. Small folders
 * are read through instead, because a seek costs as much as several rows.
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
/** A scan reads through folders while it reads at most this much per item that it returns. */
const smallFolder = { rows: 8, bytes: 8192 };
/** A seek hides the folder's size. So a longer read samples the sizes after this many seeks, and at each doubling. */
const seeksBeforeSample = 8;

/** The key up to and including its first delimiter after the prefix; undefined if it has none there. */
export function folderOf(key: Uint8Array, folders: Folders | undefined): Uint8Array | undefined {
  if (folders === undefined) return undefined;
  const { delimiter, prefixLength } = folders;
  const at = Buffer.from(key.buffer, key.byteOffset, key.length).indexOf(delimiter, prefixLength);
  return at < 0 ? undefined : key.subarray(0, at + delimiter.length);
}

/** The part of the range that follows the key and its folder, in the listing's order. */
export function rangeAfterFolder(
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
  /** Doubles until the next seek, so the rows read in vain are in proportion to those used. */
  #rowsPerRead = 1;
  /** The folder of the last item read, until the scan has left it. */
  #openFolder: Uint8Array | undefined;
  /** The seeks since the scan has last read through small folders. */
  #seeks = 0;

  constructor(view: ReadView, query: RangeQuery, folders: Folders) {
    this.#view = view;
    this.#query = query;
    this.#folders = folders;
    this.#cursor = view.range(query);
  }

  async next({ rowsMax, bytesMax }: StepBounds): Promise<RangeStep> {
    const items: KeyItem[] = [];
    for (let rows = 0, bytes = 0; bytes < bytesMax;) {
      const wanted = Math.min(this.#rowsPerRead, rowsMax);
      if (rows + wanted > rowsMax) break;
      const step = await this.#cursor.next({ rowsMax: wanted, bytesMax: bytesMax - bytes });
      const found = step.items.filter(({ key }) => this.#enter(key));
      items.push(...found);
      if (step.done) return { items, done: true };
      const readBytes = step.items.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
      rows += wanted;
      bytes += readBytes;
      // The last folder may be of any size.
      const passed = found.length - 1;
      const areSmall = wanted <= passed * smallFolder.rows && readBytes <= passed * smallFolder.bytes;
      if (areSmall) this.#seeks = 0;
      if (this.#openFolder === undefined || areSmall) this.#rowsPerRead = 2 * wanted;
      else {
        await this.#seekPast(this.#openFolder);
        rows += rowsPerSeek;
      }
      // A short read may have used up the step on rows that produce no item.
      if (step.items.length < wanted) break;
    }
    return { items, done: false };
  }

  close(): Promise<void> {
    return this.#cursor.close();
  }

  /** Moves to the key. Returns false if it is in the same folder as the previous one. */
  #enter(key: Uint8Array): boolean {
    const previous = this.#openFolder;
    this.#openFolder = folderOf(key, this.#folders);
    return this.#openFolder === undefined || previous === undefined || compareBytes(this.#openFolder, previous) !== 0;
  }

  async #seekPast(folder: Uint8Array): Promise<void> {
    const passed = this.#cursor;
    this.#cursor = this.#view.range({ ...this.#query, range: rangeAfterFolder(folder, this.#query, this.#folders) });
    this.#openFolder = undefined;
    this.#seeks++;
    const isSample = this.#seeks >= seeksBeforeSample && Number.isInteger(Math.log2(this.#seeks));
    this.#rowsPerRead = isSample ? 2 * smallFolder.rows : 1;
    await passed.close();
  }
}
