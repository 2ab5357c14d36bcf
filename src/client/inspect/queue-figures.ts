/**
 * @module
 * Derives a queue's figures from its keys, for `balsa queue`, the console and `/metrics`.
 */

import { textOf } from "../../base/bytes.ts";
import type { QueueLayout } from "../recipes/queue/layout.ts";
import {
  addRunningCounts,
  findOrphans,
  type Orphan,
  type QueueCounts,
  type StoredRecord,
} from "../recipes/queue/orphans.ts";
import { oldestDueTime, type ReadFirst } from "../recipes/queue/wait-time.ts";

interface QueueKeys {
  /** The number of waiting keys. */
  readonly waiting: number;
  /** The number of dead keys. */
  readonly dead: number;
  readonly running: readonly StoredRecord[];
  readonly plans: readonly StoredRecord[];
  readonly isAlive: (workerKey: string) => boolean;
  readonly readFirst: ReadFirst;
}

interface QueueFigures {
  readonly counts: QueueCounts;
  /** The earliest time from which a waiting item is due; Infinity if none waits. */
  readonly dueTime: number;
  /** The orphans that count as waiting or dead. */
  readonly orphans: readonly Orphan[];
}

/** Counts as the client's `counts()` does. */
export async function queueFigures(layout: QueueLayout, keys: QueueKeys): Promise<QueueFigures> {
  const { waiting, dead, running, plans, isAlive, readFirst } = keys;
  const found = findOrphans(layout, running, isAlive);
  const pending = new Set(plans.map(({ key }) => textOf(key).slice(layout.plans.length)));
  // The recovery of an orphan that has a pending value leaves only that value.
  const orphans = found.orphans.filter((orphan) => !pending.has(orphan.running.id));
  const held = running.filter(({ key }) => isAlive(layout.workerOf(textOf(key))));
  return {
    counts: addRunningCounts({ waiting: waiting + plans.length, dead }, { held: found.held, orphans }),
    dueTime: await oldestDueTime(layout, { orphans, plans, held }, readFirst),
    orphans,
  };
}
