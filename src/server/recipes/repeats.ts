/**
 * @module
 * Finds the earliest tick for which a repeat of a queue still lacks its item.
 */

import type { QueueLayout } from "../../client/recipes/queue/layout.ts";
import {
  itemIdOf,
  type Progress,
  progressOf,
  RepeatKeys,
  type Rule,
  ruleOf,
} from "../../client/recipes/queue/repeats/records.ts";
import { floorOf } from "../../client/recipes/schedule/record.ts";
import { storedTickAfter } from "../../client/recipes/schedule/ticks.ts";
import { textOf } from "../../client/support/bytes.ts";
import type { PacedReader } from "./paced-reader.ts";

/** The tick may lie in the future, so it stays valid while the queue is unchanged. Infinity if there is none. */
export async function readRepeatTick(reader: PacedReader, layout: QueueLayout): Promise<number> {
  const keys = new RepeatKeys(layout.prefix);
  let earliest = Number.POSITIVE_INFINITY;
  for await (const { key, value } of reader.records(keys.progress)) {
    const progress = progressOf(value);
    // Workers set `reportAt` when they drop a tick. Without it, `due` is the next tick.
    if (progress === undefined || (progress.reportAt === undefined && progress.due >= earliest)) continue;
    const id = textOf(key).slice(keys.progress.length);
    const stored = await reader.get(keys.rules + id);
    const rule = stored && ruleOf(stored);
    // The progress of a removed repeat outlives its rule.
    if (rule === undefined) continue;
    if (progress.reportAt === undefined) earliest = progress.due;
    else {
      const dropped = firstDroppedTick(rule, progress);
      if (dropped >= earliest) continue;
      const isBlocked = await waitsOrRuns(reader, layout, itemIdOf(id, progress.added ?? 0));
      earliest = Math.min(earliest, isBlocked ? dropped : storedTickAfter(rule, floorOf(progress)));
    }
  }
  return earliest;
}

function firstDroppedTick(rule: Rule, { since, added }: Progress): number {
  return storedTickAfter(rule, floorOf({ since, last: added }));
}

/** The condition under which workers drop a tick. */
async function waitsOrRuns(reader: PacedReader, layout: QueueLayout, id: string): Promise<boolean> {
  const has = async (prefix: string): Promise<boolean> => (await reader.get(prefix + id)) !== undefined;
  return ((await has(layout.items)) && !(await has(layout.dead))) || has(layout.plans);
}
