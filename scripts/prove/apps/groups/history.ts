/**
 * @module
 * Replays the store's history beside the plan. It reads only the keys that every item has, and ignores the tickets and
 * counters by which the state machine keeps groups and batches.
 */

/// <reference lib="es2026.collection" />

import { behindPrefix, isDelayed, isParked, isSuspect, queuesPrefix } from "../../../../src/base/queue-format.ts";
import type { Change } from "../../../../src/client/index.ts";
import { type Fault, type Folder, faultAt, folderOf } from "../revisions.ts";
import { Holds } from "./holds.ts";
import { Limit } from "./limit.ts";
import {
  attemptName,
  batchIdOf,
  type Counts,
  cancelledPrefix,
  countsOf,
  describeCounts,
  fateOf,
  groupOf,
  hasRate,
  importsName,
  limitOf,
  type PauseMark,
  pauseKey,
  type Row,
  receiptPrefix,
  rowsName,
  stoppedPrefix,
  timeKey,
  type UpdateMark,
  updateKey,
} from "./plan.ts";
import { Times } from "./times.ts";
import { Windows } from "./windows.ts";

export const faultKinds = [
  "groups above their limit",
  "groups with a free place while an item waits for one",
  "items that were not added exactly once",
  "items that did not end as planned",
  "last steps that were not added exactly once",
  "last steps outside the commit that ends the last item",
  "last steps with wrong counts",
  "last steps that were not acknowledged exactly once",
  "groups above their rate",
  "postponed attempts that counted",
  "items that were added or started after cancelBatch",
  "items that started in a pause",
  "items that started in the place of a cancelled job",
] as const;

/** What must have happened to items of groups, or a run proves little. */
export const eventKinds = [
  "take that reaches a limit above 1",
  "wait for a place",
  "wait for a rate",
  "repeated attempt",
  "attempt after a crash",
  "death",
  "retry",
  "cancel",
  "remove",
  "removal by cancelBatch",
  "wait for a cancelled job",
  "wait for a pause",
  "take above the planned limit",
  "lowered limit",
] as const;

type FaultKind = (typeof faultKinds)[number];

/** What has happened to one batch. The sets have the indices of items. */
interface Batch {
  readonly total: number;
  readonly added: Set<number>;
  readonly ended: Set<number>;
  readonly counts: Record<"done" | "dead", number>;
  /** Whether the plan cancels it, and whether that call has resolved. */
  readonly mayBeCancelled: boolean;
  isCancelled: boolean;
  lastSteps: number;
  receipts: number;
}

/** The items of one group, by their waiting or running key. */
interface Group {
  readonly running: Set<string>;
  readonly due: Set<string>;
  readonly behind: Set<string>;
  readonly parked: Set<string>;
}

interface Attempt {
  readonly slot: string;
  readonly number: number;
  /** Whether its worker is gone. */
  isOrphan: boolean;
}

const rowsPrefix = `${queuesPrefix}${rowsName}/`;
const importsPrefix = `${queuesPrefix}${importsName}/`;

export class History {
  readonly faults: Fault<FaultKind>[] = [];
  /** How often each of `eventKinds` has happened, and each "postponement" and "job.batch" of a last step. */
  readonly events: Map<string, number> = new Map();
  readonly #batches: readonly Batch[];
  readonly #groups = new Map<number, Group>();
  readonly #rows = new Map<string, Row>();
  /** By waiting or running key, the id of its item. */
  readonly #ids = new Map<string, string>();
  /** By id, the running items. */
  readonly #attempts = new Map<string, Attempt>();
  readonly #limits = new Map<number, Limit>();
  readonly #times = new Times();
  readonly #windows = new Windows(this.#times);
  readonly #holds = new Holds(this.#times);
  readonly #pausedOnce = new Set<number | undefined>();
  readonly #takenIds = new Set<string>();
  /** By the id of a last step, its batch. */
  readonly #lastSteps = new Map<string, number>();
  #changes: readonly Change[] = [];

  constructor(batchSizes: readonly number[], cancelled: Iterable<number> = []) {
    const cancelledBatches = new Set(cancelled);
    this.#batches = batchSizes.map((total, batch) => ({
      total,
      added: new Set(),
      ended: new Set(),
      counts: { done: 0, dead: 0 },
      mayBeCancelled: cancelledBatches.has(batch),
      isCancelled: false,
      lastSteps: 0,
      receipts: 0,
    }));
  }

  /** The number of items that wait for a place, and of running items of groups. */
  get backlog(): { readonly behind: number; readonly running: number } {
    const sum = (state: keyof Group) => [...this.#groups.values()].reduce((all, group) => all + group[state].size, 0);
    return { behind: sum("behind"), running: sum("running") };
  }

  /** The counts that a finished batch must have. Those of a cancelled one follow from the history. */
  countsOf(batch: number): Counts {
    const { total, counts, mayBeCancelled } = this.#batchAt(batch);
    return mayBeCancelled ? { total, ...counts, removed: total - counts.done - counts.dead } : countsOf(batch, total);
  }

  /** The number of items that were never added. */
  missingIn(batch: number): number {
    const { total, added } = this.#batchAt(batch);
    return total - added.size;
  }

  /** Judges the changes of the next revision. */
  apply(changes: readonly Change[]): void {
    this.#changes = changes;
    this.#applyMarks(changes);
    const items = folderOf(changes, `${rowsPrefix}item/`);
    for (const [id, json] of items.puts) this.#add(id, JSON.parse(json) as Row);
    const finished = this.#applyEnds(items, folderOf(changes, `${rowsPrefix}dead/`));
    this.#applyPositions(folderOf(changes, rowsPrefix));
    const added = new Set(items.puts.keys().map((id) => groupOf(this.#rowOf(id))));
    for (const [number, group] of this.#groups) {
      if (added.has(number) && !isIdle(group)) this.#limitOf(number).onAdd();
      this.#checkPlaces(number, group);
    }
    this.#applyLastSteps(finished);
    this.#changes = [];
  }

  /** A restore ends all windows, and the workers' leases. */
  restore(): void {
    this.#checkWindows();
    for (const attempt of this.#attempts.values()) attempt.isOrphan = true;
  }

  /** Judges what is missing once all work has ended. */
  finish(): void {
    this.#checkWindows();
    for (const what of this.#holds.startsInPauses) this.#fail("items that started in a pause", what);
    for (const what of this.#holds.startsBesideCancelled)
      this.#fail("items that started in the place of a cancelled job", what);
    for (const [batch, { total, added, ended, isCancelled, lastSteps, receipts }] of this.#batches.entries()) {
      const id = batchIdOf(batch);
      if (added.size !== total && !isCancelled)
        this.#fail("items that were not added exactly once", `${added.size} in ${id}`);
      if (ended.size !== added.size) this.#fail("items that did not end as planned", `${ended.size} ended in ${id}`);
      if (lastSteps !== 1) this.#fail("last steps that were not added exactly once", `${lastSteps} of ${id}`);
      if (receipts !== 1) this.#fail("last steps that were not acknowledged exactly once", `${receipts} of ${id}`);
    }
  }

  #applyMarks(changes: readonly Change[]): void {
    for (const time of folderOf(changes, timeKey).puts.values()) this.#times.add(Number(time));
    for (const batch of folderOf(changes, cancelledPrefix).puts.keys()) this.#batchAt(Number(batch)).isCancelled = true;
    for (const json of folderOf(changes, pauseKey).puts.values()) {
      const mark = JSON.parse(json) as PauseMark;
      this.#pausedOnce.add(mark.group);
      this.#holds.mark(mark);
    }
    for (const json of folderOf(changes, updateKey).puts.values()) {
      const mark = JSON.parse(json) as UpdateMark;
      this.#limitOf(mark.group).mark(mark);
      if (this.#limitOf(mark.group).max < limitOf(mark.group)) this.#note("lowered limit");
    }
    for (const name of folderOf(changes, stoppedPrefix).puts.keys())
      if (this.#groups.get(this.#holds.stop(name) ?? -1)?.due.size) this.#note("wait for a cancelled job");
  }

  #checkWindows(): void {
    for (const excess of this.#windows.takeExcesses()) this.#fail("groups above their rate", excess);
  }

  #add(id: string, row: Row): void {
    const { added, isCancelled } = this.#batchAt(row.batch);
    if (isCancelled) this.#fail("items that were added or started after cancelBatch", JSON.stringify(row));
    if (added.has(row.index)) this.#fail("items that were not added exactly once", JSON.stringify(row));
    added.add(row.index);
    this.#rows.set(id, row);
  }

  /** Returns the batches whose last item has ended. */
  #applyEnds(items: Folder, dead: Folder): Set<number> {
    for (const id of dead.deletes) if (!items.deletes.includes(id)) this.#count(id, "retry");
    const finished = new Set<number>();
    for (const id of [...dead.puts.keys(), ...items.deletes]) {
      const row = this.#rowOf(id);
      const { total, ended, counts } = this.#batchAt(row.batch);
      if (ended.has(row.index)) continue;
      const end = dead.puts.has(id) ? "dead" : this.#isAcknowledged(id) ? "done" : "removed";
      if (end !== "removed") counts[end]++;
      const attempt = this.#attempts.get(id);
      if (end === "removed" && attempt?.isOrphan === false)
        this.#holds.cancel(attemptName(id, attempt.number), groupOf(row), row.batch);
      this.#checkEnd(id, end);
      if (ended.add(row.index).size === total) finished.add(row.batch);
    }
    return finished;
  }

  /** For an item whose value is deleted. */
  #isAcknowledged(id: string): boolean {
    const attempt = this.#attempts.get(id);
    return attempt?.isOrphan === false && !folderOf(this.#changes, `${rowsPrefix}cancelled/`).puts.has(attempt.slot);
  }

  #checkEnd(id: string, end: "done" | "dead" | "removed"): void {
    const row = this.#rowOf(id);
    const fate = fateOf(row);
    const planned = fate === "die" ? "dead" : fate === "remove" || fate === "cancel" ? "removed" : "done";
    // An item may lose its worker between the listing that shows it as running and its `cancel`.
    if (end === planned && this.#takenIds.has(id) !== (fate === "remove"))
      this.#count(id, end === "dead" ? "death" : fate);
    else if (end === "removed" && this.#batchAt(row.batch).mayBeCancelled) this.#count(id, "removal by cancelBatch");
    else this.#fail("items that did not end as planned", `${JSON.stringify(row)}, "${fate}", is ${end}`);
  }

  #applyPositions({ puts, deletes }: Folder): void {
    for (const [key, json] of puts) if (key.startsWith("index/waiting/")) this.#checkReturn(key, json);
    for (const attempt of this.#attempts.values()) attempt.isOrphan ||= deletes.includes(`held/${attempt.slot}`);
    for (const key of [...deletes, ...puts.keys()]) {
      const id = this.#ids.get(key);
      if (id === undefined) continue;
      this.#ids.delete(key);
      if (key.startsWith("running/")) this.#attempts.delete(id);
      for (const keys of Object.values({ ...this.#groupOf(id) })) keys.delete(key);
    }
    for (const [number, group] of this.#groups) if (isIdle(group)) this.#limitOf(number).onIdle();
    for (const [key, json] of puts) {
      if (key.startsWith("running/")) this.#take(key, json);
      else if (key.startsWith("index/waiting/")) this.#wait(key, json);
    }
  }

  /** Checks each group after each revision, because a later add or take might repair it. */
  #checkPlaces(number: number, { running, due, behind, parked }: Group): void {
    const { min, wasUpdated } = this.#limitOf(number);
    // After a hold or a raised limit, the next item gets a place only once the others have started.
    const mayLag = (hasRate(number) || wasUpdated || this.#pausedOnce.has(number)) && due.size + parked.size > 0;
    if (behind.size === 0 || mayLag || running.size + due.size >= min) return;
    const state = `${running.size} running and ${due.size} due in group ${number}`;
    this.#fail("groups with a free place while an item waits for one", state);
  }

  /** Only a crash fails an attempt of an item that is postponed. */
  #checkReturn(key: string, json: string): void {
    const { id, attempts } = JSON.parse(json) as { id: string; attempts: number };
    const attempt = this.#attempts.get(id);
    if (attempt?.isOrphan !== false || fateOf(this.#rowOf(id)) !== "postpone") return;
    if (attempts >= attempt.number) this.#fail("postponed attempts that counted", JSON.stringify(this.#rowOf(id)));
    if (isDelayed(key)) this.#count(id, "postponement");
  }

  #take(key: string, json: string): void {
    const { id, attempt, from } = JSON.parse(json) as { id: string; attempt: number; from: string };
    this.#ids.set(key, id);
    this.#attempts.set(id, { slot: key.slice("running/".length), number: attempt, isOrphan: false });
    this.#takenIds.add(id);
    const row = this.#rowOf(id);
    const [group, { isCancelled, ended }] = [groupOf(row), this.#batchAt(row.batch)];
    // A dead item stays, and may be retried.
    if (isCancelled && !ended.has(row.index))
      this.#fail("items that were added or started after cancelBatch", JSON.stringify(row));
    if (group !== undefined && hasRate(group)) this.#windows.addStart(group);
    const running = this.#groupOf(id)?.running.add(key).size ?? 0;
    const limit = group === undefined ? Infinity : this.#limitOf(group).max;
    if (running > limit) this.#fail("groups above their limit", `${running} running in group ${group}`);
    this.#holds.start(this.#describe(JSON.stringify(row)), group, Math.max(0, limit - running));
    if (running > 1 && running === limit) this.#count(id, "take that reaches a limit above 1");
    if (running > limitOf(group ?? 0)) this.#count(id, "take above the planned limit");
    if (attempt > 1) this.#count(id, isSuspect(from) ? "attempt after a crash" : "repeated attempt");
  }

  #wait(key: string, json: string): void {
    const { id } = JSON.parse(json) as { id: string };
    this.#ids.set(key, id);
    if (key.startsWith(`index/waiting/${behindPrefix}`)) {
      this.#groupOf(id)?.behind.add(key);
      this.#count(id, "wait for a place");
    } else if (isParked(key)) {
      this.#groupOf(id)?.parked.add(key);
      const group = groupOf(this.#rowOf(id)) ?? -1;
      if (this.#holds.isPaused(group)) this.#count(id, "wait for a pause");
      else if (!this.#pausedOnce.has(group)) this.#count(id, "wait for a rate");
    } else if (!isDelayed(key)) this.#groupOf(id)?.due.add(key);
  }

  #applyLastSteps(finished: Set<number>): void {
    const kind = "last steps outside the commit that ends the last item";
    for (const [id, json] of folderOf(this.#changes, `${importsPrefix}item/`).puts) {
      const batch = Number(json);
      this.#lastSteps.set(id, batch);
      this.#batchAt(batch).lastSteps++;
      if (!finished.delete(batch) && !this.#endsWithoutItem(batch)) this.#fail(kind, batchIdOf(batch));
    }
    for (const batch of finished) this.#fail(kind, batchIdOf(batch));
    for (const json of folderOf(this.#changes, `${importsPrefix}running/`).puts.values()) {
      const batch = this.#lastSteps.get((JSON.parse(json) as { id: string }).id) ?? -1;
      this.#holds.startLastStep(this.#describe(`the last step of ${batchIdOf(batch)}`), batch);
    }
    // A worker gets `job.batch` from these stored counts.
    for (const json of folderOf(this.#changes, `${importsPrefix}index/waiting/`).puts.values()) {
      const { id, own } = JSON.parse(json) as { id: string; own?: Counts };
      this.#checkCounts(this.#lastSteps.get(id) ?? -1, own);
    }
    for (const [batch, json] of folderOf(this.#changes, receiptPrefix).puts) {
      this.#batchAt(Number(batch)).receipts++;
      const seen = JSON.parse(json) as (Counts & { readonly id: string }) | null;
      if (seen === null) continue;
      this.#checkCounts(Number(batch), seen.id === batchIdOf(Number(batch)) ? seen : undefined);
      this.#note("job.batch");
    }
  }

  /** Whether the batch is empty, or may end by the count of the items that its cancellation has kept from being added. */
  #endsWithoutItem(batch: number): boolean {
    const { total, added, ended, mayBeCancelled } = this.#batchAt(batch);
    return total === 0 || (mayBeCancelled && added.size < total && ended.size === added.size);
  }

  #checkCounts(batch: number, counts: Counts | undefined): void {
    const found = counts === undefined ? "no counts" : describeCounts(counts);
    const wanted = describeCounts(this.countsOf(batch));
    if (found !== wanted) this.#fail("last steps with wrong counts", `${found} in ${batchIdOf(batch)}, for ${wanted}`);
  }

  #batchAt(batch: number): Batch {
    const found = this.#batches[batch];
    if (found === undefined) throw new Error(`the history has a batch ${batch}, which nothing has added`);
    return found;
  }

  #rowOf(id: string): Row {
    const row = this.#rows.get(id);
    if (row === undefined) throw new Error(`the history has an item ${id} without a value`);
    return row;
  }

  #groupOf(id: string): Group | undefined {
    const number = groupOf(this.#rowOf(id));
    if (number === undefined) return undefined;
    const empty = (): Group => ({ running: new Set(), due: new Set(), behind: new Set(), parked: new Set() });
    return this.#groups.getOrInsertComputed(number, empty);
  }

  #limitOf(group: number): Limit {
    return this.#limits.getOrInsertComputed(group, () => new Limit(group));
  }

  #count(id: string, event: string): void {
    if (this.#groupOf(id) !== undefined) this.#note(event);
  }

  #note(event: string): void {
    this.events.set(event, (this.events.get(event) ?? 0) + 1);
  }

  /** For a fault that only the end of the history can confirm. */
  #describe(what: string): string {
    return faultAt(this.#changes, "", what).detail;
  }

  #fail(kind: FaultKind, what: string): void {
    this.faults.push(faultAt(this.#changes, kind, what));
  }
}

function isIdle({ running, due, behind, parked }: Group): boolean {
  return running.size + due.size + behind.size + parked.size === 0;
}
