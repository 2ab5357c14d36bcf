/**
 * @module
 * Reads the changes after a position in the history, in order and a whole command at a time. Watches use it.
 */

import { crc32 } from "node:zlib";
import { changesOfChunk, decodeChange, type StoredChange } from "../../../kv/rows/history.ts";
import { afterRevision, type ChangePosition, positionOfHistory } from "../../../kv/rows/keys.ts";
import type { ChangesQuery, ChangesRead, KeyChange } from "../../../kv/state-view.ts";
import { isInRange } from "../../../kv/transaction.ts";
import type { Row, RowCursor } from "../state-storage.ts";
import { type HistoryReader, verifiedChunk } from "./history-reader.ts";

const chunksPerRead = 16;

/** Reads up to `revision`, the revision of the read view. */
export async function readChanges(history: HistoryReader, revision: number, query: ChangesQuery): Promise<ChangesRead> {
  const { after } = query;
  if (!isAbove(afterRevision(revision), after)) return { changes: [], through: after, more: false };
  const chunks = new Chunks(history.chunksFrom(await startOf(history, after)));
  try {
    return await readFrom(history, chunks, revision, query);
  } finally {
    await chunks.close();
  }
}

/** The start of the chunk that holds the first change above the position. */
async function startOf(history: HistoryReader, after: ChangePosition): Promise<ChangePosition> {
  const isEnd = after.ordinal === afterRevision(after.revision).ordinal;
  const next = isEnd ? { revision: after.revision + 1, ordinal: 0 } : { ...after, ordinal: after.ordinal + 1 };
  const cursor = history.chunksFrom(next);
  try {
    // The common case for a reader of the newest changes: a chunk starts exactly there.
    const [row] = await cursor.next(1);
    if (row !== undefined) {
      const first = positionOfHistory(row.key);
      if (first.revision === next.revision && first.ordinal === next.ordinal) return next;
    }
  } finally {
    await cursor.close();
  }
  return (await history.chunkBefore(next))?.first ?? next;
}

async function readFrom(
  history: HistoryReader,
  chunks: Chunks,
  revision: number,
  query: ChangesQuery,
): Promise<ChangesRead> {
  let changes: KeyChange[] = [];
  let through = query.after;
  let bytes = 0;
  for (;;) {
    const row = await chunks.next();
    if (row === undefined) return { changes, through: afterRevision(revision), more: false };
    verifiedChunk(row.key, row.value);
    bytes += row.value.length;
    for (const change of changesOfChunk(row.key, row.value)) {
      bytes += change.omittedBytes;
      if (!isAbove(change, query.after)) continue;
      through = { revision: change.revision, ordinal: change.ordinal };
      if (matchesQuery(change, query)) changes.push(keyChange(history, change));
    }
    if (bytes < query.bytesMax) continue;
    const next = await chunks.peek();
    if (next === undefined) continue;
    if (positionOfHistory(next.key).ordinal === 0)
      return { changes, through: afterRevision(through.revision), more: true };
    // The last command continues in the next chunk. Leave it for the next read, unless this read would then make no
    // progress.
    const before = afterRevision(through.revision - 1);
    if (!isAbove(before, query.after)) return { changes, through, more: true };
    changes = changes.filter((change) => change.revision <= before.revision);
    return { changes, through: before, more: true };
  }
}

function matchesQuery({ key }: StoredChange, { ranges, isWanted }: ChangesQuery): boolean {
  const isInRanges = ranges === null || ranges.some((range) => isInRange(key, range));
  return isInRanges && (isWanted === undefined || isWanted(key));
}

function keyChange(history: HistoryReader, change: StoredChange): KeyChange {
  const { revision, ordinal, key, after, before } = decodeChange(change, history.records, crc32);
  return {
    revision,
    ordinal,
    key,
    record: after.kind === "value" ? after : null,
    previous: before?.kind === "value" ? before : null,
  };
}

function isAbove(one: ChangePosition, other: ChangePosition): boolean {
  return one.revision > other.revision || (one.revision === other.revision && one.ordinal > other.ordinal);
}

/** Iterates over chunks, with a lookahead of one. */
class Chunks {
  readonly #cursor: RowCursor;
  #buffered: readonly Row[] = [];
  #position = 0;

  constructor(cursor: RowCursor) {
    this.#cursor = cursor;
  }

  async next(): Promise<Row | undefined> {
    const row = await this.peek();
    this.#position++;
    return row;
  }

  async peek(): Promise<Row | undefined> {
    if (this.#position >= this.#buffered.length) {
      this.#buffered = await this.#cursor.next(chunksPerRead);
      this.#position = 0;
    }
    return this.#buffered[this.#position];
  }

  close(): Promise<void> {
    return this.#cursor.close();
  }
}
