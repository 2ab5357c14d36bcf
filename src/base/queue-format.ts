/**
 * @module
 * The names of a queue's keys, and the functions that build and parse a position: the name of a key below
 * `waitingFolder`. docs/reference/formats.md describes the keys.
 *
 * The state machine uses this module, so it imports nothing, and reads no clock. Replicas must agree: a change of a name,
 * or of what a parser returns even for a malformed name, needs a new cluster version.
 *
 * | position | form |
 * |---|---|
 * | due | `[<lane>-]<time>-<sequence>-<unique>[-postponed][-suspect]` |
 * | delayed | the same without a lane, and then `-delayed` |
 * | behind a front | `<behindPrefix><line>.<since>.<number>-delayed` |
 * | waiting for a place | the same, with `@<group>` as its line |
 * | parked while its group is held | a delayed one, with `-<cluster time>-rate` before `-delayed` |
 */

/** The start of every queue's keys. The names below follow `<queuesPrefix><queue>/`. */
export const queuesPrefix = "balsa/queue/";

/** The values, by id. */
export const itemFolder = "item/";
/** The keys that idle workers watch. */
export const indexFolder = "index/";
/** The waiting items, by position, which is the order in which they are taken. */
export const waitingFolder = "index/waiting/";
/** The workers' leased keys. */
export const workerFolder = "index/worker/";
/** Exists while the queue is paused. */
export const pausedKey = "index/paused";
/**
 * Written with a new pending value, so that idle workers notice it. An idle worker does not watch `running/`, so an
 * import or a restore that loads such keys also writes this key at its end.
 */
export const changedKey = "index/changed";
/** The attempts that were cancelled and may still run. `stoppingKeyOf` names them. */
export const stoppingFolder = "index/stopping/";
/** The items' positions, by id. A position that equals its id is not stored. */
export const pointerFolder = "at/";
/** The positions that delayed items with a priority get when they are due, by their current position. */
export const timerFolder = "timer/";
/** Names each line's front, by line. */
export const lineFolder = "line/";
/** The keys that are created when an item becomes a front, by id. */
export const leadFolder = "lead/";
/** The group and batch of an item, by id. It lasts as long as the item's value. */
export const ticketFolder = "ticket/";
/** The counters of the groups that are not idle, or whose rate's window is open, by group. */
export const groupFolder = "group/";
/** Exists while a group is paused, by group. */
export const pauseFolder = "pause/";
/** A put with `track` changes a group's limits, by group. The node stores no such key. */
export const limitsFolder = "limits/";
/** The keys of batches, below `<batch>/`. */
export const batchFolder = "batch/";
/** The values that batches add to this queue when they finish, by `<the batch's queue>/<batch>`. */
export const finallyFolder = "finally/";
/** The running items, by `<worker>/<slot>`. They outlive their worker. */
export const runningFolder = "running/";
/** The leased keys that `Job.held` compares, by `<worker>/<slot>`. */
export const heldFolder = "held/";
/** The markers that `cancel` leaves for an attempt, by `<worker>/<slot>`. */
export const cancelledFolder = "cancelled/";
/** The dead items' errors, by id. */
export const deadFolder = "dead/";
/** The done items' results, by id. They expire. */
export const doneFolder = "done/";
/** The done items' values, by id. They expire with their results. */
export const keptFolder = "kept/";
/** The position and options of each pending value, by id. */
export const planFolder = "plan/";
/** The pending values, by id. */
export const nextFolder = "next/";
/** The current window of the queue's rate. */
export const rateKey = "rate";
/** Written by each take under a limit in a cluster below version 10. */
export const gateKey = "gate";

// The keys of repeats. src/client/recipes/queue/repeats/records.ts describes them.
export const repeatValueFolder = "repeat/data/";
export const repeatProgressFolder = "repeat/last/";
export const repeatRuleFolder = "repeat/rule/";
export const repeatEntryFolder = "repeat/time/";
export const repeatSignalKey = "index/repeats";

export const priorityMax = 100;
/** The highest limit on a group's running items. */
export const groupConcurrencyMax = 100;
/** The first cluster version in which a group may have a rate. */
export const groupRateClusterVersion = 18;
/** The first cluster version with timed pauses, pauses of groups, and limits that change without an add. */
export const groupControlClusterVersion = 19;
/** The first cluster version in which a take copies the batch of an item's ticket into its running record. */
export const runningBatchClusterVersion = 18;
/** The first cluster version in which a cancelled attempt counts until it has stopped. */
export const stoppingClusterVersion = 19;
/** The longest time for which it counts. */
export const stoppingMsMax = 10_000;
/** Starts the positions with a negative priority. They sort behind any number of delayed items. */
export const loweredPrefix = "~";
/** Starts the position of an item behind the front of its line. As a time, it is never due. */
export const behindPrefix = "999999999999999-";
/** The lowest name that sorts after all positions behind fronts. "." follows "-". */
export const endOfBehind = "999999999999999.";

/** The digits of a time in a key's name. */
export const timeDigits = 15;
const numberDigits = 16;
export const delayedSuffix = "-delayed";
const parkedSuffix = "-rate-delayed";
const suspectMark = "-suspect";
/** The item has had its uncounted attempt on a full disk. `job.postpone` sets no mark. */
const freeAttemptMark = "-postponed";

/** The lowest key that sorts after all keys below `folder`, which ends with a slash. "0" follows "/". */
export function endOfFolder(folder: string): string {
  return `${folder.slice(0, -1)}0`;
}

function digitsOf(number: number | string, length: number): string {
  return String(number).padStart(length, "0");
}

/** The start of the positions without a lane that have this time. */
export function startOfTime(time: number): string {
  return digitsOf(Math.max(0, Math.floor(time)), timeDigits);
}

/** A position without a lane or marks. `sequence` is below 36 ** 8, and `unique` has 24 characters. */
export function plainPosition(time: number, sequence: number, unique: string): string {
  return `${startOfTime(time)}-${digitsOf(sequence.toString(36), 8)}-${unique}`;
}

/** The plain position that the state machine gives a new front. It follows those of clients in the same millisecond. */
export function frontPosition(time: number, revision: number, count: number): string {
  return `${digitsOf(time, timeDigits)}-zzzzzzzz-${digitsOf(revision, numberDigits)}${digitsOf(count, 8)}`;
}

/** The position of an item without a pointer: its id, if that is a plain position. Otherwise undefined. */
export function positionOfId(id: string): string | undefined {
  return /^\d{15}-\w{8}-\w{24}$/.exec(id)?.[0];
}

/** The part of a plain position before `unique`. Undefined if `position` has no such part. */
export function parseTimeAndSequence(position: string): string | undefined {
  return /\d{15}-\w{8}-/.exec(position)?.[0];
}

export function markedPosition(plain: string, hadFree = false, suspect = false): string {
  return plain + (hadFree ? freeAttemptMark : "") + (suspect ? suspectMark : "");
}

/** Adds the lane, which sorts higher priorities first: "+" precedes the digits of a time, and "~" follows them. */
export function duePosition(marked: string, priority: number): string {
  if (priority === 0) return marked;
  return `${priority > 0 ? "+" : loweredPrefix}${digitsOf(priorityMax - priority, 3)}-${marked}`;
}

/** It has no lane, so that it starts with the item's time. */
export function delayedPosition(marked: string): string {
  return marked + delayedSuffix;
}

/** The time at the start of `marked` is an estimate. `windowEnd` is in cluster time. */
export function parkedPosition(marked: string, windowEnd: number): string {
  return `${marked}-${startOfTime(windowEnd)}${parkedSuffix}`;
}

/** Whether this position, or its key, waits while its group is held, as by a full window or a pause. */
export function isParked(position: string): boolean {
  return position.endsWith(parkedSuffix);
}

/** The cluster time for which a parked position waits. It checks nothing. */
export function parseWindowEnd(parked: string): number {
  return Number(parked.slice(-parkedSuffix.length - timeDigits, -parkedSuffix.length));
}

/** The position that an item in a lane had if it was delayed. Undefined for a position without a lane. */
export function formerDelayedPosition(due: string): string | undefined {
  const marked = /^[+~]\d{3}-(.+)/.exec(due)?.[1];
  return marked && delayedPosition(marked);
}

/**
 * The lowest name that sorts after all positions of this one's priority. "." follows "-", and ":" follows the digits.
 *
 * @example
 * startOfNextPriority("+095-001767225600000-…"); // "+095."
 * startOfNextPriority("001767225600000-…"); // ":"
 */
export function startOfNextPriority(position: string): string {
  const lane = /^[+~]\d{3}(?=-)/.exec(position)?.[0];
  if (lane !== undefined) return `${lane}.`;
  // A name that no queue wrote has no priority, so only that name is skipped.
  return /^\d/.test(position) ? ":" : `${position}\0`;
}

/** The time at the start of a position, as a take reads it. NaN if no number is there, as in a lane. */
export function parseLeadingTime(position: string): number {
  return Number(position.slice(0, timeDigits));
}

/** The time by which a position is ordered within its lane; 0 if it has none. */
export function parsePositionTime(position: string): number {
  return parseLeadingTime(position.replace(/^[+~]\d{3}-/, "")) || 0;
}

export function isDelayed(position: string): boolean {
  return position.endsWith(delayedSuffix);
}

export function isSuspect(position: string | undefined): boolean {
  return position?.includes(suspectMark) === true;
}

export function hadFreeAttempt(position: string | undefined): boolean {
  return position?.includes(freeAttemptMark) === true;
}

/** The start of the positions behind the front of this line. */
export function startOfLine(line: string): string {
  return `${behindPrefix}${line}.`;
}

/** `since` is the revision at which the line began, and `number` the item's number in it. */
export function positionBehind(line: string, since: number, number: number | string): string {
  return delayedPosition(`${startOfLine(line)}${since}.${digitsOf(number, numberDigits)}`);
}

/** The line of a position behind a front. */
export function lineBehind(position: string): string | undefined {
  return position.slice(behindPrefix.length).split(".")[0];
}

/** The item's number in a position behind a front, or in its key. It reads only the end, and checks nothing. */
export function numberBehind(position: string): number {
  return Number(position.slice(0, -delayedSuffix.length).slice(-numberDigits));
}

/** The parts of a key's name. A line's own key has only `line`. */
export interface LineKey {
  readonly line: string;
  readonly since: string | undefined;
  readonly number: string | undefined;
}

/** Parses the name of a line's own key, or of the waiting key of an item behind its front. Otherwise undefined. */
export function parseLineKey(name: string): LineKey | undefined {
  const start = [lineFolder, waitingFolder + behindPrefix].find((prefix) => name.startsWith(prefix));
  if (start === undefined) return undefined;
  const [, line, since, number] = /^([\w-]+)(?:\.(\d+)\.(\d+)-delayed)?$/.exec(name.slice(start.length)) ?? [];
  return line === undefined ? undefined : { line, since, number };
}

/** The name under which a group's items wait for a place, as if behind the front of a line. No line has such a name. */
export function lineOfGroup(group: string): string {
  return `@${group}`;
}

/** The value of a key below `stoppingFolder`. Lines, groups, batches and queues have the names that they have in keys. */
export interface StoppingRecord {
  /** The item that was cancelled. */
  readonly id: string;
  /** The cluster time from which it holds nothing back. The key is deleted a little later. */
  readonly end: number;
  readonly line?: string | undefined;
  readonly group?: string | undefined;
  /** The batch whose last step waits in this queue. */
  readonly finallyOf?: string | undefined;
  /** The queue that has a copy of this key, because it gets the last step of the item's batch. */
  readonly copyIn?: string | undefined;
  /** In that copy, the attempt's queue. */
  readonly copyOf?: string | undefined;
}

/** The key of a cancelled attempt. `slot` is `<worker>/<slot>`, which may have several of them after a timeout. */
export function stoppingKeyOf(slot: string, fence: number): string {
  return `${stoppingFolder}${slot}.${fence}`;
}

/** The key of a batch's record. */
export function countsKeyOf(batch: string): string {
  return `${batchFolder}${batch}/counts`;
}

/** The key that says how many of a batch's items are added, until all are. */
export function addedKeyOf(batch: string): string {
  return `${batchFolder}${batch}/added`;
}

/** The key of a batch's last step, in the queue that gets it. `queue` is the batch's own, as it appears in keys. */
export function finallyKeyOf(queue: string, batch: string): string {
  return `${finallyFolder}${queue}/${batch}`;
}
