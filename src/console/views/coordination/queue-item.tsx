/**
 * @module
 * One item of a queue: the lookup by id, and the dialog that the route's `id` opens.
 */

import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { itemFolder } from "../../../base/queue-format.ts";
import { keyBytesMax } from "../../../client/api/listing.ts";
import { describeHold, hasOwnDelay, loadLimits } from "../../../client/inspect/holds.ts";
import type { ItemDetails } from "../../../client/inspect/item.ts";
import type { TimedQueue } from "../../../client/inspect/pauses.ts";
import type { WaitingRow } from "../../../client/inspect/queues.ts";
import { mayWrite, useIsMounted, useSession } from "../../api/index.ts";
import { Badge, Button, Empty, Facts, Field, KeyText, Viewer, WhenLoaded } from "../../ui/index.ts";
import { replaceParams } from "../../ui/route.ts";
import { lengthErrorOf, Moment, useLoad } from "./listing.tsx";
import type { Seen } from "./model/seen.ts";
import { type ChangeProps, RemoveDialog, StartButton, useItem } from "./queue-actions.tsx";
import { queueHref } from "./queue-scope.tsx";
import { TextBlock, ValueBlock } from "./text-block.tsx";

const badges = {
  waiting: ["neutral", "Waiting"],
  running: ["info", "Running"],
  dead: ["bad", "Dead"],
  done: ["good", "Done"],
} as const;

export function ItemLookup({ prefix }: { readonly prefix: string }): VNode {
  const [id, setId] = useState("");
  const error = lengthErrorOf(id, keyBytesMax - (prefix + itemFolder).length);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (error === undefined) replaceParams({ id });
  };
  return (
    <form class="row lookup" onSubmit={submit}>
      <Field label="Item id" value={id} onInput={setId} error={error} mono required />
      <Button type="submit">Find</Button>
    </form>
  );
}

interface ItemProps extends ChangeProps {
  readonly id: string;
}

export function ItemDialog({ queue, id, onChange }: ItemProps): VNode {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const polled = useItem(queue, id);
  const [asked, setAsked] = useState<Seen>();
  const refresh = (): void => {
    polled.refresh();
    onChange();
  };
  const isMounted = useIsMounted();
  const close = (): void => replaceParams({ id: undefined });
  // The dialog would cover the notice.
  const leave = (): void => {
    onChange();
    if (isMounted()) close();
  };
  const buttons = ({ state, row, version }: ItemDetails): VNode => {
    const seen = { id, ...version };
    const mayStart = state === "dead" || (row !== undefined && hasOwnDelay(row));
    return (
      <div class="row">
        {mayStart && <StartButton key={state} queue={queue} seen={seen} onChange={leave} />}
        <Button small onClick={() => setAsked(seen)}>
          {state === "running" ? "Cancel" : "Remove"} item
        </Button>
      </div>
    );
  };
  return (
    <>
      <Viewer wide title="Queue item" onClose={close}>
        <KeyText value={id} />
        <WhenLoaded polled={polled}>
          {(item) =>
            item === null ? (
              <Empty title="The queue has no item with this id">
                A done item stays only if its worker has the option <code>keep</code>.
              </Empty>
            ) : (
              <Details queue={queue} item={item}>
                {mayChange && buttons(item)}
              </Details>
            )
          }
        </WhenLoaded>
      </Viewer>
      {asked !== undefined && (
        <RemoveDialog queue={queue} seen={asked} onChange={refresh} onClose={() => setAsked(undefined)} />
      )}
    </>
  );
}

function Hold({ queue, row }: { readonly queue: TimedQueue; readonly row: WaitingRow }): VNode {
  const { client } = useSession();
  const { data } = useLoad((reader) => loadLimits(reader, client.link, queue, [row]));
  return <>{data && describeHold(queue, data, row)}</>;
}

interface DetailsProps {
  readonly queue: TimedQueue;
  readonly item: ItemDetails;
  readonly children: ComponentChildren;
}

function Details({ queue, item, children }: DetailsProps): VNode {
  const { state, attempts, row, orderingKey, group, batchId, error, stack, value, pendingValue, result } = item;
  const [tone, text] = badges[state];
  const facts: [string, ComponentChildren][] = [
    ["State", <Badge tone={tone}>{text}</Badge>],
    ["Attempts", attempts],
  ];
  const link = (field: "group" | "batch", name: string): VNode => (
    <a href={queueHref(queue.name, { state, [field]: name })}>
      <KeyText value={name} />
    </a>
  );
  if (item.postponements !== undefined) facts.push(["Postponements", item.postponements]);
  if (row !== undefined && hasOwnDelay(row)) facts.push(["Due", <Moment atMs={row.dueMs} />]);
  if (row !== undefined) facts.push(["Held back by", <Hold key={row.key} queue={queue} row={row} />]);
  if (orderingKey !== undefined) facts.push(["Ordering key", <KeyText value={orderingKey} />]);
  if (group !== undefined) facts.push(["Group", link("group", group)]);
  if (batchId !== undefined) facts.push(["Batch", link("batch", batchId)]);
  return (
    <>
      <div class="section-head">
        <Facts facts={facts} />
        {children}
      </div>
      {error !== undefined && <TextBlock title="Error" value={error} />}
      {stack !== undefined && <TextBlock title="Stack" value={stack} />}
      <ValueBlock title="Value" value={value} />
      {pendingValue !== undefined && <ValueBlock title="Value after this run" value={pendingValue} />}
      {result !== undefined && <ValueBlock title="Result" value={result} />}
    </>
  );
}
