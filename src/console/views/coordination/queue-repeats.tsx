/**
 * @module
 * The repeats of one queue, with their last and next tick.
 */

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { QueueSummary } from "../../../client/inspect/queues.ts";
import { loadRepeats, loadRepeatValue } from "../../../client/inspect/repeats.ts";
import { removeRepeat } from "../../../client/recipes/queue/repeats/repeats.ts";
import { mayWrite, useSession } from "../../api/index.ts";
import {
  Badge,
  Button,
  type Column,
  Confirm,
  Empty,
  KeyText,
  Table,
  Viewer,
  visibleText,
  WhenLoaded,
} from "../../ui/index.ts";
import { ListCard, Moment, useLoad, usePaged } from "./listing.tsx";
import { addRepeatStates, type ShownRepeat } from "./model/repeats.ts";
import { ActionName, Changed, type ChangeProps } from "./queue-actions.tsx";
import { idColumn, shownBytesMax, valueColumn } from "./queue-columns.tsx";
import { queueHref } from "./queue-scope.tsx";
import { CronText } from "./schedules.tsx";
import { ValueBlock } from "./text-block.tsx";

interface DialogProps {
  readonly queue: QueueSummary;
  readonly id: string;
  /** The revision of the repeat in the list. Undefined if the list no longer has it. */
  readonly revision: number | undefined;
  readonly onClose: () => void;
}

const badges = {
  idle: ["neutral", "Idle", "It waits for its next tick."],
  active: ["info", "Active", "Its last item waits or runs."],
  blocked: ["bad", "Blocked", "Its ticks add nothing while its last item waits or runs."],
  overdue: ["warn", "Overdue", "No worker has handled its next tick."],
  invalid: ["bad", "Invalid", "Its keys were changed from outside."],
} as const;

function columnsOf({ name }: QueueSummary, rows: readonly ShownRepeat[]): Column<ShownRepeat>[] {
  const stateOf = ({ id, state, isFailing, itemId }: ShownRepeat): VNode => {
    const [tone, text, title] = badges[state];
    return (
      <>
        {isFailing && (
          <Badge tone="bad" title="An item has died, and none has succeeded since.">
            Failing
          </Badge>
        )}{" "}
        {!(isFailing && (state === "idle" || state === "active")) && (
          <Badge tone={tone} title={title}>
            {text}
          </Badge>
        )}{" "}
        {itemId !== undefined && (
          <a href={queueHref(name, { state: "repeats", id: itemId })} aria-label={`Item of ${visibleText(id)}`}>
            Item
          </a>
        )}
      </>
    );
  };
  return [
    idColumn(rows),
    { header: "Expression", optional: true, cell: (row) => <CronText {...row} /> },
    valueColumn,
    { header: "State", cell: stateOf },
    {
      header: "Last tick",
      optional: true,
      cell: ({ addedMs }) => (addedMs === undefined ? <span class="muted">never</span> : <Moment atMs={addedMs} />),
    },
    {
      header: "Next tick",
      optional: true,
      cell: ({ nextMs, state }) =>
        state === "blocked" ? (
          <span class="muted">after its item</span>
        ) : (
          nextMs !== undefined && <Moment atMs={nextMs} />
        ),
    },
  ];
}

export function Repeats({ queue, onChange }: ChangeProps): VNode {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const paged = usePaged<ShownRepeat, Uint8Array>(async (reader, request) => {
    const { rows, next } = await loadRepeats(reader, queue, request, shownBytesMax);
    return { rows: await addRepeatStates(reader, queue, rows), next };
  });
  const follow = (id: string) => ({ queue, id, revision: paged.data?.rows.find((row) => row.id === id)?.revision });
  const [viewed, setViewed] = useState<string>();
  const [removed, setRemoved] = useState<ShownRepeat>();
  const refresh = (): void => {
    paged.refresh();
    onChange();
  };
  const buttons = ({ id, ...row }: ShownRepeat): VNode => (
    <>
      <Button small kind="quiet" label={`View the repeat ${visibleText(id)}`} onClick={() => setViewed(id)}>
        View
      </Button>
      {mayChange && (
        <Button small label={`Remove the repeat ${visibleText(id)}`} onClick={() => setRemoved({ id, ...row })}>
          Remove
        </Button>
      )}
    </>
  );
  const actions: Column<ShownRepeat> = { header: "Actions", kind: "actions", cell: buttons };
  return (
    <>
      <ListCard title="Repeats" paged={paged} filter="Id starts with">
        {(table) => <Table {...table} columns={[...columnsOf(queue, table.rows), actions]} keyOf={({ id }) => id} />}
      </ListCard>
      {viewed !== undefined && <ValueDialog {...follow(viewed)} onClose={() => setViewed(undefined)} />}
      {removed !== undefined && (
        <RemoveDialog
          {...follow(removed.id)}
          seen={removed.revision}
          onChange={refresh}
          onClose={() => setRemoved(undefined)}
        />
      )}
    </>
  );
}

function ValueDialog({ queue, id, revision, onClose }: DialogProps): VNode {
  const polled = useLoad(
    async (reader) => (await loadRepeatValue(reader, queue, id))?.value ?? null,
    Number.POSITIVE_INFINITY,
    [revision],
  );
  return (
    <Viewer wide title="Repeat" onClose={onClose}>
      <KeyText value={id} />
      <WhenLoaded polled={polled}>
        {(value) =>
          value === null ? (
            <Empty title="The queue no longer has this repeat" />
          ) : (
            <ValueBlock title="Value" value={value} />
          )
        }
      </WhenLoaded>
    </Viewer>
  );
}

const changeText = "The repeat was replaced or removed meanwhile.";

/** `seen` is the revision of the repeat whose button was pressed. */
function RemoveDialog(props: DialogProps & ChangeProps & { readonly seen: number }): VNode {
  const { queue, id, revision, seen, onChange, onClose } = props;
  const { client } = useSession();
  const remove = async (): Promise<void> => {
    const isRemoved = await removeRepeat(client.queueContext(queue.prefix), id, seen).finally(onChange);
    if (!isRemoved) throw new Error(`${changeText} Nothing was changed.`);
  };
  return (
    <Confirm
      title="Remove this repeat?"
      subject={<ActionName action="Remove the repeat" name={id} />}
      action="Remove"
      dismissal={revision === seen ? "Cancel" : "Close"}
      danger
      disabled={revision !== seen}
      onConfirm={remove}
      onClose={onClose}
    >
      <p>
        <KeyText value={id} max={200} /> adds no more items. Those that it has added stay. It returns if a program calls{" "}
        <code>repeat</code> again, as many do when they start.
      </p>
      <Changed change={revision === seen ? undefined : changeText} />
    </Confirm>
  );
}
