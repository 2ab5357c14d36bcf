/**
 * @module
 * Scheduled backups: a node writes them to a directory and removes the oldest.
 *
 * The files in the directory determine when the next backup is due, so a restart neither skips nor adds one. A backup
 * is removed only after a newer one exists.
 */

import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import type { SharedCounters } from "../../actors/runtime/shared-counters.ts";
import { sleep } from "../../base/async/timer.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { type Logger } from "../../base/logger.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { makeDirectoryDurably, openModeWarning, syncParents } from "../../storage/disk/files.ts";
import type { BackupPlan, BalsaNode } from "../options/options.ts";
import { saveBackup, unfinishedPattern } from "./save-backup.ts";

export interface ScheduledBackupSource {
  readonly nodeId: string;
  /** Requests a backup from the cluster. */
  readonly request: () => Promise<AsyncIterable<Uint8Array>>;
  readonly log: Logger;
  /** Receives the newest backup's time, in Unix milliseconds, after each scan of the directory. */
  readonly onNewest: (timeMs: number) => void;
  /** Stops the schedule, even during a backup. */
  readonly signal: AbortSignal;
}

/** Replaced in tests. */
export interface WallClock {
  now(): number;
  /** Resolves early when the signal aborts. */
  pause(ms: number, signal: AbortSignal): Promise<void>;
}

const processClock: WallClock = {
  now: () => Date.now(),
  pause: (ms, signal) => sleep(ms, signal, { background: true }),
};

/** The delay after a failure. Much longer than an election. */
const retryMs = 60_000;
/** Bounds one sleep: the wall clock may be adjusted meanwhile, and timers overflow after 24 days. */
const pauseMsMax = 60 * 60 * 1000;
const extension = ".balsa";

/** Runs scheduled backups from when the node is ready until it stops. */
export function scheduleBackups(
  node: BalsaNode & { readonly counters: SharedCounters; makeClient(): BalsaClient },
  plan: BackupPlan,
  log: Logger,
): void {
  const { counters } = node;
  counters.set("backupsScheduled", 1);
  const onNewest = (timeMs: number): void => counters.set("backupAtMs", timeMs);
  const cancellation = new AbortController();
  const { signal } = cancellation;
  const cancel = (): void => cancellation.abort();
  node.closed.then(cancel, cancel);
  const client = node.makeClient();
  const request = (): Promise<AsyncIterable<Uint8Array>> => client.snapshot({ signal, tokens: plan.tokens === true });
  node
    .ready()
    .then(() => runBackupSchedule(plan, { nodeId: node.id, request, log, onNewest, signal }))
    // A node that stops before it is ready reports the cause itself.
    .catch(() => undefined)
    .finally(() => client.close());
}

/** Resolves once the signal has aborted; never rejects. */
export async function runBackupSchedule(
  plan: BackupPlan,
  source: ScheduledBackupSource,
  clock: WallClock = processClock,
): Promise<void> {
  const { signal, log } = source;
  // A directory that is missing or unusable is handled below.
  await warnIfOpen(plan, source, clock).catch(() => undefined);
  while (!signal.aborted) {
    let pauseMs = 0;
    try {
      pauseMs = await msUntilDue(plan, source, clock);
      if (pauseMs <= 0) await backUp(plan, source, clock);
    } catch (cause) {
      if (signal.aborted) return;
      log.error(`no backup could be made in ${plan.directory}: ${messageOf(cause)}`, { retryMs });
      pauseMs = retryMs;
    }
    if (pauseMs > 0) await clock.pause(Math.min(pauseMs, pauseMsMax), signal);
  }
}

/** Logs one warning for the directory, and one for the first of this node's backups that other users can access. */
async function warnIfOpen(
  { directory }: BackupPlan,
  { nodeId, log }: ScheduledBackupSource,
  clock: WallClock,
): Promise<void> {
  const backups = await backupsIn(directory, nodeId, clock);
  const directoryWarning = openModeWarning(`the backup directory ${directory}`, await stat(directory));
  if (directoryWarning !== null) log.warn(directoryWarning);
  for (const { name } of backups) {
    const path = join(directory, name);
    const warning = openModeWarning(`the backup ${path}`, await stat(path));
    if (warning !== null) return log.warn(warning);
  }
}

/** Milliseconds until the next backup is due. Zero or less means now. */
async function msUntilDue(
  { directory, everyMs }: BackupPlan,
  { nodeId, onNewest }: ScheduledBackupSource,
  clock: WallClock,
): Promise<number> {
  await makeDirectoryDurably(directory);
  const newest = (await backupsIn(directory, nodeId, clock)).at(-1);
  if (newest === undefined) return 0;
  onNewest(newest.timeMs);
  return newest.timeMs + everyMs - clock.now();
}

async function backUp({ directory, keep }: BackupPlan, source: ScheduledBackupSource, clock: WallClock): Promise<void> {
  const { nodeId, request, log } = source;
  await syncParents(directory);
  await removeUnfinished(directory, nodeId);
  const path = join(directory, nameOf(nodeId, clock.now()));
  const { revision, keys, bytes } = await saveBackup(path, request);
  log.info(`a backup of revision ${revision} was written to ${path}`, { keys, bytes });
  for (const { name } of (await backupsIn(directory, nodeId, clock)).slice(0, -keep)) await rm(join(directory, name));
}

/** For example `n1-20260102T030405Z.balsa`. The id lets nodes share a directory. */
function nameOf(nodeId: string, timeMs: number): string {
  const time = new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, "");
  return `${nodeId}-${time}${extension}`;
}

interface FoundBackup {
  readonly name: string;
  readonly timeMs: number;
}

/**
 * Lists this node's backups, oldest first. A future time means that the clock was turned back, so such a backup counts
 * as oldest.
 */
async function backupsIn(directory: string, nodeId: string, clock: WallClock): Promise<readonly FoundBackup[]> {
  const found: FoundBackup[] = [];
  for (const name of await readdir(directory)) {
    const time = /(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z\.balsa$/.exec(name);
    const [, year, month, day, hour, minute, second] = time ?? [];
    const timeMs = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
    if (!Number.isNaN(timeMs) && name === nameOf(nodeId, timeMs))
      found.push({ name, timeMs: timeMs > clock.now() ? 0 : timeMs });
  }
  return found.sort((one, other) => one.timeMs - other.timeMs);
}

/** Removes the partial files that an earlier process left. */
async function removeUnfinished(directory: string, nodeId: string): Promise<void> {
  for (const name of await readdir(directory)) {
    if (name.startsWith(`${nodeId}-`) && unfinishedPattern.test(name)) await rm(join(directory, name), { force: true });
  }
}
