/**
 * @module
 * The names of the keys that recipes and adapters write (docs/reference/formats.md). The name decides whether a nearly
 * full disk accepts a key, and what a restore does with it, so every new key has to be classified here.
 * queue-format.ts has the names of a queue's keys.
 */

import { parseSmallJson } from "./group-record.ts";
import {
  batchFolder,
  cancelledFolder,
  changedKey,
  deadFolder,
  doneFolder,
  finallyFolder,
  gateKey,
  groupFolder,
  heldFolder,
  indexFolder,
  itemFolder,
  keptFolder,
  leadFolder,
  limitsFolder,
  lineFolder,
  nextFolder,
  pausedKey,
  pauseFolder,
  planFolder,
  pointerFolder,
  queuesPrefix,
  rateKey,
  repeatEntryFolder,
  repeatProgressFolder,
  repeatRuleFolder,
  repeatSignalKey,
  repeatValueFolder,
  runningFolder,
  ticketFolder,
  timerFolder,
} from "./queue-format.ts";

/** The keys of locks, queues and schedules. */
export const reservedPrefix = "balsa/";
/** Where node-cron and NestJS store each job's last tick by default. */
export const cronPrefix = "cron/";
/** Follows the key of a job's last tick, for the hash of the job. No encoded name ends with a bracket. */
export const cronJobSuffix = "[job]";
/** A queue's ids that were added with `uniqueFor`. They expire, and are ordinary keys to the node. */
export const uniqueFolder = "unique/";
/** The folders of a queue that only groups and batches use. */
export const groupAndBatchFolders: readonly string[] = [batchFolder, finallyFolder, groupFolder, ticketFolder];

/**
 * | kind | on a nearly full disk | a restore into a cluster that has the key |
 * |---|---|---|
 * | `data`: comes with an item's value or result | rejected | finds data |
 * | `record`: tracks items and workers | accepted | finds data, unless the key has a lease |
 * | `repeatRule` | rejected | leaves it |
 * | `repeatValue` | rejected | leaves it if the rule exists |
 * | `repeatProgress` | accepted | keeps the later last tick |
 * | `repeatEntry`: the index by time | accepted | leaves it |
 * | `repeatSignal`: wakes idle workers | accepted | writes it again at the end |
 * | `rateWindow` | accepted | empties it |
 */
export type QueueKeyKind =
  "data" | "record" | "repeatRule" | "repeatValue" | "repeatProgress" | "repeatEntry" | "repeatSignal" | "rateWindow";

/** By what follows `balsa/queue/<name>/`: a folder with its slash, or a whole name. */
const queueKeyKinds = new Map<string, QueueKeyKind>([
  [itemFolder, "data"],
  [nextFolder, "data"],
  [planFolder, "data"],
  [doneFolder, "data"],
  [keptFolder, "data"],
  [uniqueFolder, "data"],
  [batchFolder, "data"],
  [finallyFolder, "data"],
  [indexFolder, "record"],
  [runningFolder, "record"],
  [heldFolder, "record"],
  [pointerFolder, "record"],
  [timerFolder, "record"],
  [lineFolder, "record"],
  [leadFolder, "record"],
  [ticketFolder, "record"],
  [groupFolder, "record"],
  [pauseFolder, "record"],
  [limitsFolder, "record"],
  [deadFolder, "record"],
  [cancelledFolder, "record"],
  [gateKey, "record"],
  [repeatRuleFolder, "repeatRule"],
  [repeatValueFolder, "repeatValue"],
  [repeatProgressFolder, "repeatProgress"],
  [repeatEntryFolder, "repeatEntry"],
  [repeatSignalKey, "repeatSignal"],
  [rateKey, "rateWindow"],
]);

/** The index at which the key's name within its queue starts. 0 for a key outside every queue. */
function nameStartIn(key: string): number {
  const slash = key.startsWith(queuesPrefix) ? key.indexOf("/", queuesPrefix.length) : -1;
  return slash > queuesPrefix.length ? slash + 1 : 0;
}

/** The prefix of the key's queue, if the key is below this folder of it. */
function queueAbove(folder: string, key: string): string | undefined {
  const start = nameStartIn(key);
  return start > 0 && key.startsWith(folder, start) ? key.slice(0, start) : undefined;
}

/** The key with the same name in another folder of its queue. Undefined unless `key` is below `from`. */
function movedKey(key: string, from: string, to: string): string | undefined {
  const queue = queueAbove(from, key);
  return queue && queue + to + key.slice(queue.length + from.length);
}

/** Undefined for a key that no queue writes. */
export function queueKeyKindOf(key: string): QueueKeyKind | undefined {
  const start = nameStartIn(key);
  if (start === 0) return undefined;
  const name = key.slice(start);
  const folderEnd = name.indexOf("/") + 1;
  if (folderEnd === 0 || name === repeatSignalKey) return queueKeyKinds.get(name);
  // The folders of repeats have two parts.
  return (
    queueKeyKinds.get(name.slice(0, folderEnd)) ?? queueKeyKinds.get(name.slice(0, name.indexOf("/", folderEnd) + 1))
  );
}

/** `balsa/queue/<name>/`. Undefined for a key outside every queue. */
export function queuePrefixIn(key: string): string | undefined {
  const prefix = key.slice(0, nameStartIn(key));
  // A queue's name is encoded, so it has only printable ASCII characters.
  return /^[!-~]+$/.test(prefix) ? prefix : undefined;
}

/** Whether a queue writes this key only to coordinate, so that a nearly full disk accepts it. */
export function isQueueRecordKey(key: string): boolean {
  const kind = queueKeyKindOf(key);
  return kind !== undefined && kind !== "data" && kind !== "repeatRule" && kind !== "repeatValue";
}

/** Whether the key belongs to a repeat or a rate. A running app creates those by itself, so they do not count as data. */
export function isRepeatOrRateKey(key: string): boolean {
  const kind = queueKeyKindOf(key);
  return kind !== undefined && kind !== "data" && kind !== "record";
}

/** The key of the rule that a repeat's value belongs to. */
export function ruleKeyOf(valueKey: string): string {
  return movedKey(valueKey, repeatValueFolder, repeatRuleFolder) ?? valueKey;
}

/** The key that wakes idle workers for a repeat's rule, a running item or a pending value. Otherwise undefined. */
export function signalKeyOf(key: string): string | undefined {
  const repeating = queueAbove(repeatRuleFolder, key);
  if (repeating !== undefined) return repeating + repeatSignalKey;
  const unsettled = queueAbove(runningFolder, key) ?? queueAbove(planFolder, key);
  return unsettled && unsettled + changedKey;
}

/** The key that a queue has for each line that is not empty. */
export function isLineKey(key: string): boolean {
  return queueAbove(lineFolder, key) !== undefined;
}

/** The key with a group's counters. It has a lease while the group is idle, and its rate's window is open. */
export function isGroupKey(key: string): boolean {
  return queueAbove(groupFolder, key) !== undefined;
}

/** Whether this key is a ticket or a group's record, and its value has a rate. */
export function hasGroupRate(key: string, value: Uint8Array): boolean {
  if (!isGroupKey(key) && queueAbove(ticketFolder, key) === undefined) return false;
  return parseSmallJson(value)?.["ratePerMs"] !== undefined;
}

/** The key that exists while a queue, or one of its groups, is paused. */
export function isPauseKey(key: string): boolean {
  return queueAbove(pauseFolder, key) !== undefined || queueAbove(pausedKey, key) === key.slice(0, -pausedKey.length);
}

/** Whether this key is a group's pause, or a group's record with fields that cluster version 18 would drop. */
export function hasGroupControl(key: string, value: Uint8Array): boolean {
  if (queueAbove(pauseFolder, key) !== undefined) return true;
  const fields = isGroupKey(key) ? parseSmallJson(value) : undefined;
  return fields?.["noRate"] === true || fields?.["wasHeld"] === true;
}

/** The key of a batch's record. */
export function isBatchCountsKey(key: string): boolean {
  return queueAbove(batchFolder, key) !== undefined && key.endsWith("/counts");
}

export function isGroupOrBatchKey(key: string): boolean {
  return groupAndBatchFolders.some((folder) => queueAbove(folder, key) !== undefined);
}

/** The key in which a change of this item waits for the running attempt. Undefined unless `key` is an item's value. */
export function changeKeyOf(key: string): string | undefined {
  return movedKey(key, itemFolder, nextFolder);
}

export function isScheduleKey(key: string): boolean {
  return key.startsWith("balsa/schedule/");
}

/** The key in which `schedule` stores its last tick. */
export function isScheduleStateKey(key: string): boolean {
  return /^balsa\/schedule\/[^/]+\/state$/.test(key);
}

/** The key in which node-cron or NestJS stores a job's last tick. An app may use such a name for its own data. */
export function isCronTickKey(key: string): boolean {
  return /^cron\/[^/]*$/.test(key);
}

/** A schedule's last error, or the hash of a NestJS job. */
export function isScheduleNoteKey(key: string): boolean {
  return /^(?:balsa\/schedule\/[^/]+\/error|cron\/[^/]+\[job\])$/.test(key);
}

/** The key of a process that holds or waits for a lock, an election or a singleton, or that offers a service. */
export function isHolderKey(key: string): boolean {
  return /^balsa\/(?:lock|election|singleton|service)\//.test(key);
}

/** The key of a Socket.IO server, whose adapter takes any prefix. */
export function isSocketServerKey(key: string): boolean {
  return /servers\/[^/]+$/.test(key);
}
