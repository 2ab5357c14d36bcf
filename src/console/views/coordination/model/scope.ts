/**
 * @module
 * Pages of the items of one group or batch. Only a group's backlog has a range of its own, so one call searches a bounded
 * number of keys, and its page may be short or empty.
 */

import { bytesOf, compareBytes } from "../../../../base/bytes.ts";
import { lineOfGroup, startOfLine } from "../../../../base/queue-format.ts";
import { afterPrefix } from "../../../../client/inspect/key-bytes.ts";
import {
  addBatchIds,
  addDoneFields,
  countMax,
  type DeadRow,
  type DoneRow,
  type ItemRow,
  loadDead,
  loadDone,
  loadRunning,
  loadWaiting,
  type QueueScope,
  type RunningRow,
  type WaitingRow,
} from "../../../../client/inspect/queues.ts";
import type { Named, PageRequest, Reader, RowPage } from "../../../../client/inspect/scan.ts";
import type { ValueStarts } from "../../../../client/inspect/value-starts.ts";
import { QueueLayout } from "../../../../client/recipes/queue/layout.ts";
import { parseGroupId } from "../../../../client/recipes/queue/options/group.ts";

/** A part of a list that remains to be searched. `end` is exclusive. */
interface Part {
  readonly from?: Uint8Array | undefined;
  readonly end?: Uint8Array | undefined;
}

export type ScopePosition = readonly Part[];

/** The items of one state. */
export interface StateSource<Row> {
  readonly named: Named;
  readonly load: (reader: Reader, named: Named, request: PageRequest) => Promise<RowPage<Row>>;
  /** The `from` of a page that starts with this row. */
  readonly positionOf: (row: Row) => Uint8Array;
  /** The parts that can have a group's items. Default: the whole list. */
  readonly partsOf?: (group: string) => ScopePosition;
  /** How many rows one load of a search reads, and how many loads a page makes. */
  readonly bounds: { readonly size: number; readonly loadsMax: number };
}

/** A record has up to 4 KiB each of an error and a stack. */
const recordBounds = { size: 250, loadsMax: 8 };

export function waitingSource(named: Named): StateSource<WaitingRow> {
  const { waiting, behind } = new QueueLayout(named.prefix);
  const partsOf = (group: string): ScopePosition => {
    const backlog = bytesOf(waiting + startOfLine(lineOfGroup(parseGroupId("the group", group))));
    return [{ end: bytesOf(behind) }, { from: backlog, end: afterPrefix(backlog) }];
  };
  return { named, load: loadWaiting, positionOf: ({ key }) => bytesOf(key), partsOf, bounds: recordBounds };
}

export function runningSource(named: Named): StateSource<RunningRow> {
  return { named, load: loadRunning, positionOf: ({ id }) => bytesOf(id), bounds: { size: countMax, loadsMax: 1 } };
}

export function deadSource(named: Named): StateSource<DeadRow> {
  const { dead } = new QueueLayout(named.prefix);
  return { named, load: loadDead, positionOf: ({ id }) => bytesOf(dead + id), bounds: recordBounds };
}

/** A page has one load, since `records` remembers only the last, and a record may have a large result. */
export function doneSource(named: Named, records: ValueStarts): StateSource<DoneRow> {
  const { done } = new QueueLayout(named.prefix);
  const load: typeof loadDone = async (reader, queue, request) => {
    const { rows, next } = await loadDone(reader, queue, request);
    return { rows: await addDoneFields(reader, records, rows), next };
  };
  return { named, load, positionOf: ({ id }) => bytesOf(done + id), bounds: { ...recordBounds, loadsMax: 1 } };
}

export function isScoped({ group, batch }: QueueScope): boolean {
  return group !== undefined || batch !== undefined;
}

/** The rows that belong to the scope. */
export async function rowsIn<Row extends ItemRow>(
  reader: Reader,
  named: Named,
  { group, batch }: QueueScope,
  rows: readonly Row[],
): Promise<Row[]> {
  const inGroup = rows.filter((row) => group === undefined || row.group === group);
  if (batch === undefined) return inGroup;
  return (await addBatchIds(reader, named, inGroup)).filter(({ batchId }) => batchId === batch);
}

export async function loadScoped<Row extends ItemRow>(
  reader: Reader,
  { named, load, positionOf, partsOf, bounds }: StateSource<Row>,
  scope: QueueScope,
  { filter, from, size }: PageRequest<ScopePosition>,
): Promise<RowPage<Row, ScopePosition>> {
  const { size: loadSize, loadsMax } = isScoped(scope) ? bounds : { size, loadsMax: 1 };
  const parts = [...(from ?? (scope.group === undefined ? undefined : partsOf?.(scope.group)) ?? [{}])];
  const rows: Row[] = [];
  for (let loads = 1; loads <= loadsMax && rows.length < size; loads++) {
    const part = parts.shift();
    if (part === undefined) break;
    const { end } = part;
    const isInPart = (position: Uint8Array): boolean => end === undefined || compareBytes(position, end) < 0;
    const page = await load(reader, named, { filter, from: part.from, size: loadSize });
    const inPart = page.rows.filter((row) => isInPart(positionOf(row)));
    const found = await rowsIn(reader, named, scope, inPart);
    const surplus = found[size - rows.length];
    rows.push(...found.slice(0, size - rows.length));
    const next = surplus === undefined ? page.next : positionOf(surplus);
    if (next === undefined || !isInPart(next)) continue;
    // Many items of others must not keep a group's backlog from the first page.
    if (loads === loadsMax / 2 && from === undefined) parts.push({ from: next, end });
    else parts.unshift({ from: next, end });
  }
  return { rows, next: parts.length === 0 ? undefined : parts };
}
