/**
 * @module
 * Reads the history in one read view: a key's record at a revision, and the changes after a revision
 * (docs/architecture/data-model.md).
 *
 * A key's history is searched backwards. Its current record names the revision that wrote it. The chunk of that
 * revision holds the record that it replaced, and so on, one chunk at a time. (`past-search.ts` also searches
 * forwards.) Recently read chunks are cached, because keys that change together share chunks.
 */

import { crc32 } from "node:zlib";
import {
  changesOfChunk,
  type DecodedChange,
  decodeChange,
  lastRevisionOfChunk,
  type StoredChange,
  timeOfChunk,
  verifyChunk,
} from "../../../kv/rows/history.ts";
import { RecordFinder } from "../../../kv/rows/history-index.ts";
import {
  afterRevision,
  type ChangePosition,
  compareBytes,
  historyKey,
  keyName,
  positionOfHistory,
  rangeOf,
  rowPrefixes,
} from "../../../kv/rows/keys.ts";
import { type CurrentRecord, decodeRecord, RecordFormatError } from "../../../kv/rows/record.ts";
import type { Scan } from "../../../kv/rows/row.ts";
import type { PastKeyChange } from "../../../kv/state-view.ts";
import type { RowCursor, RowView } from "../state-storage.ts";
import { readRow, withRows } from "./point-reads.ts";

/** A verified chunk of the history. */
export interface HistoryChunk {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly first: ChangePosition;
  readonly lastRevision: number;
}

const cachedChunksMax = 16;
const history = rangeOf(rowPrefixes.history);

export class HistoryReader {
  /** Finds the new records that chunks omit. */
  readonly #records: RecordFinder;
  readonly #rows: RowView;
  readonly #revision: number;
  /** The newest last. */
  #cached: HistoryChunk[] = [];
  /** The changes of the cached chunks that were needed again, by `keyName`. */
  readonly #indexes = new WeakMap<HistoryChunk, Map<string, StoredChange[]>>();

  /** Chunks above the view's `revision` belong to an unfinished batch. */
  constructor(rows: RowView, revision: number) {
    this.#revision = revision;
    this.#rows = rows;
    this.#records = new RecordFinder({ get: (key) => (rows.getLatest ? rows.getLatest(key) : rows.get(key)) });
  }

  /**
   * Key and revision identify a record, so the latest rows serve as well as the view's, and need no scan. Only if they
   * lack it, for example because history was dropped meanwhile, is the result a promise. Throws `RecordFormatError`.
   */
  decode(change: StoredChange): DecodedChange | Promise<DecodedChange> {
    try {
      return decodeChange(change, this.#records, crc32);
    } catch (error) {
      if (!(error instanceof RecordFormatError)) throw error;
      return withRows(this.#rows, (rows) => decodeChange(change, new RecordFinder(rows), crc32));
    }
  }

  /** The chunk that begins exactly at this position. A new view needs no cursor for it, and so no other thread. */
  async chunkAt(position: ChangePosition): Promise<HistoryChunk | undefined> {
    const key = historyKey(position);
    const value = await readRow(this.#rows, key);
    return value === undefined ? undefined : verifiedChunk(key, value);
  }

  /** The last chunk that begins before this position. */
  async chunkBefore(position: ChangePosition): Promise<HistoryChunk | undefined> {
    const cursor = this.#rows.scan({ from: history.from, to: historyKey(position), order: "desc" });
    try {
      const [row] = await cursor.next(1);
      return row === undefined ? undefined : verifiedChunk(row.key, row.value);
    } finally {
      await cursor.close();
    }
  }

  /** A cursor over all chunks from this position on. The caller must close it. */
  chunksFrom(position: ChangePosition, { allowsGaps = false }: Pick<Scan, "allowsGaps"> = {}): RowCursor {
    const to = historyKey({ revision: this.#revision + 1, ordinal: 0 });
    return this.#rows.scan({ from: historyKey(position), to, order: "asc", allowsGaps });
  }

  /** A cursor that starts at the chunk with the first change above the revision. The caller must close it. */
  async chunksAbove(revision: number): Promise<RowCursor> {
    const first = { revision: revision + 1, ordinal: 0 };
    return this.chunksFrom((await this.chunkBefore({ ...first, ordinal: 1 }))?.first ?? first);
  }

  /**
   * Takes one step back in a key's history. `record` must be newer than `revision`. Returns the record that it
   * replaced, or an older one, but none older than the one valid at `revision`. Null: the key did not exist.
   */
  async stepBack(key: Uint8Array, record: CurrentRecord, revision: number): Promise<CurrentRecord | null> {
    // A key created after the revision was absent or deleted before that, so skip its later versions.
    const isNewer = record.kind === "value" && record.createRevision > revision;
    const changedAt = isNewer ? record.createRevision : record.modRevision;
    const found = await this.#find(key, changedAt, (change) => change.revision > revision);
    if (found === undefined)
      throw new RecordFormatError(`the history has lost what was changed at revision ${changedAt}`);
    const { before } = found.change;
    return before === null ? null : decodeRecord(key, before, crc32);
  }

  /** The key's change at exactly this revision; undefined if the history has none. Throws `RecordFormatError`. */
  async changeAt(key: Uint8Array, revision: number): Promise<PastKeyChange | undefined> {
    const found = await this.#find(key, revision, (change) => change.revision === revision);
    if (found === undefined) return undefined;
    const { ordinal, after, before } = await this.decode(found.change);
    return {
      revision,
      ordinal,
      key,
      record: after.kind === "value" ? after : null,
      previous: before?.kind === "value" ? before : null,
      previousRevision: before?.modRevision ?? 0,
      time: timeOfChunk(found.chunk.value),
    };
  }

  /** The key's first wanted change in a chunk that holds changes of the revision `changedAt`. */
  async #find(
    key: Uint8Array,
    changedAt: number,
    isWanted: (change: StoredChange) => boolean,
  ): Promise<{ readonly chunk: HistoryChunk; readonly change: StoredChange } | undefined> {
    for (const chunk of this.#cached) {
      const mayHoldIt = chunk.first.revision <= changedAt && changedAt <= chunk.lastRevision;
      const change = mayHoldIt ? this.#changesOf(chunk, key).find(isWanted) : undefined;
      if (change !== undefined) return { chunk, change };
    }
    for await (const chunk of this.#chunksToSearch(key, changedAt)) {
      for (const change of changesOfChunk(chunk.key, chunk.value)) {
        if (!isWanted(change) || compareBytes(change.key, key) !== 0) continue;
        this.#cached = [...this.#cached.slice(1 - cachedChunksMax), chunk];
        return { chunk, change };
      }
    }
    return undefined;
  }

  /**
   * A command's changes may fill many chunks. The largest commands delete a range in the order of its keys, so a binary
   * search comes first. Then all chunks follow.
   */
  async *#chunksToSearch(key: Uint8Array, revision: number): AsyncGenerator<HistoryChunk> {
    const last = await this.chunkBefore(afterRevision(revision));
    if (last === undefined) return;
    yield last;
    if (last.first.revision !== revision) return;
    for (let low = 0, high = last.first.ordinal; low < high;) {
      const middle = (low + high) >>> 1;
      const chunk = await this.chunkBefore({ revision, ordinal: middle + 1 });
      if (chunk === undefined) break;
      yield chunk;
      const end = [...changesOfChunk(chunk.key, chunk.value)].at(-1);
      if (end !== undefined && compareBytes(end.key, key) < 0) low = Math.max(middle, end.ordinal) + 1;
      else high = chunk.first.revision === revision ? chunk.first.ordinal : 0;
    }
    for (let { first } = last; first.revision === revision && first.ordinal > 0;) {
      const chunk = await this.chunkBefore(first);
      if (chunk === undefined) return;
      yield chunk;
      first = chunk.first;
    }
  }

  #changesOf(chunk: HistoryChunk, key: Uint8Array): readonly StoredChange[] {
    let index = this.#indexes.get(chunk);
    if (index === undefined) {
      index = Map.groupBy(changesOfChunk(chunk.key, chunk.value), (change) => keyName(change.key));
      this.#indexes.set(chunk, index);
    }
    return index.get(keyName(key)) ?? [];
  }
}

export function verifiedChunk(key: Uint8Array, value: Uint8Array): HistoryChunk {
  verifyChunk(key, value, crc32);
  return { key, value, first: positionOfHistory(key), lastRevision: lastRevisionOfChunk(value) };
}

/**
 * The record replaced by the chunk's first change to the key above `revision`; undefined if the chunk has no such
 * change.
 */
export function replacedAfter(
  chunk: HistoryChunk,
  key: Uint8Array,
  revision: number,
): CurrentRecord | null | undefined {
  for (const change of changesOfChunk(chunk.key, chunk.value))
    if (change.revision > revision && compareBytes(change.key, key) === 0)
      return change.before === null ? null : decodeRecord(key, change.before, crc32);
  return undefined;
}
