/**
 * @module
 * The batches of one queue, with their counts.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { type BatchRow, loadBatches } from "../../../client/inspect/batches.ts";
import type { QueueSummary } from "../../../client/inspect/queues.ts";
import { cancelBatch } from "../../../client/recipes/queue/batches/cancel-batch.ts";
import { type BatchRecord, batchKeysOf } from "../../../client/recipes/queue/batches/record.ts";
import { readBatch } from "../../../client/recipes/queue/batches/stored.ts";
import { mayWrite, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  type Column,
  Confirm,
  formatCount,
  KeyText,
  Notice,
  plural,
  showNotice,
  Table,
  visibleText,
} from "../../ui/index.ts";
import { ListCard, Moment, useLoad, usePaged } from "./listing.tsx";
import { ActionName, Changed, type ChangeProps } from "./queue-actions.tsx";
import { idColumn } from "./queue-columns.tsx";
import { queueHref } from "./queue-scope.tsx";

function stateOf({ finished, cancelled, added, total, dead, deadNow = dead, removed }: BatchRow): VNode {
  // The call that has marked an unfinished batch still runs, or has failed.
  if (cancelled) return finished ? <Badge>Cancelled</Badge> : <Badge tone="warn">Partly cancelled</Badge>;
  if (finished) return <Badge tone={deadNow > 0 ? "bad" : dead + removed > 0 ? "neutral" : "good"}>Finished</Badge>;
  return added < total ? <Badge tone="warn">{formatCount(added)} added</Badge> : <Badge>Unfinished</Badge>;
}

function columnsOf({ name }: QueueSummary, rows: readonly BatchRow[]): Column<BatchRow>[] {
  const deadCell = ({ id, dead, deadNow = dead }: BatchRow): VNode => (
    <>
      {deadNow === 0 ? (
        "0"
      ) : (
        <a href={queueHref(name, { state: "dead", batch: id })}>
          <Badge tone="bad">{formatCount(deadNow)} dead</Badge>
        </a>
      )}
      {deadNow < dead && <span class="muted"> now, {formatCount(dead)} earlier</span>}
    </>
  );
  return [
    idColumn(rows, (batch) => queueHref(name, { state: "waiting", batch })),
    { header: "State", cell: stateOf },
    { header: "Total", kind: "number", optional: true, cell: ({ total }) => formatCount(total) },
    { header: "Done", kind: "number", optional: true, cell: ({ done }) => formatCount(done) },
    { header: "Dead", kind: "number", cell: deadCell },
    { header: "Removed", kind: "number", optional: true, cell: ({ removed }) => formatCount(removed) },
    {
      header: "Created",
      optional: true,
      cell: ({ createdMs }) => createdMs !== undefined && <Moment atMs={createdMs} />,
    },
  ];
}

export function QueueBatches({ queue, onChange }: ChangeProps): VNode {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const paged = usePaged<BatchRow, Uint8Array>((reader, request) => loadBatches(reader, queue, request));
  const [cancelled, setCancelled] = useState<BatchRow>();
  const refresh = (): void => {
    paged.refresh();
    onChange();
  };
  // A finished batch has waiting items again if its dead ones are retried.
  const cell = (row: BatchRow): VNode | false =>
    (!row.finished || row.dead > 0) && (
      <Button small label={`Cancel the batch ${visibleText(row.id)}`} onClick={() => setCancelled(row)}>
        Cancel
      </Button>
    );
  const actions: Column<BatchRow>[] = mayChange ? [{ header: "Actions", kind: "actions", cell }] : [];
  return (
    <>
      <ListCard title="Batches" paged={paged} filter="Id starts with">
        {(table) => <Table {...table} columns={[...columnsOf(queue, table.rows), ...actions]} keyOf={({ id }) => id} />}
      </ListCard>
      {cancelled !== undefined && (
        <CancelDialog queue={queue} seen={cancelled} onChange={refresh} onClose={() => setCancelled(undefined)} />
      )}
    </>
  );
}

function changeOf(seen: BatchRow, now: BatchRecord | undefined): string | undefined {
  if (now === undefined) return "The queue no longer has this batch.";
  return (now.createdAt || undefined) === seen.createdMs ? undefined : "Another batch has this id now.";
}

interface CancelProps extends ChangeProps {
  readonly seen: BatchRow;
  readonly onClose: () => void;
}

function CancelDialog({ queue, seen, onChange, onClose }: CancelProps): VNode {
  const { client } = useSession();
  const context = client.queueContext(queue.prefix);
  const { data } = useLoad(async () => ({ stored: await readBatch(context, batchKeysOf(context.layout, seen.id)) }));
  const change = data && changeOf(seen, data.stored?.record);
  const { total, done, dead, removed } = data?.stored?.progress ?? seen;
  const check = (record: BatchRecord): void => {
    const lateChange = changeOf(seen, record);
    if (lateChange !== undefined) throw new Error(`${lateChange} Nothing was changed.`);
  };
  const cancel = async (): Promise<string> =>
    `${plural(await cancelBatch(context, seen.id, check).finally(onChange), "item")} cancelled.`;
  const subject = <ActionName action="Cancel the batch" name={seen.id} />;
  const showResult = (text: string): void =>
    showNotice(
      "batch",
      <Notice tone="good" title={subject}>
        {text}
      </Notice>,
      { isBrief: true },
    );
  return (
    <Confirm
      title="Cancel this batch?"
      subject={subject}
      action="Cancel batch"
      dismissal={change === undefined ? "Keep batch" : "Close"}
      danger
      disabled={change !== undefined}
      onConfirm={cancel}
      onDone={showResult}
      onClose={onClose}
    >
      <p>
        This deletes the waiting and running items of <KeyText value={seen.id} />, and tells their workers to stop. Dead
        items stay, and a <code>finally</code> still runs. It cannot be undone.
      </p>
      <p class="muted">
        {formatCount(done + dead + removed)} of {plural(total, "item")} ended so far.
      </p>
      <Changed change={change} />
    </Confirm>
  );
}
