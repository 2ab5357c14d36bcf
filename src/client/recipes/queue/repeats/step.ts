/**
 * @module
 * Decides what a worker does with a repeat whose index entry is due. It sends no request.
 *
 * One transaction adds a tick's item and advances the repeat's progress, if that is unchanged. So only one worker adds
 * the item.
 */

import type { Item } from "../../../api/item.ts";
import type { Operation, Transaction } from "../../../api/transaction.ts";
import { badRequest } from "../../../support/call-error.ts";
import { isTooFarAhead, tooFarAhead } from "../../schedule/cluster-time.ts";
import { type Expression, floorOf } from "../../schedule/record.ts";
import { storedTickAfter, Ticks } from "../../schedule/ticks.ts";
import { type QueueLayout, uniqueName, writtenAt } from "../layout.ts";
import * as transitions from "../transitions.ts";
import { itemIdOf, never, parseRepeatProgress, parseRule, RepeatKeys, type RepeatProgress } from "./records.ts";

export interface RepeatEntry {
  readonly id: string;
  readonly time: number;
  readonly modRevision: number;
}

/** A repeat as a worker has read it. */
export interface DueRepeat {
  readonly entry: RepeatEntry;
  readonly rule: Item | undefined;
  readonly progress: Item | undefined;
  readonly value: Item | undefined;
  /** Whether the last item that it added waits or runs. */
  readonly isBlocked: boolean;
  /** Whether that item is dead. */
  readonly isDead: boolean;
}

export interface StepTimes {
  readonly now: number;
  readonly clusterMs: number;
  /** When the worker started. */
  readonly startedAt: number;
}

export interface RepeatStep {
  /** The step's writes. They apply only while the repeat is as it was read, so a tick adds one item at most. */
  readonly transaction: Transaction;
  /** The item to report for blocking its repeat, if the transaction applies. */
  readonly blocker?: string | undefined;
}

export const blockedMinutes = 15;
/** How late a running worker may handle a tick, whatever `catchUp` is. A busy one finds a first repeat after 10 s. */
const onTimeMs = 15_000;

/** The next step of a due repeat. Throws `BAD_REQUEST` if the repeat cannot be evaluated. */
export function nextRepeatStep(
  layout: QueueLayout,
  repeat: DueRepeat,
  { now, clusterMs, startedAt }: StepTimes,
): RepeatStep {
  const keys = new RepeatKeys(layout.prefix);
  const { id, time, modRevision } = repeat.entry;
  const compares = [
    writtenAt(keys.entry(time, id), modRevision),
    writtenAt(keys.rules + id, repeat.rule?.modRevision ?? 0),
    writtenAt(keys.progress + id, repeat.progress?.modRevision ?? 0),
  ];
  if (repeat.rule === undefined)
    return { transaction: { if: compares, then: [{ delete: { key: keys.entry(time, id) } }] } };
  const rule = parseRule(repeat.rule.value);
  if (rule === undefined || repeat.value === undefined)
    throw badRequest("its keys were changed from outside; call repeat or unrepeat");
  const ticks = ticksOf(rule);
  const stored = repeat.progress && parseRepeatProgress(repeat.progress.value);
  const since = isTooFarAhead(now, clusterMs) ? clusterMs : Math.max(now, clusterMs);
  let progress: Omit<RepeatProgress, "due"> = stored ?? { since };
  const tick = ticks.newest(floorOf(progress), now);
  if (tick !== undefined && isTooFarAhead(tick, clusterMs)) throw badRequest(tooFarAhead);

  const { added, reportAt } = progress;
  const isOverdue = repeat.isBlocked && reportAt !== undefined && reportAt <= now;
  if (!repeat.isBlocked || isOverdue) progress = { ...progress, reportAt: isOverdue ? never : undefined };
  const then: Operation[] = [];
  if (tick !== undefined) {
    const ageMsMax = Math.max(rule.catchUpMs ?? Number.POSITIVE_INFINITY, tick >= startedAt ? onTimeMs : 0);
    progress = { ...progress, last: tick };
    if (repeat.isBlocked) progress = { ...progress, reportAt: progress.reportAt ?? now + blockedMinutes * 60_000 };
    else if (now - tick <= ageMsMax) {
      const itemId = itemIdOf(id, tick);
      const plan = { name: uniqueName(now), priority: rule.priority, own: rule.own };
      then.push({ txn: transitions.addTick(layout, itemId, repeat.value.value, plan) });
      progress = { ...progress, added: tick, afterDead: repeat.isDead ? tick : undefined };
    }
  }
  then.push(...saveProgress(keys, id, ticks, progress, [time, stored?.due]));
  return { transaction: { if: compares, then }, blocker: isOverdue ? itemIdOf(id, added ?? 0) : undefined };
}

/** Stores the progress, and replaces the index entries at `formerTimes` with the one that it needs. */
export function saveProgress(
  keys: RepeatKeys,
  id: string,
  ticks: Ticks,
  progress: Omit<RepeatProgress, "due">,
  formerTimes: readonly (number | undefined)[],
): Operation[] {
  const due = Math.min(ticks.after(floorOf(progress)), progress.reportAt ?? never);
  const stale = [...new Set(formerTimes)].filter((time) => time !== undefined).filter((time) => time !== due);
  return [
    ...stale.map((time) => ({ delete: { key: keys.entry(time, id) } })),
    { put: { key: keys.entry(due, id), value: "" } },
    { put: { key: keys.progress + id, value: JSON.stringify({ ...progress, due } satisfies RepeatProgress) } },
  ];
}

/** The first tick after a time. Undefined if there is none, or if the expression cannot be evaluated. */
export function nextTickOf(expression: Expression, afterMs: number): Date | undefined {
  const tick = storedTickAfter(expression, afterMs);
  return Number.isFinite(tick) ? new Date(tick) : undefined;
}

/** The ticks of a stored expression, even if the last one has passed. */
function ticksOf({ cron, timezone }: Expression): Ticks {
  return new Ticks(cron, timezone, 0);
}
