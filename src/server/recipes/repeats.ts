/**
 * @module
 * Finds the earliest tick for which a repeat of a queue still lacks its item.
 */

import { textOf } from "../../base/bytes.ts";
import type { QueueLayout } from "../../client/recipes/queue/layout.ts";
import { itemIdOf, parseRepeatProgress, parseRule, RepeatKeys } from "../../client/recipes/queue/repeats/records.ts";
import { floorOf } from "../../client/recipes/schedule/record.ts";
import { storedTickAfter } from "../../client/recipes/schedule/ticks.ts";
import type { PacedReader } from "./paced-reader.ts";

/** The tick may lie in the future, so it stays valid while the queue is unchanged. Infinity if there is none. */
export async function readRepeatTick(reader: PacedReader, layout: QueueLayout): Promise<number> {
  const keys = new RepeatKeys(layout.prefix);
  const tickAfter = cachedTicks();
  let earliest = Number.POSITIVE_INFINITY;
  for await (const { key, value } of reader.records(keys.progress)) {
    const progress = parseRepeatProgress(value);
    if (progress === undefined) continue;
    const { since, added = 0, due, reportAt } = progress;
    // Workers set `reportAt` when they drop a tick. Without it, `due` is the next tick.
    const hasDropped = reportAt !== undefined;
    const droppedAfter = Math.max(since, added);
    if ((hasDropped ? droppedAfter : due) >= earliest) continue;
    const id = textOf(key).slice(keys.progress.length);
    const stored = await reader.get(keys.rules + id);
    const rule = stored && parseRule(stored);
    // The progress of a removed repeat outlives its rule.
    if (rule === undefined) continue;
    if (!hasDropped) earliest = due;
    else if (tickAfter(rule, droppedAfter) < earliest) {
      const isBlocked = await waitsOrRuns(reader, layout, itemIdOf(id, added));
      earliest = Math.min(earliest, tickAfter(rule, isBlocked ? droppedAfter : floorOf(progress)));
    }
  }
  return earliest;
}

/** Many repeats share an expression, and a tick in a named time zone is slow to compute. */
function cachedTicks(): typeof storedTickAfter {
  const ticks = new Map<string, number>();
  return (expression, ms) => {
    const key = `${ms} ${expression.timezone} ${expression.cron}`;
    const tick = ticks.get(key) ?? storedTickAfter(expression, ms);
    ticks.set(key, tick);
    return tick;
  };
}

/** The condition under which workers drop a tick. */
async function waitsOrRuns(reader: PacedReader, layout: QueueLayout, id: string): Promise<boolean> {
  const has = async (prefix: string): Promise<boolean> => (await reader.get(prefix + id)) !== undefined;
  return ((await has(layout.items)) && !(await has(layout.dead))) || has(layout.plans);
}
