/**
 * @module
 * Waits until an item is done or dead. It reads the item again only if the item has left the key that showed its state.
 */

import { joinSignals, onAbort, unlessAborted } from "../../../../base/async/abort.ts";
import { holdProcess, sleep } from "../../../../base/async/timer.ts";
import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import { formatValue } from "../../../../base/errors/format-value.ts";
import { warnOnce } from "../../../../base/warn.ts";
import type { Item } from "../../../api/item.ts";
import { isTransient } from "../../../call/call.ts";
import { checkOptions, namesOf } from "../../../check/options.ts";
import { numeric } from "../../../check/value.ts";
import { badRequest } from "../../../support/call-error.ts";
import { hasCode, restoreFailure } from "../../../support/thrown.ts";
import { retryPauseMs } from "../../../tasks/requests.ts";
import { find, parseItemOutcome, type QueueItem, queueItemOf, stateOf } from "../find.ts";
import type { View } from "../found.ts";
import { parseDead } from "../layout.ts";
import type { FullQueueContext } from "../orphans.ts";
import { ItemWatch, type Waiter } from "./item-watch.ts";

export interface FinishedOptions {
  /** The longest wait before `TIMEOUT`. No limit by default. With 0 or less, the call reads the item once. */
  readonly waitMs?: number | undefined;
  /** Cancels the wait, which then throws the signal's reason. The item stays as it is. */
  readonly signal?: AbortSignal | undefined;
}

/** How an item has ended. Undefined if no record remains. */
type Outcome = (Omit<QueueItem<unknown>, "value"> & { readonly record?: Item | undefined }) | undefined;

const known = namesOf<FinishedOptions>({ waitMs: true, signal: true });

export async function finished(context: FullQueueContext, id: string, options: FinishedOptions = {}): Promise<unknown> {
  checkOptions("finished", options, { known, rejected: { timeout: "use waitMs", timeoutms: "use waitMs" } });
  const waitMs = numeric(options.waitMs) ?? Number.POSITIVE_INFINITY;
  if (typeof waitMs !== "number" || Number.isNaN(waitMs))
    throw badRequest(`waitMs is ${formatValue(waitMs)}, and takes milliseconds from 0`);
  const signal = options.signal ?? undefined;
  signal?.throwIfAborted();
  const outcome =
    waitMs > 0 ? await waitFor(context, id, waitMs, signal) : outcomeIn(await unlessAborted(find(context, id), signal));
  if (outcome === undefined)
    throw new BalsaError(
      "KEY_NOT_FOUND",
      "the queue has no record of this item; it may have succeeded, since only a worker with keep leaves one",
    );
  if (outcome.state === "dead")
    throw restoreFailure(outcome.error ?? "", outcome.record && parseDead(outcome.record.value).stack);
  if (outcome.state !== "done") throw timedOut(0);
  return outcome.result;
}

function outcomeIn(view: View): Outcome {
  const item = queueItemOf(view);
  return item && { ...item, record: view.found?.state === "dead" ? view.found.record : undefined };
}

function timedOut(waitMs: number): BalsaError {
  return new BalsaError("TIMEOUT", `the item has not finished within ${waitMs} ms, and may still run`);
}

async function waitFor(context: FullQueueContext, id: string, waitMs: number, given?: AbortSignal): Promise<Outcome> {
  const { clock, runtime } = context;
  const ending = new AbortController();
  const { signal } = joinSignals([given, ending.signal]);
  const closed = (): void => ending.abort(new BalsaError("UNREACHABLE", "this client is closed", "not-applied"));
  const cleanups = [onAbort(runtime.link.closing, closed), holdProcess()];
  if (Number.isFinite(waitMs)) void sleep(waitMs, signal, { clock }).then(() => ending.abort(timedOut(waitMs)));
  try {
    signal.throwIfAborted();
    const watch = ItemWatch.of(context);
    const waiter = watch.add(id);
    cleanups.push(() => watch.delete(waiter));
    return await unlessAborted(follow(context, watch, waiter, signal), signal);
  } finally {
    ending.abort();
    for (const cleanup of cleanups) cleanup();
  }
}

/** Reads and watches the item until it ends. Retries during an outage. */
async function follow(
  context: FullQueueContext,
  watch: ItemWatch,
  waiter: Waiter,
  signal: AbortSignal,
): Promise<Outcome> {
  for (;;) {
    try {
      const reading =
        waiter.ends.length > 0 && waiter.since !== undefined ? undefined : await watch.read(waiter, signal);
      const reported = await reportedOutcome(context, waiter);
      if (reported !== undefined) return reported;
      if (reading === undefined) continue;
      const state = stateOf(reading);
      if (state !== "waiting" && state !== "running") return outcomeIn(reading);
      await watch.untilLeft(waiter, signal);
    } catch (cause) {
      if (signal.aborted || !(cause instanceof BalsaError && isTransient(cause))) throw cause;
      warnOnce(`finished() cannot read its item, and tries again: ${cause.code}`);
      await sleep(retryPauseMs, signal, { clock: context.clock });
    }
  }
}

/** The end that the watch has reported. A read could miss it, since the item may be retried or added again at once. */
async function reportedOutcome({ client, layout }: FullQueueContext, waiter: Waiter): Promise<Outcome> {
  for (let [end] = waiter.ends; end !== undefined; [end] = waiter.ends) {
    const revision = end.record.modRevision;
    // The end is not final if a value was pending. If that revision is compacted, the caller reads the item again.
    const isFinal =
      revision > (waiter.since ?? revision) &&
      (await client.getItem(layout.plans + waiter.id, { revision }).then(
        (plan) => plan === undefined,
        (cause: unknown) => (hasCode(cause, "COMPACTED") ? false : Promise.reject(cause)),
      ));
    if (isFinal) return { ...parseItemOutcome(end.state, end.record), record: end.record };
    waiter.ends.shift();
  }
  return undefined;
}
