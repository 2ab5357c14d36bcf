/**
 * @module
 * The dead, running, waiting and done items of one queue.
 */

import type { ComponentChildren, VNode } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { isParked } from "../../../base/queue-format.ts";
import { describeHold, hasOwnDelay, isAfterRun, type Limits, loadLimits } from "../../../client/inspect/holds.ts";
import {
  type DeadRow,
  type DoneRow,
  doneFieldsBytes,
  type ItemRow,
  type WaitingRow,
} from "../../../client/inspect/queues.ts";
import type { Named, Reader } from "../../../client/inspect/scan.ts";
import { ValueStarts } from "../../../client/inspect/value-starts.ts";
import { mayWrite, useNow, useSession } from "../../api/index.ts";
import {
  Button,
  Card,
  type Column,
  Empty,
  formatDuration,
  Notice,
  plural,
  Table,
  visibleText,
} from "../../ui/index.ts";
import { replaceParams } from "../../ui/route.ts";
import { HolderLink, ListCard, Moment, type Paged, usePaged } from "./listing.tsx";
import { RunTimes, type TimedRow } from "./model/run-times.ts";
import {
  deadSource,
  doneSource,
  isScoped,
  loadScoped,
  rowsIn,
  runningSource,
  type ScopePosition,
  type StateSource,
  waitingSource,
} from "./model/scope.ts";
import type { Seen } from "./model/seen.ts";
import { type ChangeProps, RemoveDialog, RetryAllDialog, StartButton } from "./queue-actions.tsx";
import { Clipped, finishedColumn, itemColumns, shownBytesMax } from "./queue-columns.tsx";
import { useScope } from "./queue-scope.tsx";

interface ItemActions {
  /** View, "Retry" or "Run now" if `mayStart`, and "Remove" or "Cancel". */
  readonly buttons: (seen: Seen, mayStart?: boolean) => VNode;
  /** Belongs outside the rows, which come and go while it is open. */
  readonly dialog: ComponentChildren;
  readonly refresh: () => void;
  readonly mayChange: boolean;
}

interface ItemList<Found, Row> {
  readonly source: StateSource<Found>;
  /** The items that have no key of this state. They lead the first page. */
  readonly first?: readonly Found[];
  readonly valuesOf?: "done";
  /** Adds what else the rows of a page show. */
  readonly complete: (reader: Reader, rows: readonly Found[]) => Promise<readonly Row[]> | readonly Row[];
}

const retriedShownMs = 10_000;

function errorColumn(header: string): Column<DeadRow | WaitingRow> {
  return { header, optional: true, cell: ({ error }) => error !== undefined && <Clipped text={error} kind="long" /> };
}

function useValueStarts(queue: Named, source?: "done" | "doneRecord"): ValueStarts {
  const bytesMax = source === "doneRecord" ? doneFieldsBytes : shownBytesMax;
  return useMemo(() => new ValueStarts(queue, bytesMax, source), [queue.prefix, source]);
}

function useItems<Found extends ItemRow, Row>(list: ItemList<Found, Row>): Paged<Row> {
  const { source, first = [], valuesOf, complete } = list;
  const scope = useScope();
  const values = useValueStarts(source.named, valuesOf);
  const latest = useRef(first);
  // A poll keeps the function that it started with.
  latest.current = first;
  const paged = usePaged<Row, ScopePosition>(async (reader, request) => {
    const { rows, next } = await loadScoped(reader, source, scope, request);
    const leads = ({ id }: Found): boolean => id.startsWith(request.filter) && !rows.some((row) => row.id === id);
    const leading =
      request.from === undefined ? await rowsIn(reader, source.named, scope, latest.current.filter(leads)) : [];
    return { rows: await complete(reader, await values.addTo(reader, [...leading, ...rows])), next };
  });
  return { ...paged, isNarrowed: isScoped(scope) };
}

/** A row without a value has left the queue, so no item matches its revision. */
function seenIn({ id, value }: ItemRow, state: Seen["state"], details?: Partial<Seen>): Seen {
  return { id, state, revision: value?.modRevision ?? 0, ...details };
}

function useItemActions({ queue, onChange }: ChangeProps, paged: Paged<unknown>): ItemActions {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const [removed, setRemoved] = useState<Seen>();
  const refresh = (): void => {
    paged.refresh();
    onChange();
  };
  const buttons = (seen: Seen, mayStart = false): VNode => {
    const removal = seen.state === "running" ? "Cancel" : "Remove";
    return (
      <>
        <ViewButton id={seen.id} />
        {mayChange && mayStart && <StartButton queue={queue} seen={seen} onChange={refresh} />}
        {mayChange && (
          <Button small label={`${removal} ${visibleText(seen.id)}`} onClick={() => setRemoved(seen)}>
            {removal}
          </Button>
        )}
      </>
    );
  };
  const dialog = removed !== undefined && (
    <RemoveDialog queue={queue} seen={removed} onChange={refresh} onClose={() => setRemoved(undefined)} />
  );
  return { buttons, dialog, refresh, mayChange };
}

export function DeadItems(props: ChangeProps): VNode {
  const { queue } = props;
  const scope = useScope();
  const paged = useItems({ source: deadSource(queue), first: queue.abandoned, complete: (_, rows) => rows });
  const { buttons, dialog, refresh, mayChange } = useItemActions(props, paged);
  const [retried, setRetried] = useState<number>();
  const [isAsked, setAsked] = useState(false);
  // The items may die again, so the message must not stay beside them.
  useEffect(() => {
    const timer = isAsked ? undefined : setTimeout(() => setRetried(undefined), retriedShownMs);
    return () => clearTimeout(timer);
  }, [isAsked]);
  const ask = (): void => {
    setRetried(undefined);
    setAsked(true);
  };
  const columns: Column<DeadRow>[] = [
    errorColumn("Error"),
    { ...finishedColumn("Died"), optional: true },
    {
      header: "Actions",
      kind: "actions",
      cell: (row) => buttons(seenIn(row, "dead", { diedAt: row.finishedAt }), true),
    },
  ];
  const { filter } = paged;
  const shared = { queue, filter, scope, retried, onRetried: setRetried, onChange: refresh };
  return (
    <>
      <ListCard title="Dead items" paged={paged} filter="Id starts with">
        {(table) => (
          <>
            {retried !== undefined && !isAsked && (
              <Notice tone="good" title={`${plural(retried, "item")} queued again`} />
            )}
            <Table {...table} columns={itemColumns(table.rows, columns)} keyOf={({ id }) => id} />
            {mayChange && (table.rows.length > 0 || paged.goOn !== undefined) && (
              <div class="row">
                <Button onClick={ask}>
                  {filter === "" && !isScoped(scope) ? "Retry all" : "Retry all that match"}
                </Button>
              </div>
            )}
          </>
        )}
      </ListCard>
      {dialog}
      {isAsked && <RetryAllDialog {...shared} onClose={() => setAsked(false)} />}
    </>
  );
}

function RunTime({ startedMs }: Pick<TimedRow, "startedMs">): VNode | null {
  useNow();
  if (startedMs === undefined) return null;
  if (startedMs === null)
    return <span title="It started before the oldest change that the cluster has.">before the history</span>;
  return <>{formatDuration(Math.max(1, Math.floor((Date.now() - startedMs) / 1_000)) * 1_000)}</>;
}

export function RunningItemsSection(props: ChangeProps): VNode {
  const { queue } = props;
  const { client } = useSession();
  const times = useMemo(() => new RunTimes(client.historyPage), []);
  const paged = useItems({ source: runningSource(queue), complete: ({ signal }, rows) => times.addTo(rows, signal) });
  const { buttons, dialog } = useItemActions(props, paged);
  const seenOf = (row: TimedRow): Seen => {
    const seen = seenIn(row, "running", { attempts: row.attempt });
    // A pending value goes with the item.
    const pending = queue.unqueued.find(({ id, isPending }) => id === row.id && isPending === true);
    return { ...seen, revision: Math.max(seen.revision, pending?.plannedAt ?? 0) };
  };
  const columns: Column<TimedRow>[] = [
    {
      header: "Process",
      optional: true,
      cell: ({ holder, lease }) => (
        <div class="clipped medium">
          <HolderLink holder={holder} lease={lease} />
        </div>
      ),
    },
    { header: "Running for", cell: ({ startedMs }) => <RunTime startedMs={startedMs} /> },
    { header: "Attempt", optional: true, cell: ({ attempt, attemptsMax }) => `${attempt} of ${attemptsMax}` },
    { header: "Actions", kind: "actions", cell: (row) => buttons(seenOf(row)) },
  ];
  return (
    <>
      <ListCard title="Running items" paged={paged} filter="Id starts with">
        {(table) => <Table {...table} columns={itemColumns(table.rows, columns)} keyOf={({ id }) => id} />}
      </ListCard>
      {dialog}
    </>
  );
}

function dueOf({ key, dueMs, group, isBehind, isPending }: WaitingRow): ComponentChildren {
  if (isBehind || isParked(key)) return <span class="muted">{group === undefined ? "in line" : "in group"}</span>;
  if (dueMs > Date.now()) return <Moment atMs={dueMs} />;
  return isPending ? "after its current run" : "now";
}

export function WaitingItems(props: ChangeProps): VNode {
  const { queue } = props;
  const { client } = useSession();
  type Row = WaitingRow & { readonly limits: Limits };
  const paged = useItems<WaitingRow, Row>({
    source: waitingSource(queue),
    first: queue.unqueued,
    complete: async (reader, rows) => {
      const limits = await loadLimits(reader, client.link, queue, rows);
      return rows.map((row) => ({ ...row, limits }));
    },
  });
  const { buttons, dialog } = useItemActions(props, paged);
  const hold = (row: Row): VNode => <div class="hold">{describeHold(queue, row.limits, row)}</div>;
  // A running item is cancelled as a whole, with its pending value.
  const actions = (row: Row): VNode =>
    isAfterRun(queue, row) ? (
      <ViewButton id={row.id} />
    ) : (
      buttons(seenIn(row, "waiting", { attempts: row.attempts }), !row.isPending && hasOwnDelay(row))
    );
  const columns: Column<Row>[] = [
    { header: "Due", optional: true, cell: dueOf },
    { header: "Held back by", cell: hold },
    { header: "Priority", kind: "number", optional: true, cell: ({ priority }) => priority },
    { header: "Failed attempts", kind: "number", optional: true, cell: ({ attempts }) => attempts },
    { header: "Actions", kind: "actions", cell: actions },
  ];
  return (
    <>
      <ListCard title="Waiting items" paged={paged}>
        {(table) => {
          const errors = table.rows.some(({ error }) => error !== undefined) ? [errorColumn("Last error")] : [];
          const all = itemColumns<Row>(table.rows, [...errors, ...columns]);
          return <Table {...table} columns={all} keyOf={({ key }) => key} />;
        }}
      </ListCard>
      {dialog}
    </>
  );
}

export function DoneItems(props: ChangeProps): VNode {
  if (useScope().batch === undefined) return <KeptItems {...props} />;
  return (
    <Card title="Done items">
      <Empty title="A done item does not keep its batch">The tab Batches has their number.</Empty>
    </Card>
  );
}

function KeptItems(props: ChangeProps): VNode {
  const source = doneSource(props.queue, useValueStarts(props.queue, "doneRecord"));
  const paged = useItems({ source, valuesOf: "done", complete: (_, rows) => rows });
  const { buttons, dialog } = useItemActions(props, paged);
  const columns: Column<DoneRow>[] = [
    finishedColumn("Finished"),
    { header: "Expires", optional: true, cell: ({ expires }) => expires && <Moment atMs={expires.getTime()} /> },
    { header: "Actions", kind: "actions", cell: (row) => buttons(seenIn(row, "done")) },
  ];
  return (
    <>
      <ListCard title="Done items" paged={paged} filter="Id starts with">
        {(table) => <Table {...table} columns={itemColumns(table.rows, columns)} keyOf={({ id }) => id} />}
      </ListCard>
      {dialog}
    </>
  );
}

function ViewButton({ id }: { readonly id: string }): VNode {
  return (
    <Button small kind="quiet" label={`View ${visibleText(id)}`} onClick={() => replaceParams({ id })}>
      View
    </Button>
  );
}
