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
import { mayWrite, useAction, useSession } from "../../api/index.ts";
import { Button, type Column, Notice, Problem, plural, Table, visibleText } from "../../ui/index.ts";
import { HolderLink, ListCard, Moment, type Paged, usePaged } from "./listing.tsx";
import { CancelDialog, type ChangeProps, RemoveDialog, RetryAllDialog, type ViewedItem } from "./queue-actions.tsx";
import { Clipped, finishedColumn, itemColumns, shownBytesMax } from "./queue-columns.tsx";

interface ItemsProps extends ChangeProps {
  readonly onView: (item: ViewedItem) => void;
}

interface ItemActions {
  /** The buttons of a row, with `more` between View and Remove. */
  readonly buttons: (item: ViewedItem, more?: ComponentChildren) => VNode;
  /** Belongs outside the rows, which come and go while it is open. */
  readonly dialog: ComponentChildren;
  readonly refresh: () => void;
  readonly mayChange: boolean;
}

const errorColumn: Column<DeadRow> = {
  header: "Error",
  optional: true,
  cell: ({ error }) => <Clipped text={error} kind="long" />,
};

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

function useItemActions({ queue, onView, onChange }: ItemsProps, paged: Paged<unknown>): ItemActions {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const [removed, setRemoved] = useState<string>();
  const refresh = (): void => {
    paged.refresh();
    onChange();
  };
  return {
    buttons: (item, more) => (
      <>
        <ViewButton item={item} onView={onView} />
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

export function DeadItems(props: ItemsProps): VNode {
  const { queue } = props;
  const { client } = useSession();
  const paged = useItems(queue, loadDead);
  const { buttons, dialog, refresh, mayChange } = useItemActions(props, paged);
  const { run, isBusy, error } = useAction();
  const [retried, setRetried] = useState<number>();
  const [isAsked, setAsked] = useState(false);
  const retry = async (id: string): Promise<void> => {
    setRetried(undefined);
    await client.queue(queue.name).retry(id).finally(refresh);
    setRetried(1);
  };
  const ask = (): void => {
    setRetried(undefined);
    setAsked(true);
  };
  const retryButton = ({ id }: DeadRow): VNode => (
    <Button small busy={isBusy} label={`Retry ${visibleText(id)}`} onClick={() => run(() => retry(id))}>
      Retry
    </Button>
  );
  const actions: Column<DeadRow> = {
    header: "Actions",
    kind: "actions",
    cell: (row) => buttons(row, retryButton(row)),
  };
  const columns = [errorColumn, { ...finishedColumn("Died"), optional: true }, actions];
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
              <Problem error={error} isWrite />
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

export function RunningItems({ queue, onView, onChange }: ItemsProps): VNode {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const [cancelled, setCancelled] = useState<string>();
  const paged = useItems(queue, loadRunning);
  const refresh = (): void => {
    paged.refresh();
    onChange();
  };
  const buttons = (row: RunningRow): VNode => (
    <>
      <ViewButton item={row} onView={onView} />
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

export function WaitingItems(props: ItemsProps): VNode {
  const paged = useItems(props.queue, loadWaiting);
  const unqueued = paged.number === 1 ? props.queue.unqueued : [];
  const { buttons, dialog, refresh } = useItemActions(props, paged);
  const { client } = useSession();
  const { run, isBusy, error } = useAction();
  const runNow = (id: string): Promise<void> =>
    client.queue(props.queue.name).retry(id, { now: true }).finally(refresh);
  const runButton = ({ id, dueMs, isPending }: WaitingRow): ComponentChildren =>
    !isPending &&
    dueMs > Date.now() && (
      <Button small busy={isBusy} label={`Run now: ${visibleText(id)}`} onClick={() => run(() => runNow(id))}>
        Run now
      </Button>
    );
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
          return (
            <>
              <Problem error={error} isWrite />
              <Table {...table} columns={itemColumns(rows, columns)} rows={rows} keyOf={({ key }) => key} />
            </>
          );
        }}
      </ListCard>
      {dialog}
    </>
  );
}

export function DoneItems(props: ItemsProps): VNode {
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

function ViewButton({ item, onView }: Pick<ItemsProps, "onView"> & { readonly item: ViewedItem }): VNode {
  return (
    <Button small kind="quiet" label={`View ${visibleText(item.id)}`} onClick={() => onView(item)}>
      View
    </Button>
  );
}
