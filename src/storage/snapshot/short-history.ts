/**
 * @module
 * Leaves the compacted history out of a snapshot, without reading it. The snapshot then holds the state as it will be
 * after trimming, so a newcomer need not wait until the store has dropped those chunks.
 */

import { crc32 } from "node:zlib";
import { summarizeChunk } from "../../kv/rows/history.ts";
import { indexKey } from "../../kv/rows/history-index.ts";
import {
  afterRevision,
  compareBytes,
  historyKey,
  positionOfHistory,
  rangeOf,
  rowPrefixes,
} from "../../kv/rows/keys.ts";
import type { StateMeta } from "../../kv/rows/meta.ts";
import { isDeletedRow, modRevisionOfRow } from "../../kv/rows/record.ts";
import type { Row } from "../../kv/rows/row.ts";
import type { StateSnapshot, StateStorage } from "../state/state-storage.ts";
import type { SnapshotRows } from "./write-snapshot.ts";

const readLimits = { rowsMax: 256, bytesMax: 1024 * 1024 };

/** The newest chunks of a history. The numbers are those of a state that has only these chunks. */
export interface HistoryTail extends Pick<StateMeta, "historyFrom" | "historyBytes"> {
  readonly firstKey: Uint8Array;
}

export interface WantedTail {
  /** This revision must be readable. */
  readonly keptRevision: number;
  readonly bytesMin: number;
}

/**
 * The shortest such tail of the history as of `meta`; null if the history is shorter. Reads only the tail. The state may
 * change meanwhile: chunks never do, and the oldest are dropped first.
 */
export async function findHistoryTail(
  storage: Pick<StateStorage, "read">,
  meta: StateMeta,
  { keptRevision, bytesMin }: WantedTail,
): Promise<HistoryTail | null> {
  const from = historyKey({ revision: meta.historyFrom, ordinal: 0 });
  let to = historyKey(afterRevision(meta.revision));
  let historyBytes = 0;
  while (true) {
    const chunks = await storage.read({ from, to, ...readLimits, order: "desc", allowsGaps: true });
    if (chunks.length === 0) return null;
    for (const { key, value, gaps } of chunks) {
      historyBytes += summarizeChunk(key, value, crc32, gaps).bytes;
      const { revision, ordinal } = positionOfHistory(key);
      const historyFrom = ordinal === 0 ? revision - 1 : revision;
      if (historyFrom <= keptRevision && historyBytes >= bytesMin) return { historyFrom, historyBytes, firstKey: key };
      to = key;
    }
  }
}

/** `meta` and `rows` are a snapshot of `storage`, from which no row has been read yet. */
export async function withoutCompactedHistory(
  storage: Pick<StateStorage, "read">,
  meta: StateMeta,
  rows: Pick<StateSnapshot, "next" | "skipTo">,
): Promise<{ readonly meta: StateMeta; readonly rows: SnapshotRows }> {
  const tail = await findHistoryTail(storage, meta, { keptRevision: meta.compactedRevision, bytesMin: 0 });
  if (tail === null) return { meta, rows };
  const { historyFrom, historyBytes, firstKey } = tail;
  const omitted = [
    { from: rangeOf(rowPrefixes.history).from, to: firstKey },
    // Only the change that has put a record looks up its index row.
    {
      from: rangeOf(rowPrefixes.historyIndex).from,
      to: indexKey(new Uint8Array(0), positionOfHistory(firstKey).revision),
    },
    rangeOf(rowPrefixes.batch),
  ];
  const omittedUntil = ({ key }: Row): Uint8Array | undefined =>
    omitted.find(({ from, to }) => key[0] === from[0] && compareBytes(key, to) < 0)?.to;
  const isOldTombstone = ({ key, value }: Row): boolean =>
    key[0] === rowPrefixes.current && isDeletedRow(value) && modRevisionOfRow(value) <= historyFrom;
  const next = async (): Promise<readonly Row[]> => {
    while (true) {
      const read = await rows.next();
      const last = read.at(-1);
      if (last === undefined) return read;
      const end = omittedUntil(last);
      if (end !== undefined) rows.skipTo?.(end);
      const kept = read.filter((row) => omittedUntil(row) === undefined && !isOldTombstone(row));
      if (kept.length > 0) return kept;
    }
  };
  return { meta: { ...meta, historyFrom, historyBytes }, rows: { next } };
}
