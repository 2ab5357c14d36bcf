/**
 * @module
 * Reads the figures of all queues. Only the first reading counts their keys. A later one passes once over the history:
 * it adjusts the counts by the keys that were created and deleted, and skips each queue that has not changed.
 */

import { decodeUtf8, textOf } from "../../base/bytes.ts";
import { batchFolder, deadFolder, leadFolder, waitingFolder } from "../../base/queue-format.ts";
import { folderBelow } from "../../client/inspect/key-bytes.ts";
import { queueFigures } from "../../client/inspect/queue-figures.ts";
import type { Named } from "../../client/inspect/scan.ts";
import { QueueLayout } from "../../client/recipes/queue/layout.ts";
import type { QueueCounts } from "../../client/recipes/queue/orphans.ts";
import { itemIdOf, parseRepeatProgress, parseRule, RepeatKeys } from "../../client/recipes/queue/repeats/records.ts";
import { isHeldBack } from "../../client/recipes/queue/wait-time.ts";
import { floorOf } from "../../client/recipes/schedule/record.ts";
import { storedTickAfter } from "../../client/recipes/schedule/ticks.ts";
import { kindPrefixOf } from "../../client/tasks/options.ts";
import { keyName } from "../../kv/rows/keys.ts";
import { recountRowsOf } from "../../kv/state-view.ts";
import { isInRange } from "../../kv/transaction.ts";
import { countRunningFronts, type FailedFronts, FrontChanges, findFailedFronts } from "./blocked-lines.ts";
import { type HeldGroups, HoldChanges, isEndlessPause, readHeldGroups } from "./held-groups.ts";
import { findOpenBatches, type OpenBatches, oldestTimeOf, updateOpenBatches } from "./open-batches.ts";
import { type PacedReader, rangeBelow } from "./paced-reader.ts";

const countedFolders = { waiting: waitingFolder, dead: deadFolder, leads: leadFolder, batches: batchFolder };
const countedStates = ["waiting", "dead", "leads", "batches"] as const;
type KeyCounts = Record<(typeof countedStates)[number] | "heldBack", number>;

export interface QueueReading extends Named {
  readonly layout: QueueLayout;
  readonly keys: Readonly<KeyCounts>;
  readonly counts: QueueCounts;
  /** The earliest time from which a waiting item is due; Infinity if none waits. */
  readonly dueTime: number;
  /** The earliest tick for which a repeat lacks its item; Infinity if there is none. */
  readonly repeatTick: number;
  readonly openBatches: OpenBatches;
  /** When the oldest unfinished batch was created; Infinity if there is none. */
  readonly batchTime: number;
  readonly failedFronts: FailedFronts;
  /** The lines whose front has failed at least once. */
  readonly blockedLines: number;
  readonly workers: number;
  readonly isPaused: boolean;
  readonly heldGroups: HeldGroups;
  /** The pauses without an end, of the queue and of its groups. */
  readonly endlessPauses: number;
}

export interface QueueReadings {
  readonly revision: number;
  readonly byPrefix: ReadonlyMap<string, QueueReading>;
  /** The number of queues, including those beyond the limit. */
  readonly total: number;
}

interface QueueChanges {
  /** The new key counts. */
  readonly keys: KeyCounts;
  readonly fronts: FrontChanges;
  readonly holds: HoldChanges;
  /** The unfinished batches of the last reading, and the keys of batches that have changed since. */
  readonly openBatches: OpenBatches;
  readonly batchKeys: Set<string>;
}

interface Changes {
  /** Whether any queue has changed, even one without a reading. */
  hasAny: boolean;
  /** Each changed queue that has a reading. */
  readonly queues: Map<QueueReading, QueueChanges>;
}

const allQueues = rangeBelow(kindPrefixOf("queue"));

export async function readQueues(reader: PacedReader, limit: number, previous?: QueueReadings): Promise<QueueReadings> {
  const { revision } = reader.view;
  const changes = previous && (await changesSince(reader, previous));
  if (previous !== undefined && changes?.hasAny === false) return { ...previous, revision };
  const byPrefix = new Map<string, QueueReading>();
  let total = 0;
  for await (const named of reader.names("queue")) {
    if (++total > limit) continue;
    const cached = changes && previous?.byPrefix.get(named.prefix);
    const changed = cached && changes?.queues.get(cached);
    byPrefix.set(
      named.prefix,
      cached !== undefined && changed === undefined ? cached : await readQueue(reader, named, changed),
    );
  }
  return { revision, byPrefix, total };
}

async function readQueue(reader: PacedReader, named: Named, changes: QueueChanges | undefined): Promise<QueueReading> {
  const layout = new QueueLayout(named.prefix);
  const heldGroups = await readHeldGroups(reader, layout, changes?.holds);
  const keys = changes?.keys ?? {
    waiting: await reader.count(layout.waiting),
    dead: await reader.count(layout.dead),
    leads: await reader.count(layout.leads),
    batches: await reader.count(named.prefix + batchFolder),
    heldBack: (await reader.count(layout.behind)) + heldGroups.parked.size,
  };
  const workers = new Set((await reader.list(layout.workers)).map(({ key }) => textOf(key)));
  const isAlive = (key: string): boolean => workers.has(key);
  const running = await reader.list(layout.running);
  const { counts, dueTime } = await queueFigures(layout, {
    ...keys,
    running,
    plans: await reader.list(layout.plans),
    isAlive,
    readFirst: async ({ start, end }) => (keys.waiting === 0 ? undefined : reader.firstKey(start, end)),
  });
  const pause = await reader.record(layout.paused);
  const endlessPauses = heldGroups.endlessPauses + Number(isEndlessPause(pause));
  const holds = { isPaused: pause !== undefined, heldGroups, endlessPauses };
  const repeatTick = await readRepeatTick(reader, layout);
  const openBatches = await (changes === undefined
    ? findOpenBatches(reader, named.prefix)
    : updateOpenBatches(reader, changes.openBatches, changes.batchKeys));
  const times = { dueTime, repeatTick, batchTime: oldestTimeOf(openBatches) };
  const figures = { ...named, ...times, ...holds, layout, keys, counts, openBatches, workers: workers.size };
  if (keys.leads === 0) return { ...figures, failedFronts: new Set(), blockedLines: 0 };
  const failedFronts = await (changes?.fronts.apply(reader) ?? findFailedFronts(reader, layout));
  const blockedLines = failedFronts.size + (await countRunningFronts(reader, layout, running, isAlive));
  return { ...figures, failedFronts, blockedLines };
}

/** Undefined if the history no longer has the changes, or if counting again is cheaper. */
async function changesSince(reader: PacedReader, { revision, byPrefix }: QueueReadings): Promise<Changes | undefined> {
  const { view } = reader;
  if (byPrefix.size === 0 || revision < view.historyFrom || revision > view.revision) return undefined;
  const changes: Changes = { hasAny: false, queues: new Map() };
  const rowsMax = [...byPrefix.values()].reduce(
    (sum, { keys }) => sum + recountRowsOf(keys.waiting + keys.dead + keys.leads + keys.batches),
    0,
  );
  const query = { after: revision, through: view.revision, rowsMax, pause: () => reader.pause() };
  const isComplete = await view.visitChanges(query, (key, growth) => {
    if (!isInRange(key, allQueues)) return;
    changes.hasAny = true;
    const folder = folderBelow(allQueues.from, key);
    const queue = folder && byPrefix.get(decodeUtf8(folder) ?? "");
    if (queue === undefined) return;
    const changed = changes.queues.get(queue) ?? {
      keys: { ...queue.keys },
      fronts: new FrontChanges(queue.layout, queue.failedFronts),
      holds: new HoldChanges(queue.layout, queue.heldGroups),
      openBatches: queue.openBatches,
      batchKeys: new Set<string>(),
    };
    changes.queues.set(queue, changed);
    const name = keyName(key);
    const state = countedStates.find((each) => name.startsWith(countedFolders[each], queue.prefix.length));
    if (state !== undefined) changed.keys[state] += growth;
    if (state === "waiting" && isHeldBack(queue.layout, name)) {
      changed.keys.heldBack += growth;
      changed.holds.add(name, growth);
    }
    if (state === "batches") changed.batchKeys.add(name);
    changed.fronts.add(key, name, growth);
  });
  return isComplete ? changes : undefined;
}

/**
 * Finds the earliest tick for which a repeat of a queue still lacks its item.
 *
 * The tick may lie in the future, so it stays valid while the queue is unchanged. Infinity if there is none.
 */
async function readRepeatTick(reader: PacedReader, layout: QueueLayout): Promise<number> {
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
