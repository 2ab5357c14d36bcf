/**
 * @module
 * What an operator does to a queue's items: remove, cancel, retry, and run now.
 */

import type { VNode } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { type ItemDetails, loadItem } from "../../../client/inspect/item.ts";
import type { TimedQueue } from "../../../client/inspect/pauses.ts";
import { type QueueScope, type QueueSummary, retryAll } from "../../../client/inspect/queues.ts";
import { type Polled, useAction, useSession } from "../../api/index.ts";
import { Button, Confirm, KeyText, Notice, ProblemNotice, plural, showNotice, visibleText } from "../../ui/index.ts";
import { useLoad } from "./listing.tsx";
import { isScoped } from "./model/scope.ts";
import { describeItemChange, removeSeen, type Seen, startSeen } from "./model/seen.ts";

export interface ChangeProps {
  readonly queue: TimedQueue;
  /** The queue may have changed. */
  readonly onChange: () => void;
}

interface DialogProps extends ChangeProps {
  readonly onClose: () => void;
}

/** Names a change in a notice. */
export function ActionName({ action, name }: { readonly action: string; readonly name: string }): VNode {
  return (
    <>
      {action} <KeyText value={name} max={200} />
    </>
  );
}

/** Follows an item. Null if the queue does not have it. */
export function useItem(queue: QueueSummary, id: string): Polled<ItemDetails | null> {
  const last = useRef<ItemDetails | null>(null);
  return useLoad(async (reader) => (last.current = await loadItem(reader, queue, id, last.current)));
}

/** Says why a dialog no longer offers its action. */
export function Changed({ change }: { readonly change: string | undefined }): VNode | null {
  if (change === undefined) return null;
  return (
    <Notice tone="warn" title={change}>
      Close this dialog, and look at it again.
    </Notice>
  );
}

/** Cancels an item that was seen running, and removes any other. */
export function RemoveDialog({ queue, seen, onChange, onClose }: DialogProps & { readonly seen: Seen }): VNode {
  const { client } = useSession();
  const { data } = useItem(queue, seen.id);
  const change = data === undefined ? undefined : describeItemChange(seen, data?.version);
  const isRunning = seen.state === "running";
  const verb = isRunning ? "Cancel" : "Remove";
  return (
    <Confirm
      title={`${verb} this item?`}
      subject={<ActionName action={verb} name={seen.id} />}
      action={isRunning ? "Cancel item" : "Remove"}
      dismissal={change === undefined ? (isRunning ? "Keep item" : "Cancel") : "Close"}
      danger
      disabled={change !== undefined}
      onConfirm={() => removeSeen(client.queueContext(queue.prefix), seen).finally(onChange)}
      onClose={onClose}
    >
      <p>
        This {isRunning && "tells the worker to stop, and "}deletes the {seen.state} item{" "}
        <KeyText value={seen.id} max={200} /> with its value.{" "}
        {isRunning ? "What the worker has already done is not undone." : "It cannot be undone."}
      </p>
      <Changed change={change} />
    </Confirm>
  );
}

interface RetryAllProps extends DialogProps {
  /** The start of the ids. */
  readonly filter: string;
  readonly scope: QueueScope;
  readonly retried: number | undefined;
  readonly onRetried: (count: number) => void;
}

/** Closing it stops the retries. */
export function RetryAllDialog(props: RetryAllProps): VNode {
  const { queue, filter, scope, retried, onRetried, onChange, onClose } = props;
  const { client, identity } = useSession();
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), []);
  return (
    <Confirm
      title={filter === "" && !isScoped(scope) ? "Retry all dead items?" : "Retry all dead items that match?"}
      action="Retry"
      stoppable
      subject={<ActionName action="Retry the dead items of" name={queue.name} />}
      onConfirm={() =>
        retryAll({ client, identity, signal: closed.signal }, queue, filter, onRetried, scope).finally(onChange)
      }
      onClose={onClose}
    >
      <p>Each starts again at attempt 1, and its error is discarded. This includes the items on other pages.</p>
      {retried !== undefined && <p class="muted">{plural(retried, "item")} so far. Stop leaves the rest dead.</p>}
    </Confirm>
  );
}

interface StartProps extends ChangeProps {
  readonly seen: Seen;
}

/** "Retry" for a dead item, and "Run now" for a delayed one. It acts at once, so its notice names the item. */
export function StartButton({ queue, seen, onChange }: StartProps): VNode {
  const { id, state } = seen;
  const { client } = useSession();
  const { run, isBusy } = useAction();
  const [text, label, done] =
    state === "waiting" ? ["Run now", "Run now:", "Due now:"] : ["Retry", "Retry", "Queued again:"];
  const start = async (): Promise<void> => {
    // Each item's failure stays, whereas a success replaces the previous one.
    const failureId = `start ${queue.prefix}${id}`;
    try {
      await startSeen(client.queueContext(queue.prefix), seen);
      showNotice(failureId, undefined);
      showNotice("started", <Notice tone="good" title={<ActionName action={done} name={id} />} />, { isBrief: true });
    } catch (error) {
      const subject = <ActionName action={label} name={id} />;
      showNotice(
        failureId,
        <ProblemNotice error={error} isWrite>
          <p>{subject}</p>
        </ProblemNotice>,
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
