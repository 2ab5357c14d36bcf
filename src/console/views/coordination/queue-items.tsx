/**
 * @module
 * The dead, running and waiting items of one queue.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { mayWrite, useAction, useSession } from "../../api/index.ts";
import {
  Button,
  Card,
  type Column,
  Confirm,
  Dialog,
  Empty,
  formatBytes,
  KeyText,
  Loaded,
  Notice,
  Problem,
  plural,
  Table,
  visibleText,
} from "../../ui/index.ts";
import { ListCard, Moment, pageSize, useLoad, usePaged } from "./listing.tsx";
import {
  type DeadRow,
  loadDead,
  loadValue,
  loadWaiting,
  type Queue,
  retryItems,
  type WaitingRow,
} from "./model/queues.ts";

export interface ViewedItem {
  readonly id: string;
  readonly error?: string;
}

interface ItemsProps {
  readonly queue: Queue;
  readonly onView: (item: ViewedItem) => void;
}

const shownBytesMax = 20_000;
const idColumn: Column<{ readonly id: string }> = { header: "Id", cell: ({ id }) => <KeyText value={id} max={120} /> };
const errorColumn: Column<DeadRow> = { header: "Error", cell: ({ error }) => <KeyText value={error} max={160} /> };

export function DeadItems({ queue, onView, onChange }: ItemsProps & { readonly onChange: () => void }): VNode {
  const { client, identity } = useSession();
  const paged = usePaged<DeadRow, Uint8Array>((reader, request) => loadDead(reader, queue, request));
  const { run, isBusy, error } = useAction();
  const [retried, setRetried] = useState<number>();
  const [asked, setAsked] = useState<readonly DeadRow[]>();
  const mayRetry = mayWrite(identity, queue.prefix);
  const retry = async (rows: readonly DeadRow[]): Promise<void> => {
    setRetried(undefined);
    try {
      setRetried(await retryItems(client, queue, rows));
    } finally {
      paged.refresh();
      onChange();
    }
  };
  const actions = (row: DeadRow): VNode => (
    <>
      <ViewButton item={row} onView={onView} />
      {mayRetry && (
        <Button small busy={isBusy} label={`Retry ${visibleText(row.id)}`} onClick={() => run(() => retry([row]))}>
          Retry
        </Button>
      )}
    </>
  );
  const columns: Column<DeadRow>[] = [idColumn, errorColumn, { header: "Actions", kind: "actions", cell: actions }];
  const abandoned = paged.number === 1 ? queue.abandoned.filter(({ id }) => id.startsWith(paged.filter)) : [];
  return (
    <ListCard title="Dead items" paged={paged} filter="Id starts with">
      {(stored, empty) => {
        const rows = [...abandoned.filter(({ id }) => !stored.some((row) => row.id === id)), ...stored];
        return (
          <>
            <Problem error={error} isWrite />
            {retried !== undefined && <Notice tone="good" title={`${plural(retried, "item")} queued again`} />}
            <Table label="Dead items" columns={columns} rows={rows} keyOf={({ id }) => id} empty={empty} />
            {mayRetry && rows.length > 1 && (
              <div class="row">
                <Button onClick={() => setAsked(rows)}>Retry these {plural(rows.length, "item")}</Button>
              </div>
            )}
            {asked !== undefined && (
              <Confirm
                title={`Retry ${plural(asked.length, "dead item")}?`}
                action="Retry"
                onConfirm={() => retry(asked)}
                onClose={() => setAsked(undefined)}
              >
                <p>Each starts again at attempt 1, and its error is discarded.</p>
              </Confirm>
            )}
          </>
        );
      }}
    </ListCard>
  );
}

export function RunningItems({ queue, onView }: ItemsProps): VNode {
  const { held } = queue;
  return (
    <Card title="Running items" description={held.length > pageSize && `The first ${pageSize} are shown.`}>
      <Table
        label="Running items"
        rows={held.slice(0, pageSize)}
        keyOf={({ id }) => id}
        empty={<Empty title="No running items" />}
        columns={[
          idColumn,
          { header: "Attempt", cell: ({ attempt, attemptsMax }) => `${attempt} of ${attemptsMax}` },
          { header: "Actions", kind: "actions", cell: ({ id }) => <ViewButton item={{ id }} onView={onView} /> },
        ]}
      />
    </Card>
  );
}

export function WaitingItems({ queue, onView }: ItemsProps): VNode {
  const paged = usePaged<WaitingRow, Uint8Array>((reader, request) => loadWaiting(reader, queue, request));
  const columns: Column<WaitingRow>[] = [
    idColumn,
    { header: "Due", cell: ({ dueMs }) => (dueMs > Date.now() ? <Moment atMs={dueMs} /> : "now") },
    { header: "Failed attempts", kind: "number", optional: true, cell: ({ attempts }) => attempts },
    { header: "Actions", kind: "actions", cell: ({ id }) => <ViewButton item={{ id }} onView={onView} /> },
  ];
  return (
    <ListCard title="Waiting items" paged={paged}>
      {(rows, empty) => (
        <Table label="Waiting items" columns={columns} rows={rows} keyOf={({ key }) => key} empty={empty} />
      )}
    </ListCard>
  );
}

function ViewButton({ item, onView }: Pick<ItemsProps, "onView"> & { readonly item: ViewedItem }): VNode {
  return (
    <Button small kind="quiet" label={`View ${visibleText(item.id)}`} onClick={() => onView(item)}>
      View
    </Button>
  );
}

export function ItemDialog({
  queue,
  id,
  error,
  onClose,
}: ViewedItem & { readonly queue: Queue; readonly onClose: () => void }): VNode {
  const polled = useLoad((reader) => loadValue(reader, queue, id), [], Number.POSITIVE_INFINITY);
  return (
    <Dialog title="Queue item" onClose={onClose}>
      <div class="stack">
        <KeyText value={id} />
        <Loaded polled={polled}>
          {(value) =>
            value === null ? (
              <Empty title="The queue no longer has this item" />
            ) : (
              <Text title={`Value, ${formatBytes(value.length)}`} value={value} />
            )
          }
        </Loaded>
        {error !== undefined && <Text title="Error" value={error} />}
        <div class="row end">
          <Button onClick={onClose}>Close</Button>
        </div>
      </div>
    </Dialog>
  );
}

function Text({ title, value }: { readonly title: string; readonly value: string | Uint8Array }): VNode {
  return (
    <div>
      <h3>{title}</h3>
      <pre>
        <KeyText value={value} max={shownBytesMax} multiline />
      </pre>
    </div>
  );
}
