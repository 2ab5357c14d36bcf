/**
 * @module
 * What an operator does to a queue and its items: pause, resume, view, remove, cancel, and retry all.
 */

import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { loadContent, loadStack, type Queue, retryAll } from "../../../client/inspect/queues.ts";
import { mayWrite, useSession } from "../../api/index.ts";
import { Button, Confirm, Empty, formatBytes, KeyText, Loaded, plural, Viewer } from "../../ui/index.ts";
import { useLoad } from "./listing.tsx";
import { TextBlock } from "./text-block.tsx";

export interface ViewedItem {
  readonly id: string;
  readonly orderingKey?: string | undefined;
  readonly group?: string | undefined;
  readonly error?: string | undefined;
  readonly isPending?: boolean | undefined;
}

export interface ChangeProps {
  readonly queue: Queue;
  /** The queue may have changed. */
  readonly onChange: () => void;
}

interface DialogProps extends ChangeProps {
  readonly onClose: () => void;
}

export function PauseButton({ queue, onChange }: ChangeProps): VNode | null {
  const { client, identity } = useSession();
  const [asked, setAsked] = useState<"Pause" | "Resume">();
  if (!mayWrite(identity, queue.prefix)) return null;
  const offered = queue.isPaused ? "Resume" : "Pause";
  return (
    <>
      <Button onClick={() => setAsked(offered)}>{offered}</Button>
      {asked !== undefined && (
        <Confirm
          title={`${asked} this queue?`}
          action={asked}
          onConfirm={() => client.queue(queue.name)[asked === "Pause" ? "pause" : "resume"]().finally(onChange)}
          onClose={() => setAsked(undefined)}
        >
          <p>
            {asked === "Pause" ? "Workers finish their running items, and take no more." : "Workers take items again."}
          </p>
        </Confirm>
      )}
    </>
  );
}

export function RemoveDialog({ queue, id, onChange, onClose }: DialogProps & { readonly id: string }): VNode {
  const { client } = useSession();
  const remove = async (): Promise<void> => {
    const isRemoved = await client.queue(queue.name).remove(id).finally(onChange);
    if (!isRemoved) throw new Error("The item is running, or the queue no longer has it.");
  };
  return (
    <Confirm title="Remove this item?" action="Remove" danger onConfirm={remove} onClose={onClose}>
      <p>
        This deletes <KeyText value={id} max={200} /> with its value. It cannot be undone.
      </p>
    </Confirm>
  );
}

export function CancelDialog({ queue, id, onChange, onClose }: DialogProps & { readonly id: string }): VNode {
  const { client } = useSession();
  const cancel = async (): Promise<void> => {
    const isCancelled = await client.queue(queue.name).cancel(id).finally(onChange);
    if (!isCancelled) throw new Error("The queue no longer has this item. It may have finished.");
  };
  return (
    <Confirm
      title="Cancel this item?"
      action="Cancel item"
      dismissal="Keep item"
      danger
      onConfirm={cancel}
      onClose={onClose}
    >
      <p>
        This tells the worker to stop, and deletes <KeyText value={id} max={200} /> with its value, even if the attempt
        has ended by now. What the worker has already done is not undone.
      </p>
    </Confirm>
  );
}

interface RetryAllProps extends DialogProps {
  /** The start of the ids. */
  readonly filter: string;
  readonly retried: number | undefined;
  readonly onRetried: (count: number) => void;
}

/** Closing it stops the retries. */
export function RetryAllDialog({ queue, filter, retried, onRetried, onChange, onClose }: RetryAllProps): VNode {
  const { client, identity } = useSession();
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), []);
  return (
    <Confirm
      title={filter === "" ? "Retry all dead items?" : "Retry all dead items that match?"}
      action="Retry"
      onConfirm={() =>
        retryAll({ client, identity, signal: closed.signal }, queue, filter, onRetried).finally(onChange)
      }
      onClose={onClose}
    >
      <p>Each starts again at attempt 1, and its error is discarded. This includes the items on other pages.</p>
      {retried !== undefined && <p class="muted">{plural(retried, "item")} so far. Cancel leaves the rest dead.</p>}
    </Confirm>
  );
}

export function ItemDialog({
  queue,
  id,
  orderingKey,
  group,
  error,
  isPending,
  onClose,
}: ViewedItem & Omit<DialogProps, "onChange">): VNode {
  const polled = useLoad(async (reader) => {
    const content = await loadContent(reader, queue, id, isPending);
    return content && { ...content, stack: error === undefined ? undefined : await loadStack(reader, queue, id) };
  }, Number.POSITIVE_INFINITY);
  return (
    <Viewer title="Queue item" onClose={onClose}>
      <KeyText value={id} />
      {orderingKey !== undefined && <TextBlock title="Ordering key" value={orderingKey} />}
      {group !== undefined && <TextBlock title="Group" value={group} />}
      {error !== undefined && <TextBlock title="Error" value={error} />}
      <Loaded polled={polled}>
        {(content) =>
          content === null ? (
            <Empty title="The queue no longer has this item" />
          ) : (
            <>
              <TextBlock title={`Value, ${formatBytes(content.value.length)}`} value={content.value} />
              {content.result !== undefined && <TextBlock title="Result" value={content.result} />}
              {content.stack !== undefined && <TextBlock title="Stack" value={content.stack} />}
            </>
          )
        }
      </Loaded>
    </Viewer>
  );
}
