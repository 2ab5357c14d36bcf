/**
 * @module
 * The dead, running, waiting and done items of one queue.
 */

import type { ComponentChildren, VNode } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { ItemRow, Queue } from "../../../client/inspect/queues.ts";
import {
  addDoneFields,
  type DeadRow,
  type DoneRow,
  doneFieldsBytes,
  loadDead,
  loadDone,
  loadRunning,
  loadWaiting,
  type RunningRow,
  type WaitingRow,
} from "../../../client/inspect/queues.ts";
import type { Named, PageRequest, Reader, RowPage } from "../../../client/inspect/scan.ts";
import { ValueStarts } from "../../../client/inspect/value-starts.ts";
import { mayWrite, useSession } from "../../api/index.ts";
import { Button, type Column, Notice, plural, Table, visibleText } from "../../ui/index.ts";
import { replaceParams } from "../../ui/route.ts";
import { HolderLink, ListCard, Moment, type Paged, usePaged } from "./listing.tsx";
import { CancelDialog, type ChangeProps, RemoveDialog, RetryAllDialog, StartButton } from "./queue-actions.tsx";
import { Clipped, finishedColumn, itemColumns, shownBytesMax } from "./queue-columns.tsx";

interface ItemActions {
  /** The buttons of a row, with `more` between View and Remove. */
  readonly buttons: (item: ItemRow, more?: ComponentChildren) => VNode;
  /** Belongs outside the rows, which come and go while it is open. */
  readonly dialog: ComponentChildren;
  readonly refresh: () => void;
  readonly mayChange: boolean;
}

function errorColumn(header: string): Column<DeadRow | WaitingRow> {
  return { header, optional: true, cell: ({ error }) => error !== undefined && <Clipped text={error} kind="long" /> };
}

/** The rows, preceded by those of `first` that they lack. */
function withFirst<Row extends ItemRow>(first: readonly Row[], rows: readonly Row[]): Row[] {
  return [...first.filter(({ id }) => !rows.some((row) => row.id === id)), ...rows];
}

export function useValueStarts(queue: Named, source?: "done" | "doneRecord"): ValueStarts {
  const bytesMax = source === "doneRecord" ? doneFieldsBytes : shownBytesMax;
  return useMemo(() => new ValueStarts(queue, bytesMax, source), [queue.prefix, source]);
}

function useItems<Row extends ItemRow>(
  queue: Queue,
  load: (reader: Reader, queue: Named, request: PageRequest) => Promise<RowPage<Row>>,
  state?: "done",
): Paged<Row> {
  const values = useValueStarts(queue, state);
  return usePaged<Row, Uint8Array>(async (reader, request) => {
    const { rows, next } = await load(reader, queue, request);
    return { rows: await values.addTo(reader, rows), next };
  });
}

function useItemActions({ queue, onChange }: ChangeProps, paged: Paged<unknown>): ItemActions {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const [removed, setRemoved] = useState<string>();
  const refresh = (): void => {
    paged.refresh();
    onChange();
  };
  return {
    buttons: (item, more) => (
      <>
        <ViewButton id={item.id} />
        {mayChange && more}
        {mayChange && (
          <Button small label={`Remove ${visibleText(item.id)}`} onClick={() => setRemoved(item.id)}>
            Remove
          </Button>
        )}
      </>
    ),
    dialog: removed !== undefined && (
      <RemoveDialog queue={queue} id={removed} onChange={refresh} onClose={() => setRemoved(undefined)} />
    ),
    refresh,
    mayChange,
  };
}

export function DeadItems(props: ChangeProps): VNode {
  const { queue } = props;
  const paged = useItems(queue, loadDead);
  const { buttons, dialog, refresh, mayChange } = useItemActions(props, paged);
  const [retried, setRetried] = useState<number>();
  const [isAsked, setAsked] = useState(false);
  const ask = (): void => {
    setRetried(undefined);
    setAsked(true);
  };
  const actions: Column<DeadRow> = {
    header: "Actions",
    kind: "actions",
    cell: (row) => buttons(row, <StartButton queue={queue} id={row.id} onChange={refresh} />),
  };
  const columns = [errorColumn("Error"), { ...finishedColumn("Died"), optional: true }, actions];
  const { filter } = paged;
  const abandoned = paged.number === 1 ? queue.abandoned.filter(({ id }) => id.startsWith(filter)) : [];
  const shared = { queue, filter, retried, onRetried: setRetried, onChange: refresh };
  return (
    <>
      <ListCard title="Dead items" paged={paged} filter="Id starts with">
        {(table) => {
          const rows = withFirst(abandoned, table.rows);
          return (
            <>
              {retried !== undefined && !isAsked && (
                <Notice tone="good" title={`${plural(retried, "item")} queued again`} />
              )}
              <Table<DeadRow>
                {...table}
                columns={itemColumns<DeadRow>(rows, columns)}
                rows={rows}
                keyOf={({ id }) => id}
              />
              {mayChange && rows.length > 0 && (
                <div class="row">
                  <Button onClick={ask}>{filter === "" ? "Retry all" : "Retry all that match"}</Button>
                </div>
              )}
            </>
          );
        }}
      </ListCard>
      {dialog}
      {isAsked && <RetryAllDialog {...shared} onClose={() => setAsked(false)} />}
    </>
  );
}

export function RunningItems({ queue, onChange }: ChangeProps): VNode {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const [cancelled, setCancelled] = useState<string>();
  const paged = useItems(queue, loadRunning);
  const refresh = (): void => {
    paged.refresh();
    onChange();
  };
  const buttons = (row: RunningRow): VNode => (
    <>
      <ViewButton id={row.id} />
      {mayChange && (
        <Button small label={`Cancel ${visibleText(row.id)}`} onClick={() => setCancelled(row.id)}>
          Cancel
        </Button>
      )}
    </>
  );
  const columns: Column<RunningRow>[] = [
    {
      header: "Process",
      cell: ({ holder, lease }) => (
        <div class="clipped long">
          <HolderLink holder={holder} lease={lease} />
        </div>
      ),
    },
    { header: "Attempt", optional: true, cell: ({ attempt, attemptsMax }) => `${attempt} of ${attemptsMax}` },
    { header: "Actions", kind: "actions", cell: buttons },
  ];
  return (
    <>
      <ListCard title="Running items" paged={paged} filter="Id starts with">
        {(table) => <Table {...table} columns={itemColumns(table.rows, columns)} keyOf={({ id }) => id} />}
      </ListCard>
      {cancelled !== undefined && (
        <CancelDialog queue={queue} id={cancelled} onChange={refresh} onClose={() => setCancelled(undefined)} />
      )}
    </>
  );
}

function dueOf({ dueMs, group, isBehind, isPending }: WaitingRow): ComponentChildren {
  if (isBehind && group !== undefined)
    return (
      <span class="muted" title="It waits for a place in its group.">
        in group
      </span>
    );
  if (isBehind)
    return (
      <span class="muted" title="It waits for the earlier items with its ordering key.">
        in line
      </span>
    );
  if (dueMs > Date.now()) return <Moment atMs={dueMs} />;
  return isPending ? "after its current run" : "now";
}

export function WaitingItems(props: ChangeProps): VNode {
  const paged = useItems(props.queue, loadWaiting);
  const unqueued = paged.number === 1 ? props.queue.unqueued : [];
  const { buttons, dialog, refresh } = useItemActions(props, paged);
  const runButton = ({ id, dueMs, isPending }: WaitingRow): ComponentChildren =>
    !isPending && dueMs > Date.now() && <StartButton now queue={props.queue} id={id} onChange={refresh} />;
  const columns: Column<WaitingRow>[] = [
    { header: "Due", cell: dueOf },
    { header: "Priority", kind: "number", optional: true, cell: ({ priority }) => priority },
    { header: "Failed attempts", kind: "number", optional: true, cell: ({ attempts }) => attempts },
    { header: "Actions", kind: "actions", cell: (row) => buttons(row, runButton(row)) },
  ];
  return (
    <>
      <ListCard title="Waiting items" paged={paged}>
        {(table) => {
          const rows = withFirst(unqueued, table.rows);
          const errors = rows.some(({ error }) => error !== undefined) ? [errorColumn("Last error")] : [];
          const all = itemColumns<WaitingRow>(rows, [...errors, ...columns]);
          return <Table {...table} columns={all} rows={rows} keyOf={({ key }) => key} />;
        }}
      </ListCard>
      {dialog}
    </>
  );
}

export function DoneItems(props: ChangeProps): VNode {
  const records = useValueStarts(props.queue, "doneRecord");
  const load: typeof loadDone = async (reader, queue, request) => {
    const { rows, next } = await loadDone(reader, queue, request);
    return { rows: await addDoneFields(reader, records, rows), next };
  };
  const paged = useItems(props.queue, load, "done");
  const { buttons, dialog } = useItemActions(props, paged);
  const columns: Column<DoneRow>[] = [
    finishedColumn("Finished"),
    { header: "Expires", optional: true, cell: ({ expires }) => expires && <Moment atMs={expires.getTime()} /> },
    { header: "Actions", kind: "actions", cell: (row) => buttons(row) },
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
