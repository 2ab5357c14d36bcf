/**
 * @module
 * What an operator does to a queue and its items: pause, resume, remove, cancel, retry, and run now.
 */

import type { VNode } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { type Queue, retryAll } from "../../../client/inspect/queues.ts";
import { mayWrite, useAction, useSession } from "../../api/index.ts";
import { announce, Button, Confirm, KeyText, Notice, Problem, plural, visibleText } from "../../ui/index.ts";

export interface ChangeProps {
  readonly queue: Queue;
  /** The queue may have changed. */
  readonly onChange: () => void;
}

interface DialogProps extends ChangeProps {
  readonly onClose: () => void;
}

/** Names a change in a notice. */
export function Named({ action, name }: { readonly action: string; readonly name: string }): VNode {
  return (
    <>
      {action} <KeyText value={name} max={200} />
    </>
  );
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
          subject={<Named action={`${asked} the queue`} name={queue.name} />}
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
    <Confirm
      title="Remove this item?"
      subject={<Named action="Remove" name={id} />}
      action="Remove"
      danger
      onConfirm={remove}
      onClose={onClose}
    >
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
      subject={<Named action="Cancel" name={id} />}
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
      stoppable
      subject={<Named action="Retry the dead items of" name={queue.name} />}
      onConfirm={() =>
        retryAll({ client, identity, signal: closed.signal }, queue, filter, onRetried).finally(onChange)
      }
      onClose={onClose}
    >
      <p>Each starts again at attempt 1, and its error is discarded. This includes the items on other pages.</p>
      {retried !== undefined && <p class="muted">{plural(retried, "item")} so far. Stop leaves the rest dead.</p>}
    </Confirm>
  );
}

interface StartProps extends ChangeProps {
  readonly id: string;
  /** Ends a delay or a backoff. Otherwise the item has to be dead. */
  readonly now?: boolean;
}

/** "Retry" or "Run now". It acts at once, so its notice names the item. */
export function StartButton({ queue, id, now = false, onChange }: StartProps): VNode {
  const { client } = useSession();
  const { run, isBusy } = useAction();
  const [text, label, done] = now ? ["Run now", "Run now:", "Due now:"] : ["Retry", "Retry", "Queued again:"];
  const start = async (): Promise<void> => {
    // Each item's failure stays, whereas a success replaces the previous one.
    const failureId = `start ${queue.prefix}${id}`;
    try {
      await client.queue(queue.name).retry(id, { now });
      announce(failureId, undefined);
      announce("started", <Notice tone="good" title={<Named action={done} name={id} />} />, { isBrief: true });
    } catch (error) {
      const subject = <Named action={label} name={id} />;
      announce(
        failureId,
        <Problem error={error} isWrite>
          <p>{subject}</p>
        </Problem>,
      );
    }
    onChange();
  };
  return (
    <Button small busy={isBusy} label={`${label} ${visibleText(id)}`} onClick={() => run(start)}>
      {text}
    </Button>
  );
}
