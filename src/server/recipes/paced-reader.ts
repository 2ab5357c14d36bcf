/**
 * @module
 * Reads the keys of recipes from one read view, in small steps with pauses between them.
 */

import type { ServerClock } from "../../base/async/server-clock.ts";
import { bytesOf, decodeUtf8, startsWith } from "../../base/bytes.ts";
import { afterPrefix, folderBelow, noBytes } from "../../client/inspect/key-bytes.ts";
import { type Named, namedOf, nameIn, type Recipe } from "../../client/inspect/scan.ts";
import type { StoredRecord } from "../../client/recipes/queue/orphans.ts";
import { kindPrefixOf } from "../../client/tasks/options.ts";
import type { KeyRange } from "../../kv/rows/keys.ts";
import type { KeyItem, KeyRecord } from "../../kv/rows/record.ts";
import type { ReadView } from "../../kv/state-view.ts";
import { rangeOfPrefix } from "../../kv/transaction.ts";

const stepBytesMax = 256 * 1024;
/** Most reads need only a few keys, so steps start at this size and double. */
const stepRowsMin = 8;
const stepRowsMax = 512;
/** The reader alternates between reading for this long and pausing for `pauseMs`. */
const sliceMs = 10;
const pauseMs = 20;

export function rangeBelow(prefix: string): KeyRange {
  return rangeOfPrefix(bytesOf(prefix));
}

export class PacedReader {
  readonly view: ReadView;
  readonly #clock: ServerClock;
  #resumedAtMs: number;

  constructor(view: ReadView, clock: ServerClock) {
    this.view = view;
    this.#clock = clock;
    this.#resumedAtMs = clock.monotonic();
  }

  /** Await it between two steps. */
  async pause(): Promise<void> {
    if (this.#clock.monotonic() - this.#resumedAtMs < sliceMs) return;
    await this.#clock.pace(pauseMs);
    this.#resumedAtMs = this.#clock.monotonic();
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    return (await this.record(key))?.value;
  }

  async record(key: string): Promise<KeyRecord | undefined> {
    await this.pause();
    return this.view.getAt(bytesOf(key), this.view.revision, () => true);
  }

  count(prefix: string): Promise<number> {
    return this.view.count(rangeBelow(prefix), this.view.revision, () => this.pause());
  }

  async list(prefix: string): Promise<StoredRecord[]> {
    const records: StoredRecord[] = [];
    for await (const record of this.records(prefix)) records.push(record);
    return records;
  }

  records(prefix: string): AsyncGenerator<StoredRecord> {
    return this.#records(rangeBelow(prefix));
  }

  recordsBetween(start: string, end: string): AsyncGenerator<StoredRecord> {
    return this.#records({ from: bytesOf(start), to: bytesOf(end) });
  }

  async *#records(range: KeyRange): AsyncGenerator<StoredRecord> {
    for await (const { key, value, modRevision } of this.#items(range, true))
      yield { key, value: value ?? noBytes, modRevision };
  }

  /** The keys below the prefix, without their values. */
  heads(prefix: string): AsyncGenerator<KeyItem> {
    return this.#items(rangeBelow(prefix), false);
  }

  async firstKey(start: string, end: string): Promise<Uint8Array | undefined> {
    for await (const { key } of this.#items({ from: bytesOf(start), to: bytesOf(end) }, false)) return key;
    return undefined;
  }

  /** The recipe's names in key order. Reads only the first few keys of each. */
  async *names(recipe: Recipe): AsyncGenerator<Named> {
    const { from: base, to } = rangeBelow(kindPrefixOf(recipe));
    for (let from: Uint8Array | undefined = base; from !== undefined;) {
      const items = this.#items({ from, to }, false);
      let folder: Uint8Array | undefined;
      let keys = 0;
      from = undefined;
      for await (const { key } of items) {
        if (folder === undefined || !startsWith(key, folder)) {
          folder = folderBelow(base, key);
          keys = 1;
          const name = nameIn(recipe, folder);
          if (name !== undefined) yield namedOf(recipe, name);
        } else if (++keys === stepRowsMin) {
          from = afterPrefix(folder);
          break;
        }
      }
    }
  }

  /** Omits keys that are not text, which no recipe writes. */
  async *#items(range: KeyRange, values: boolean): AsyncGenerator<KeyItem> {
    const cursor = this.view.range({ range, order: "asc", revision: this.view.revision, values });
    try {
      for (let rowsMax = stepRowsMin; ; rowsMax = Math.min(2 * rowsMax, stepRowsMax)) {
        await this.pause();
        const { items, done } = await cursor.next({ rowsMax, bytesMax: stepBytesMax });
        yield* items.filter(({ key }) => decodeUtf8(key) !== undefined);
        if (done) return;
      }
    } finally {
      await cursor.close();
    }
  }
}
