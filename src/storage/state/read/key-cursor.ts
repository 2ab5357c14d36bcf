/**
 * @module
 * Scans the current rows whose keys may exist at a revision. It jumps over the runs of tombstones that earlier scans
 * have passed, and remembers those that it passes itself.
 *
 * Before it jumps over a run, a reader checks the history that was written since any run was last read. One check
 * serves all runs. If the check would cost more than reading the run's tombstones, the reader scans the tombstones
 * instead. A read of an earlier revision looks up the keys of its range that changed since, unless a later run covers
 * them.
 */

import { crc32 } from "node:zlib";
import { bytesOfName, keyName, keyOfCurrent } from "../../../kv/rows/keys.ts";
import type { StateMeta } from "../../../kv/rows/meta.ts";
import { isDeletedRow, modRevisionOfRow, verifyRecord } from "../../../kv/rows/record.ts";
import type { Scan } from "../../../kv/rows/row.ts";
import type { Row, RowCursor, RowView } from "../state-storage.ts";
import { verified, verifiedSync } from "../verify/verified.ts";
import { readFlips } from "./changes-reader.ts";
import { type DeletedRun, type DeletedRuns, firstNotBelow, type RunKey, rewound } from "./deleted-runs.ts";
import type { HistoryReader } from "./history-reader.ts";

/** The most tombstones that one call passes, roughly. */
const tombstonesPerCall = 1024;
/** A revision costs at least this fraction of a row to check. */
const rowsPerRevision = 1 / 4;

/** One read view, and the runs that all views of its state share. */
export interface KeySource {
  readonly rows: RowView;
  readonly history: HistoryReader;
  readonly meta: Pick<StateMeta, "revision" | "historyFrom">;
  readonly runs: DeletedRuns;
}

/** Whether the row is a tombstone that was already there at the revision. */
export function isGoneAt({ value }: Row, revision: number): boolean {
  return isDeletedRow(value) && modRevisionOfRow(value) <= revision;
}

/** The run that a scan is passing. */
interface OpenRun {
  /** The bound at which it starts. */
  readonly start: string;
  readonly keys: RunKey[];
  /** The known runs in which the scan has jumped. */
  readonly jumped: Set<DeletedRun>;
  /** The tombstones that no known run covers. */
  newRows: number;
  /** Those, and the tombstones of `jumped`. */
  rows: number;
}

/** Leaves out the rows that are `isGoneAt` the revision. After many, it returns one, so that the caller can pause. */
export class KeyCursor implements RowCursor {
  /** The rows read so far, including tombstones. */
  rowsRead = 0;
  readonly #source: KeySource;
  readonly #scan: Scan;
  readonly #revision: number;
  readonly #isAscending: boolean;
  readonly #known: readonly DeletedRun[];
  /** Known runs as of the revision; null if that costs more than to read their rows. */
  readonly #checked = new Map<DeletedRun, DeletedRun | null>();
  /** Null before the first read, and after a jump. */
  #cursor: RowCursor | null = null;
  #isAtEnd = false;
  #buffered: Row[] = [];
  /** The bound between what is passed and the rest. */
  #position: string;
  #open: OpenRun | null = null;
  /** The tombstones read since the last key. */
  #gapRows = 0;
  #rowsUntilJump = 0;

  constructor(source: KeySource, scan: Scan, revision: number) {
    this.#source = source;
    this.#scan = scan;
    this.#revision = revision;
    this.#isAscending = scan.order === "asc";
    const [from, to] = [keyName(scan.from), keyName(scan.to)];
    this.#known = source.runs.overlapping(from, to);
    this.#position = this.#isAscending ? from : to;
    if (this.#known.length === 0) this.#cursor = source.rows.scan(scan);
  }

  async next(rowsMax: number): Promise<readonly Row[]> {
    const { jumpRows } = this.#source.runs.limits;
    for (const before = this.rowsRead; this.#buffered.length === 0 && !this.#isAtEnd;) {
      const run = this.#known.length === 0 ? null : await this.#runHere();
      if (run !== null && this.#rowsUntilJump <= 0) await this.#jump(run);
      // A caller that wants one key must not read the tombstones before it one at a time.
      const wanted = run === null ? Math.max(rowsMax, Math.min(this.#gapRows, tombstonesPerCall)) : jumpRows;
      const rows = await this.#read(wanted);
      verifiedSync(() => this.#pass(rows, run !== null));
      if (this.#buffered.length === 0 && this.rowsRead - before >= tombstonesPerCall) return rows.slice(-1);
    }
    return this.#buffered.splice(0, rowsMax);
  }

  async close(): Promise<void> {
    this.#endRun(this.#position);
    await this.#cursor?.close();
  }

  async #read(rowsMax: number): Promise<readonly Row[]> {
    if (this.#cursor === null) {
      const end = keyName(this.#isAscending ? this.#scan.to : this.#scan.from);
      if (this.#isAscending ? this.#position >= end : this.#position <= end) return [];
      const bound = bytesOfName(this.#position);
      const rest = this.#isAscending ? { ...this.#scan, from: bound } : { ...this.#scan, to: bound };
      this.#cursor = this.#source.rows.scan(rest);
    }
    return await this.#cursor.next(rowsMax);
  }

  /** No rows mean the end of the scan. */
  #pass(rows: readonly Row[], isInKnownRun: boolean): void {
    let previous: Row | undefined;
    for (const row of rows) {
      if (isGoneAt(row, this.#revision)) {
        verifyRecord(keyOfCurrent(row.key), row.value, crc32, row.gaps);
        const open = this.#open ?? this.#openRun(this.#boundAfter(previous));
        this.#gapRows++;
        this.#rowsUntilJump--;
        if (!isInKnownRun) open.newRows++;
        if (!isInKnownRun) open.rows++;
      } else {
        this.#buffered.push(row);
        this.#gapRows = 0;
        this.#passKey(row, previous);
      }
      previous = row;
    }
    this.rowsRead += rows.length;
    this.#isAtEnd = rows.length === 0;
    if (!this.#isAtEnd) this.#position = this.#boundAfter(previous);
    else this.#position = keyName(this.#isAscending ? this.#scan.to : this.#scan.from);
  }

  /** The key becomes part of the open run if that has enough tombstones to pay for a jump to it. */
  #passKey(row: Row, previous: Row | undefined): void {
    if (this.#open === null) return;
    const { keys, rows } = this.#open;
    const { keysMax, jumpRows } = this.#source.runs.limits;
    if (keys.length >= keysMax || rows < (keys.length + 1) * jumpRows) this.#endRun(this.#boundAfter(previous));
    else keys.push({ name: keyName(row.key), goneAt: Infinity });
  }

  /** Without a row: the bound before the rows of this read. */
  #boundAfter(row: Row | undefined): string {
    if (row === undefined) return this.#position;
    return this.#isAscending ? `${keyName(row.key)}\0` : keyName(row.key);
  }

  #openRun(start: string): OpenRun {
    this.#open = { start, keys: [], jumped: new Set(), newRows: 0, rows: 0 };
    return this.#open;
  }

  #endRun(end: string): void {
    const open = this.#open;
    this.#open = null;
    const { runs } = this.#source;
    if (open === null || (open.newRows < runs.limits.rowsMin && open.jumped.size < 2)) return;
    const [from, to] = this.#isAscending ? [open.start, end] : [end, open.start];
    const keys = this.#isAscending ? open.keys : open.keys.reverse();
    runs.add({ from, to, since: this.#revision, through: this.#revision, keys, rows: open.rows });
  }

  /** A run at the position that holds for the revision. */
  async #runHere(): Promise<DeletedRun | null> {
    const at = this.#position;
    const isHere = ({ from, to }: DeletedRun): boolean =>
      this.#isAscending ? from <= at && at < to : from < at && at <= to;
    let nearest: DeletedRun | undefined;
    for (const run of this.#known)
      if (isHere(run) && (nearest === undefined || this.#distanceOf(run) <= this.#distanceOf(nearest))) nearest = run;
    if (nearest === undefined) return null;
    if (!this.#checked.has(nearest)) this.#checked.set(nearest, await verified(() => this.#check(nearest)));
    const checked = this.#checked.get(nearest) ?? null;
    return checked !== null && isHere(checked) ? checked : null;
  }

  /** The number of revisions that must be checked. Infinity if this view lacks their history. */
  #distanceOf({ since, through }: DeletedRun): number {
    const { revision, historyFrom } = this.#source.meta;
    if (this.#revision < since) return since <= revision ? since - this.#revision : Infinity;
    if (this.#revision > through) return through >= historyFrom ? this.#revision - through : Infinity;
    return 0;
  }

  /** Returns a copy, because other scans change the shared run. */
  async #check(shared: DeletedRun): Promise<DeletedRun | null> {
    const { history, meta, runs } = this.#source;
    const revision = this.#revision;
    const run = { ...shared };
    const distance = this.#distanceOf(run);
    if (distance * rowsPerRevision > run.rows) return null;
    runs.markUsed(shared);
    if (distance === 0) return run;
    const [after, through] = revision < run.since ? [revision, run.since] : [run.through, revision];
    const flips = await readFlips(history, meta.revision, { after, through, rowsMax: run.rows });
    if (flips === null) return null;
    if (revision < run.since) return rewound(run, revision, flips);
    runs.advance(after, through, flips);
    // Another scan may have dropped the run meanwhile, or moved it beyond this revision.
    return this.#distanceOf(shared) === 0 ? { ...shared } : null;
  }

  /** Moves to the next key of the run that may exist, or else to its end. */
  async #jump(run: DeletedRun): Promise<void> {
    const open = this.#open ?? this.#openRun(this.#position);
    if (!open.jumped.has(run)) open.rows += run.rows;
    open.jumped.add(run);
    const step = this.#isAscending ? 1 : -1;
    let at = firstNotBelow(run.keys, this.#position) - Number(!this.#isAscending);
    while ((run.keys[at]?.goneAt ?? Infinity) <= this.#revision) at += step;
    const name = run.keys[at]?.name;
    const target = this.#isAscending ? (name ?? run.to) : (name?.concat("\0") ?? run.from);
    const end = keyName(this.#isAscending ? this.#scan.to : this.#scan.from);
    this.#position = target < end === this.#isAscending ? target : end;
    // A jump to the end of a run reads nothing of it, so the next run may follow at once.
    this.#rowsUntilJump = name === undefined ? 0 : this.#source.runs.limits.jumpRows / 2;
    const cursor = this.#cursor;
    this.#cursor = null;
    await cursor?.close();
  }
}
