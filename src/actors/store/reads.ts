/**
 * @module
 * The store's tasks that only read rows. They are the same on LevelDB and in memory.
 */

import { copyOf, pieceBytesMax } from "../../kv/rows/bytes.ts";
import { compareBytes, dueOfKey, historyKey, leaseScan, rangeOf, rowPrefixes } from "../../kv/rows/keys.ts";
import type { WantedRows } from "../../kv/rows/read-ahead.ts";
import type { Row } from "../../kv/rows/row.ts";
import { findHistoryTail } from "../../storage/snapshot/short-history.ts";
import type { ScannedRows, ScatteredScan } from "../../storage/state/scattered-rows.ts";
import type { StateStorage } from "../../storage/state/state-storage.ts";
import type { ReadPiece, StoreInput, StoreTask } from "./input.ts";
import type { LeaseRead } from "./lease-search.ts";

export type ReadTask = Extract<
  StoreTask,
  { kind: "readHistory" | "findHistoryTail" | "rest" | "readRows" | "readDue" | "readExpiring" }
>;

export interface ReadableRows extends Pick<StateStorage, "read"> {
  readScattered(scans: readonly ScatteredScan[], bytesMax: number): Promise<readonly ScannedRows[]>;
}

/**
 * The amount of history dropped at a time, which bounds what one batch deletes. It also bounds what one compaction
 * covers: further old chunks wait for the next.
 */
const trimRowsMax = 256;
const trimBytesMax = 4 * 1024 * 1024;
/** The most bytes read at once from each range that a command needs. */
const scanBytesMax = 2 * 1024 * 1024;

/** Returns the input with the task's result. */
export async function runRead(storage: ReadableRows, task: ReadTask): Promise<StoreInput> {
  switch (task.kind) {
    case "readHistory":
      return await readHistory(storage, task.fromRevision);
    case "findHistoryTail":
      return { kind: "historyTailFound", tail: await findHistoryTail(storage, task.meta, task) };
    case "rest":
      return { kind: "rested" };
    case "readRows":
      return await readRows(storage, task.wanted);
    case "readDue":
      return await readDue(storage, task);
    case "readExpiring":
      return { kind: "expiringRead", rows: await storage.read(task.range) };
  }
}

async function readHistory(storage: ReadableRows, fromRevision: number): Promise<StoreInput> {
  const { to } = rangeOf(rowPrefixes.history);
  // Starts at the oldest chunk that can exist, so that LevelDB need not skip the deleted rows before it one by one.
  const from = historyKey({ revision: fromRevision, ordinal: 0 });
  const chunks = await storage.read({ from, to, rowsMax: trimRowsMax, bytesMax: trimBytesMax, allowsGaps: true });
  return { kind: "historyRead", chunks };
}

async function readRows(storage: ReadableRows, [first, ...readAhead]: readonly WantedRows[]): Promise<StoreInput> {
  if (first === undefined) return { kind: "rowsRead", pieces: [] };
  const rows = await storage.read({ ...first.rest, rowsMax: first.rowsMin, bytesMax: scanBytesMax });
  const bytes = rows.reduce((total, { key, value }) => total + key.length + value.length, 0);
  // A row with gaps is smaller than the one that the storage has counted, so only the next read shows the end.
  const hasGaps = rows.some(({ gaps }) => gaps !== undefined);
  const complete = rows.length < first.rowsMin && bytes < scanBytesMax && !hasGaps;
  const pieces: ReadPiece[] = [{ wanted: first, rows: rows.map(packed), complete }];
  const disjoint = disjointAscending(readAhead);
  const found = await storage.readScattered(
    disjoint.map(({ scan, rowsMin }) => ({ scan, rowsMax: rowsMin })),
    scanBytesMax,
  );
  for (const [at, scanned] of found.entries()) {
    const wanted = disjoint[at];
    if (wanted !== undefined) pieces.push({ wanted, ...scanned, rows: scanned.rows.map(packed) });
  }
  return { kind: "rowsRead", pieces };
}

async function readDue(storage: ReadableRows, { range, leaseIds, time }: LeaseRead): Promise<StoreInput> {
  const rows = range === null ? [] : await storage.read(range);
  const passed = rows.map(({ key }) => dueOfKey(key)).filter((each) => each.time <= time);
  const ids = [...leaseIds, ...passed.map(({ leaseId }) => leaseId)];
  const scans = ids.map((id) => ({ scan: leaseScan(id), rowsMax: 1 }));
  scans.sort((one, other) => compareBytes(one.scan.from, other.scan.from));
  // No limit of bytes: a lease that is left out counts as ended.
  const leases = await storage.readScattered(scans, Number.POSITIVE_INFINITY);
  return { kind: "dueRead", rows, leases: leases.flatMap((each) => each.rows) };
}

/**
 * Copies a small row into pooled memory. A large command holds 100 000 rows, and separate buffers would cost more in garbage
 * collection than all the work.
 */
function packed({ key, value, gaps }: Row): Row {
  const row = { key: copyOf(key), value: value.length > pieceBytesMax ? value : copyOf(value) };
  return gaps === undefined ? row : { ...row, gaps };
}

/** The scans that one ascending pass can read. The others are requested again when their commands run. */
function disjointAscending(wanted: readonly WantedRows[]): readonly WantedRows[] {
  const ascending = wanted
    .filter(({ scan }) => scan.order === "asc")
    .sort((one, other) => compareBytes(one.scan.from, other.scan.from));
  let end: Uint8Array = new Uint8Array(0);
  return ascending.filter(({ scan }) => {
    const isDisjoint = compareBytes(scan.from, end) >= 0;
    if (isDisjoint) end = scan.to;
    return isDisjoint;
  });
}
