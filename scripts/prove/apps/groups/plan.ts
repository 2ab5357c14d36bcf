/**
 * @module
 * The batches of the experiment `groups`. An item's index decides its group and how it ends, so each batch's counts are
 * known in advance, whatever is killed.
 */

export const rowsName = "rows";
/** The queue of the last steps. Their values are the numbers of their batches. */
export const importsName = "imports";
/** The number of batches that the adders may add. */
export const releasedKey = "ledger/released";
/** A last step stores its `job.batch` here, in the commit that acknowledges it. */
export const receiptPrefix = "ledger/receipt/";
export const groupCount = 50;
/** A batch of this size takes three transactions or more, so its adder can die between them. */
export const largeSize = 750;

const large = largeSize;
export const batchSizes: readonly number[] = [
  100,
  large,
  0,
  1,
  150,
  large,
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

/**
 * | fate | the item |
 * |---|---|
 * | `fail once` | fails its first attempt, and so leaves its place for its backoff |
 * | `die` | fails each attempt. It is then retried or removed, which must change no count |
 * | `remove` | is delayed until it is removed |
 * | `cancel` | runs until it is cancelled |
 */
const fates = ["return", "done", "delay", "fail once", "die", "remove", "cancel"] as const;
export type Fate = (typeof fates)[number];

export interface Row {
  readonly batch: number;
  readonly index: number;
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

/** The period shares no factor with that of the groups, so each fate occurs in many groups. */
export function fateOf({ batch, index }: Row): Fate {
  const at = (batch + index) % 47;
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
