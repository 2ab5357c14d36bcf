/**
 * @module
 * The names of the keys that recipes and adapters write (docs/reference/formats.md). The name decides whether a nearly
 * full disk accepts a key, and what a restore does with it, so every new key has to be classified here.
 */

/** The keys of locks, queues and schedules. */
export const reservedPrefix = "balsa/";
/** Where node-cron and NestJS store each job's last tick by default. */
export const cronPrefix = "cron/";
/** Follows the key of a job's last tick, for the hash of the job. No encoded name ends with a bracket. */
export const cronJobSuffix = "[job]";
/** Starts the position of an item behind the front of its line. As a time, it is never due. */
export const behindPrefix = "999999999999999-";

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
  | "data"
  | "record"
  | "repeatRule"
  | "repeatValue"
  | "repeatProgress"
  | "repeatEntry"
  | "repeatSignal"
  | "rateWindow";

/** By what follows `balsa/queue/<name>/`: a folder with its slash, or a whole name. */
const queueKeyKinds = new Map<string, QueueKeyKind>([
  ["item/", "data"],
  ["next/", "data"],
  ["plan/", "data"],
  ["done/", "data"],
  ["kept/", "data"],
  ["index/", "record"],
  ["running/", "record"],
  ["held/", "record"],
  ["at/", "record"],
  ["timer/", "record"],
  ["line/", "record"],
  ["lead/", "record"],
  ["dead/", "record"],
  ["cancelled/", "record"],
  ["gate", "record"],
  ["repeat/rule/", "repeatRule"],
  ["repeat/data/", "repeatValue"],
  ["repeat/last/", "repeatProgress"],
  ["repeat/time/", "repeatEntry"],
  ["index/repeats", "repeatSignal"],
  ["rate", "rateWindow"],
]);

/** A queue's name is encoded, so it has only printable ASCII characters other than "/". */
const queuePrefix = /^balsa\/queue\/[!-.0-~]+\//;
const queueKey = /^balsa\/queue\/[^/]+\/(index\/repeats$|(?:repeat\/)?[^/]+\/?)/;
const repeatValue = /^(balsa\/queue\/[^/]+\/repeat\/)data\//;
const repeatRule = /^(balsa\/queue\/[^/]+\/)repeat\/rule\//;
const unsettledItem = /^(balsa\/queue\/[^/]+\/)(?:running|plan)\//;
const queueItem = /^(balsa\/queue\/[^/]+\/)item\//;

/** Undefined for a key that no queue writes. */
export function queueKeyKindOf(key: string): QueueKeyKind | undefined {
  return queueKeyKinds.get(queueKey.exec(key)?.[1] ?? "");
}

/** `balsa/queue/<name>/`. Undefined for a key outside every queue. */
export function queuePrefixIn(key: string): string | undefined {
  return queuePrefix.exec(key)?.[0];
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
  return valueKey.replace(repeatValue, "$1rule/");
}

/** The key that wakes idle workers for a repeat's rule, a running item or a pending value. Otherwise undefined. */
export function signalKeyOf(key: string): string | undefined {
  const repeating = repeatRule.exec(key)?.[1];
  if (repeating !== undefined) return `${repeating}index/repeats`;
  const unsettled = unsettledItem.exec(key)?.[1];
  return unsettled && `${unsettled}index/changed`;
}

/** The key that a queue has for each line that is not empty. */
export function isLineKey(key: string): boolean {
  return queueKey.exec(key)?.[1] === "line/";
}

/** The key in which a change of this item waits for the running attempt. Undefined unless `key` is an item's value. */
export function changeKeyOf(key: string): string | undefined {
  return queueItem.test(key) ? key.replace(queueItem, "$1next/") : undefined;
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
