/**
 * @module
 * Reads due repeats in batches, and applies their steps in few transactions.
 */

import { BalsaError } from "../../../../base/errors/balsa-error.ts";
import { formatValue } from "../../../../base/errors/format-value.ts";
import { hasSucceeded, itemIn, type Operation } from "../../../api/transaction.ts";
import { isRejected } from "../../../call/call.ts";
import { withCallName } from "../../../support/call-error.ts";
import type { TaskContext } from "../../../tasks/task.ts";
import { readWithTime } from "../../schedule/cluster-time.ts";
import { exists, writtenAt } from "../layout.ts";
import { isFullDisk } from "../monitors/space-watch.ts";
import type { FullQueueContext } from "../orphans.ts";
import { itemIdOf, parseRepeatProgress, parseRule, type RepeatKeys } from "./records.ts";
import { blockedMinutes, type DueRepeat, nextRepeatStep, type RepeatEntry, type RepeatStep } from "./step.ts";

export interface BatchContext extends FullQueueContext {
  readonly keys: RepeatKeys;
  readonly task: TaskContext;
  readonly startedAt: number;
  /** Called for a repeat that has failed by itself. The error is already reported. */
  setAside(entry: RepeatEntry): void;
}

type Head = Pick<DueRepeat, "entry" | "rule" | "progress">;

/** Repeats per transaction. A step is up to nine operations. */
export const batchRepeatsMax = 14;
/** Concurrent batches: half of the requests that the tasks of a client share. */
export const batchesInFlightMax = 4;
/** The bytes of values per transaction. A larger value is sent alone. */
const batchBytesMax = 256 * 1024;

/** Applies due repeats. Returns false if another process has changed one first. Throws in an outage and on a full disk. */
export async function applyEntries(context: BatchContext, entries: readonly RepeatEntry[]): Promise<boolean> {
  const rest = [...entries];
  // The first batch goes alone, and decides which of several workers goes on.
  for (let width = 1; rest.length > 0; width = batchesInFlightMax) {
    const batches = Array.from({ length: width }, () => rest.splice(0, batchRepeatsMax));
    const outcomes = batches.filter(({ length }) => length > 0).map((batch) => applyBatch(context, batch));
    await Promise.allSettled(outcomes);
    if ((await Promise.all(outcomes)).includes(false)) return false;
  }
  return true;
}

async function applyBatch(context: BatchContext, entries: readonly RepeatEntry[]): Promise<boolean> {
  const { runtime, keys, task } = context;
  const { signal } = task;
  const { items, clusterMs } = await readWithTime(
    entries.flatMap(({ id, time }) => [keys.entry(time, id), keys.rules + id, keys.progress + id]),
    (request) => runtime.limit(() => runtime.send({ ...request, signal }, "read"), signal),
  );
  const heads = entries.flatMap((entry, at) => {
    const [current, rule, progress] = items.slice(3 * at);
    return current?.modRevision === entry.modRevision ? [{ entry, rule, progress }] : [];
  });
  let isFirst = heads.length === entries.length;
  for (const group of groupsOf(heads)) isFirst = (await applyOrSplit(context, group, clusterMs)) && isFirst;
  return isFirst;
}

function* groupsOf(heads: readonly Head[]): Generator<readonly Head[]> {
  let group: Head[] = [];
  let total = 0;
  for (const head of heads) {
    const bytes = (head.rule && parseRule(head.rule.value)?.bytes) ?? 0;
    if (group.length > 0 && total + bytes > batchBytesMax) {
      yield group;
      [group, total] = [[], 0];
    }
    group.push(head);
    total += bytes;
  }
  if (group.length > 0) yield group;
}

/** Applies the repeats together, and after a rejection one by one, so that a faulty repeat does not fail the others. */
async function applyOrSplit(context: BatchContext, heads: readonly Head[], clusterMs: number): Promise<boolean> {
  try {
    return await apply(context, await complete(context, heads), clusterMs);
  } catch (cause) {
    if (!isRejected(cause) || isFullDisk(cause)) throw cause;
    for (const head of heads) {
      if (heads.length === 1) fail(context, head.entry, cause);
      else if (!(await applyOrSplit(context, [head], clusterMs))) return false;
    }
    return true;
  }
}

/** Adds the value, and the state of the last item. Leaves out a repeat that was replaced or removed meanwhile. */
async function complete({ runtime, layout, keys, task }: BatchContext, heads: readonly Head[]): Promise<DueRepeat[]> {
  const then = heads.flatMap(({ entry: { id }, rule, progress }): Operation[] => {
    const itemId = itemIdOf(id, (progress && parseRepeatProgress(progress.value)?.added) ?? 0);
    return [
      { txn: { if: [writtenAt(keys.rules + id, rule?.modRevision ?? 0)] } },
      { get: { key: keys.values + id } },
      ...[layout.items, layout.dead, layout.plans].map((folder) => ({ txn: { if: [exists(folder + itemId)] } })),
    ];
  });
  const { results } = await runtime.txn({ then }, { signal: task.signal });
  return heads.flatMap((head, at) => {
    const [unchanged, value, ...states] = results?.slice(5 * at, 5 * at + 5) ?? [];
    if (!hasSucceeded(unchanged)) return [];
    const [hasItem = false, isDead = false, isPending = false] = states.map(hasSucceeded);
    return { ...head, value: itemIn(value), isBlocked: isPending || (hasItem && !isDead), isDead };
  });
}

async function apply(context: BatchContext, repeats: readonly DueRepeat[], clusterMs: number): Promise<boolean> {
  const { runtime, layout, clock, task, startedAt } = context;
  const times = { now: Math.floor(clock.now()), clusterMs, startedAt };
  const steps: (RepeatStep & { readonly id: string })[] = [];
  for (const repeat of repeats) {
    try {
      steps.push({ id: repeat.entry.id, ...nextRepeatStep(layout, repeat, times) });
    } catch (cause) {
      fail(context, repeat.entry, cause);
    }
  }
  if (steps.length === 0) return true;
  const then = steps.map(({ transaction }) => ({ txn: transaction }));
  const { results } = await runtime.txn({ then }, { signal: task.signal });
  for (const [at, { id, blocker }] of steps.entries()) {
    // A blocker is also reported if the results were lost, since a doubled report is better than none.
    if (blocker === undefined || (results !== null && !hasSucceeded(results[at]))) continue;
    const what = `the item ${formatValue(blocker)} has blocked later ticks for ${blockedMinutes} minutes`;
    const remedy = `the queue's cancel(${JSON.stringify(blocker)}) ends the block`;
    const advice = "give a frequent repeat few attempts, since a backoff blocks it too";
    const message = `${what}: it still waits or runs; ${remedy}; ${advice}`;
    task.report(withCallName(new BalsaError("TIMEOUT", message), "repeat", id));
  }
  return results?.every(hasSucceeded) ?? true;
}

function fail(context: BatchContext, entry: RepeatEntry, cause: unknown): void {
  context.setAside(entry);
  context.task.report(withCallName(cause, "repeat", entry.id));
}
