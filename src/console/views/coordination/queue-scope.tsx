/**
 * @module
 * The group and the batch to which the page of a queue is limited. The URL keeps both.
 */

import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import type { QueueScope } from "../../../client/inspect/queues.ts";
import { Button, Field, hrefOf, KeyText, useRoute } from "../../ui/index.ts";
import { parseRoute, replaceParams } from "../../ui/route.ts";
import { lengthErrorOf } from "./listing.tsx";

const groupBytesMax = 256;

export function useScope(): QueueScope {
  const { params } = useRoute();
  return { group: params.get("group") || undefined, batch: params.get("batch") || undefined };
}

/** A tab of a queue, and with `id` the dialog of that item. */
export function queueHref(name: string, params: QueueScope & { readonly state: string; readonly id?: string }): string {
  return hrefOf("/coordination/queues", { name, ...params });
}

export function groupErrorOf(group = ""): string | undefined {
  return lengthErrorOf(group, groupBytesMax);
}

/** `children` are the actions for the group. */
export function ScopeBar({ children }: { readonly children: ComponentChildren }): VNode {
  const { group = "", batch } = useScope();
  // The route changes only after a delay, in which a field that showed it would lose keystrokes.
  const [typed, setTyped] = useState(group);
  useLayoutEffect(() => setTyped(parseRoute(location.hash).params.get("group") ?? ""), [group]);
  const type = (text: string): void => {
    setTyped(text);
    replaceParams({ group: text || undefined });
  };
  return (
    <div class="row lookup">
      <Field label="Group" placeholder="All groups" value={typed} onInput={type} error={groupErrorOf(typed)} mono />
      {children}
      {batch !== undefined && (
        <>
          <span>
            <span class="muted">Batch</span> <KeyText value={batch} />
          </span>
          <Button small onClick={() => replaceParams({ batch: undefined })}>
            Show all items
          </Button>
        </>
      )}
    </div>
  );
}
