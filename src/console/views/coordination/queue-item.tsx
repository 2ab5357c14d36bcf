/**
 * @module
 * One item of a queue: the lookup by id, and the dialog that the route's `id` opens.
 */

import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { type ItemDetails, loadItem } from "../../../client/inspect/item.ts";
import { mayWrite, useIsMounted, useSession } from "../../api/index.ts";
import { Badge, Button, Empty, Facts, Field, KeyText, Loaded, Viewer } from "../../ui/index.ts";
import { replaceParams } from "../../ui/route.ts";
import { Moment, useLoad } from "./listing.tsx";
import { CancelDialog, type ChangeProps, RemoveDialog, StartButton } from "./queue-actions.tsx";
import { TextBlock, ValueBlock } from "./text-block.tsx";

const badges = {
  waiting: ["neutral", "Waiting"],
  running: ["info", "Running"],
  dead: ["bad", "Dead"],
  done: ["good", "Done"],
} as const;

export function ItemLookup(): VNode {
  const [id, setId] = useState("");
  const submit = (event: Event): void => {
    event.preventDefault();
    replaceParams({ id });
  };
  return (
    <form class="row lookup" onSubmit={submit}>
      <Field label="Item id" value={id} onInput={setId} mono required />
      <Button type="submit">Find</Button>
    </form>
  );
}

interface ItemProps extends ChangeProps {
  readonly id: string;
}

export function ItemDialog({ queue, id, onChange }: ItemProps): VNode {
  const mayChange = mayWrite(useSession().identity, queue.prefix);
  const polled = useLoad((reader) => loadItem(reader, queue, id), Number.POSITIVE_INFINITY);
  const [asked, setAsked] = useState<"Cancel" | "Remove">();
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
  const buttons = ({ state, dueMs = 0 }: ItemDetails): VNode => {
    const removal = state === "running" ? "Cancel" : "Remove";
    return (
      <div class="row">
        {state === "dead" && <StartButton queue={queue} id={id} onChange={leave} />}
        {dueMs > Date.now() && <StartButton now queue={queue} id={id} onChange={leave} />}
        <Button small onClick={() => setAsked(removal)}>
          {removal} item
        </Button>
      </div>
    );
  };
  const Removal = asked === "Cancel" ? CancelDialog : RemoveDialog;
  return (
    <>
      <Viewer wide title="Queue item" onClose={close}>
        <KeyText value={id} />
        <Loaded polled={polled}>
          {(item) =>
            item === null ? (
              <Empty title="The queue has no item with this id">
                A done item stays only if its worker has the option <code>keep</code>.
              </Empty>
            ) : (
              <Details item={item}>{mayChange && buttons(item)}</Details>
            )
          }
        </Loaded>
      </Viewer>
      {asked !== undefined && <Removal queue={queue} id={id} onChange={refresh} onClose={() => setAsked(undefined)} />}
    </>
  );
}

function Details({ item, children }: { readonly item: ItemDetails; readonly children: ComponentChildren }): VNode {
  const { state, attempts, dueMs = 0, orderingKey, group, error, stack, value, pendingValue, result } = item;
  const [tone, text] = badges[state];
  const facts: [string, ComponentChildren][] = [
    ["State", <Badge tone={tone}>{text}</Badge>],
    ["Attempts", attempts],
  ];
  if (dueMs > Date.now()) facts.push(["Due", <Moment atMs={dueMs} />]);
  if (orderingKey !== undefined) facts.push(["Ordering key", <KeyText value={orderingKey} />]);
  if (group !== undefined) facts.push(["Group", <KeyText value={group} />]);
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
