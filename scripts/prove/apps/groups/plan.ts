/**
 * @module
 * The batches of the experiment `groups`. An item's index decides its group and how it ends, so each batch's counts are
 * known in advance, whatever is killed, unless the batch is cancelled.
 */

export const rowsName = "rows";
/** The queue of the last steps. Their values are the numbers of their batches. */
export const importsName = "imports";
/** The number of batches that the adders may add. */
export const releasedKey = "ledger/released";
/** A last step stores its `job.batch` here, in the commit that acknowledges it. */
export const receiptPrefix = "ledger/receipt/";
/** Gets a key for each batch whose `cancelBatch` has resolved. */
export const cancelledPrefix = "ledger/cancelled/";
/** Gets the machine's time, again and again. */
export const timeKey = "ledger/time";
/** Get a `PauseMark` and an `UpdateMark`. */
export const pauseKey = "ledger/pause";
export const updateKey = "ledger/update";
/** A job whose signal has fired puts its `attemptName` here, as the last thing that its `run` does. */
export const stoppedPrefix = "ledger/stopped/";
export const groupCount = 50;
/** The rate of each group that has one. */
export const rate = { max: 4, perMs: 1_000 } as const;
/** A batch of this size takes three transactions or more, so its adder can die between them. */
export const largeSize = 750;

const large = largeSize;
export const batchSizes: readonly number[] = [
  100,
  large,
  0,
  1,
  150,
  // Its adders must die before its end, so that it is cancelled with items missing.
  3 * large,
  30,
  100,
  200,
  large,
  100,
  2,
  150,
  large,
  30,
  100,
  200,
  large,
  100,
  150,
];

/** When a batch is cancelled: once it is added, after its adders have died halfway, or while they add the rest. */
export const cancellations: ReadonlyMap<number, "added" | "abandoned" | "adding"> = new Map([
  [4, "added"],
  [5, "abandoned"],
  [12, "added"],
  [17, "adding"],
]);

/**
 * | fate | the item |
 * |---|---|
 * | `fail once` | fails its first attempt, and so leaves its place for its backoff |
 * | `die` | fails each attempt. It is then retried or removed, which must change no count |
 * | `remove` | is delayed until it is removed |
 * | `cancel` | runs until it is cancelled, and a little longer |
 * | `postpone` | postpones half of its attempts, if its worker can |
 */
const fates = ["return", "done", "delay", "fail once", "die", "remove", "cancel", "postpone"] as const;
export type Fate = (typeof fates)[number];

export interface Row {
  readonly batch: number;
  readonly index: number;
}

/** Precedes or follows a pause, or precedes a resumption. */
export interface PauseMark {
  readonly kind: "pausing" | "paused" | "resuming";
  /** Absent for the queue. */
  readonly group?: number | undefined;
  /** The earliest end of a timed pause, by the clock of `timeKey`. */
  readonly until?: number | undefined;
}

/** Precedes `updateGroup`, or has its result. */
export interface UpdateMark {
  readonly kind: "updating" | "updated" | "unchanged";
  readonly group: number;
}

export interface Counts {
  readonly total: number;
  readonly done: number;
  readonly dead: number;
  readonly removed: number;
}

export function batchIdOf(batch: number): string {
  return `import/${batch}`;
}

/** Undefined for one item in 51, which is in no group. */
export function groupOf({ batch, index }: Row): number | undefined {
  const group = (7 * batch + index) % (groupCount + 1);
  return group < groupCount ? group : undefined;
}

export function limitOf(group: number): number {
  return 1 + (group % 4);
}

/** What `updateGroup` sets. It raises half of the limits, and lowers the others. */
export function changedLimitOf(group: number): number {
  return 5 - limitOf(group);
}

export function groupIdOf(group: number): string {
  return `tenant/${group}`;
}

export function attemptName(id: string, attempt: number): string {
  return `${id}/${attempt}`;
}

export function hasRate(group: number): boolean {
  return group % 5 === 0;
}

/** The period shares no factor with that of the groups, so each fate occurs in many groups. */
export function fateOf({ batch, index }: Row): Fate {
  const at = (batch + index) % 47;
  if (at % 8 === 7) return "postpone";
  return fates[at < fates.length ? at : at % 4] ?? "return";
}

export function rowsOf(batch: number, total: number): Row[] {
  return Array.from({ length: total }, (_, index) => ({ batch, index }));
}

export function countsOf(batch: number, total: number): Counts {
  const planned = rowsOf(batch, total).map(fateOf);
  const dead = planned.filter((fate) => fate === "die").length;
  const removed = planned.filter((fate) => fate === "remove" || fate === "cancel").length;
  return { total, done: total - dead - removed, dead, removed };
}

export function describeCounts({ total, done, dead, removed }: Counts): string {
  return `${done} done, ${dead} dead and ${removed} removed of ${total}`;
}
