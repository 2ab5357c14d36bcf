/**
 * @module
 * The repeats of one queue, with their last and next tick.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Queue } from "../../../client/inspect/queues.ts";
import { loadRepeats, loadRepeatValue, type RepeatRow } from "../../../client/inspect/repeats.ts";
import { mayWrite, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  type Column,
  Confirm,
  Empty,
  KeyText,
  Loaded,
  Table,
  Viewer,
  visibleText,
} from "../../ui/index.ts";
import { ListCard, Moment, useLoad, usePaged } from "./listing.tsx";
import { type ChangeProps, Named } from "./queue-actions.tsx";
import { idColumn, shownBytesMax, valueColumn } from "./queue-columns.tsx";
import { Expression } from "./schedules.tsx";
import { ValueBlock } from "./text-block.tsx";

interface DialogProps {
  readonly queue: Queue;
  readonly id: string;
  readonly onClose: () => void;
}

const columns: readonly Column<RepeatRow>[] = [
  idColumn,
  {
    header: "Expression",
    optional: true,
    cell: (row) => (row.cron === undefined ? <Badge tone="bad">Invalid</Badge> : <Expression {...row} />),
  },
  valueColumn,
  {
    header: "Last tick",
    optional: true,
    cell: ({ lastMs }) => (lastMs === undefined ? <span class="muted">never</span> : <Moment atMs={lastMs} />),
  },
  { header: "Next tick", cell: ({ nextMs }) => nextMs !== undefined && <Moment atMs={nextMs} /> },
];

export function Repeats({ queue, onChange }: ChangeProps): VNode {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const paged = usePaged<RepeatRow, Uint8Array>((reader, request) =>
    loadRepeats(reader, queue, request, shownBytesMax),
  );
  const [viewed, setViewed] = useState<string>();
  const [removed, setRemoved] = useState<string>();
  const refresh = (): void => {
    paged.refresh();
    onChange();
  };
  const buttons = ({ id }: RepeatRow): VNode => (
    <>
      <Button small kind="quiet" label={`View the repeat ${visibleText(id)}`} onClick={() => setViewed(id)}>
        View
      </Button>
      {mayChange && (
        <Button small label={`Remove the repeat ${visibleText(id)}`} onClick={() => setRemoved(id)}>
          Remove
        </Button>
      )}
    </>
  );
  const actions: Column<RepeatRow> = { header: "Actions", kind: "actions", cell: buttons };
  return (
    <>
      <ListCard title="Repeats" paged={paged} filter="Id starts with">
        {(table) => <Table {...table} columns={[...columns, actions]} keyOf={({ id }) => id} />}
      </ListCard>
      {viewed !== undefined && <ValueDialog queue={queue} id={viewed} onClose={() => setViewed(undefined)} />}
      {removed !== undefined && (
        <RemoveDialog queue={queue} id={removed} onChange={refresh} onClose={() => setRemoved(undefined)} />
      )}
    </>
  );
}

function ValueDialog({ queue, id, onClose }: DialogProps): VNode {
  const polled = useLoad(
    async (reader) => (await loadRepeatValue(reader, queue, id))?.value ?? null,
    Number.POSITIVE_INFINITY,
  );
  return (
    <Viewer wide title="Repeat" onClose={onClose}>
      <KeyText value={id} />
      <Loaded polled={polled}>
        {(value) =>
          value === null ? (
            <Empty title="The queue no longer has this repeat" />
          ) : (
            <ValueBlock title="Value" value={value} />
          )
        }
      </Loaded>
    </Viewer>
  );
}

function RemoveDialog({ queue, id, onChange, onClose }: DialogProps & ChangeProps): VNode {
  const { client } = useSession();
  const remove = async (): Promise<void> => {
    const isRemoved = await client.queue(queue.name).unrepeat(id).finally(onChange);
    if (!isRemoved) throw new Error("The queue no longer has this repeat.");
  };
  return (
    <Confirm
      title="Remove this repeat?"
      subject={<Named action="Remove the repeat" name={id} />}
      action="Remove"
      danger
      onConfirm={remove}
      onClose={onClose}
    >
      <p>
        <KeyText value={id} max={200} /> adds no more items. Those that it has added stay. It returns if a program calls{" "}
        <code>repeat</code> again, as many do when they start.
      </p>
    </Confirm>
  );
}
