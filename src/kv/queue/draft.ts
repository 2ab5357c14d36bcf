/**
 * @module
 * Evaluates a take without modifying the state. Every bound here is part of a cluster version.
 *
 * The waiting keys sort in the order in which they are taken: raised priorities, the default one by time, and then
 * lowered ones. A delayed item waits among those of the default priority. If it has another, a key below `timer/` holds
 * the name that it gets when it is due.
 */

import {
  endOfBehind,
  endOfFolder,
  groupControlClusterVersion,
  groupRateClusterVersion,
  heldFolder,
  isDelayed,
  isParked,
  isSuspect,
  itemFolder,
  loweredPrefix,
  parseLeadingTime,
  parseWindowEnd,
  pausedKey,
  pointerFolder,
  runningBatchClusterVersion,
  runningFolder,
  stoppingClusterVersion,
  stoppingKeyOf,
  timerFolder,
  waitingFolder,
  workerFolder,
} from "../../base/queue-format.ts";
import { groupsClusterVersion, linesClusterVersion, queueOptionsClusterVersion } from "../limits.ts";
import type { Execution } from "../machine/execution.ts";
import type { DraftedChange } from "../machine/transaction-run.ts";
import type { Rejection } from "../result.ts";
import { bytesOfName, keyName } from "../rows/keys.ts";
import type { Steps } from "../rows/steps.ts";
import type { PositionedItem } from "./groups.ts";
import type { NameRange } from "./heads.ts";
import {
  type ItemRecord,
  lastErrorOf,
  ownFieldsOf,
  parseItemRecord,
  type QueueKeys,
  runningErrorClusterVersion,
} from "./keys.ts";
import { Lines } from "./lines.ts";
import { frontRange } from "./lost-items.ts";
import { QueueDrafts } from "./queue-drafts.ts";
import { RateWindow } from "./rate.ts";
import { endStopping, StoppingAttempts } from "./stopping.ts";
import { prefixOfQueue, type Take, type TakenItem, type TakeResult } from "./take.ts";
import { readTicket } from "./tickets.ts";
import { hasTickets, Tracker } from "./tracker.ts";
import type { WaitingKeys } from "./waiting.ts";

const waitingRanges: readonly NameRange[] = [
  [waitingFolder, waitingFolder + loweredPrefix],
  [waitingFolder + loweredPrefix, endOfFolder(waitingFolder)],
];
/** Since cluster version 15, a take does not read the items behind the fronts of lines. */
const rangesAroundLines: readonly NameRange[] = [frontRange, [waitingFolder + endOfBehind, endOfFolder(waitingFolder)]];
const timerRange: NameRange = [timerFolder, endOfFolder(timerFolder)];
const heldRange: NameRange = [heldFolder, endOfFolder(heldFolder)];

/**
 * The keys of a range that one command passes over, because they are not due, are suspects, wait for a cancelled
 * attempt, or are malformed. The keys with a negative priority are one range, and all others another.
 */
const skippedKeysMax = 1024;
/** The most keys that one command moves by their timers. */
const renamedKeysMax = 256;
/** The most due items that one command moves behind in their groups. */
const heldBackMax = 256;
/**
 * A parked item whose estimated time is this far past goes to its group, which parks it again or starts it. Otherwise,
 * after an outage or a restore, it would count as overdue, and use up the keys that a command may pass over.
 */
const estimateSlackMs = 1000;
/** Since cluster version 19, so that the items of an imported pause start within a second of its end. */
const shortSlackMs = 500;
const nameBytesMax = 256;
/** The command takes no further item once its result has this size. */
const resultBytesMax = 4 * 1024 * 1024;
/** The command leaves the remaining slots as they are once it has deleted values of this size. */
const deletedBytesMax = 16 * 1024 * 1024;

const noBytes = new Uint8Array(0);

export interface TakeDraft {
  readonly kind: "draft";
  readonly result: TakeResult;
  readonly changes: readonly DraftedChange[];
}

export function* draftTake(execution: Execution, take: Take): Steps<TakeDraft | Rejection> {
  const queues = new QueueDrafts(execution, take.now);
  const prefix = keyName(prefixOfQueue(take));
  const { keys } = queues.of(prefix);
  if (keys.get(workerFolder + keyName(take.worker))?.leaseId !== take.leaseId)
    return { kind: "leaseNotFound", leaseId: take.leaseId };
  const isTracked = execution.clusterVersion >= groupsClusterVersion && (yield* hasTickets(keys));
  const tracker = isTracked ? new Tracker(queues, prefix) : undefined;
  const result = yield* new TakeRun(queues, prefix, tracker, take, execution).run();
  return { kind: "draft", result, changes: queues.changes() };
}

interface DueItem extends PositionedItem {
  readonly fields: ItemRecord;
  readonly attempts: number;
}

class TakeRun {
  readonly #queues: QueueDrafts;
  readonly #keys: QueueKeys;
  readonly #waiting: WaitingKeys;
  readonly #take: Take;
  readonly #revision: number;
  readonly #copiesOwn: boolean;
  readonly #window: RateWindow | undefined;
  readonly #lines: Lines | undefined;
  readonly #tracker: Tracker | undefined;
  /** The keys that this command has made due, until they are moved to `#renamed`. */
  readonly #advanced: string[];
  readonly #worker: string;
  readonly #items: TakenItem[] = [];
  /** The empty slots, the next one last. */
  readonly #free: number[] = [];
  /** The names of the waiting keys that this command has renamed, sorted. The heads lack them. */
  readonly #renamed: string[] = [];
  #released = 0;
  #heldBack = 0;
  #resultBytes = 0;
  #deletedBytes = 0;
  #acceptsSuspect: boolean;
  #nextTime = Number.POSITIVE_INFINITY;
  /** The cluster time until the first of the parked items that this command has passed over is due. */
  #parkedMs = Number.POSITIVE_INFINITY;
  #stopping: StoppingAttempts | undefined;
  /** Finite once a cancelled attempt has held an item back. */
  #stoppingMs = Number.POSITIVE_INFINITY;

  constructor(queues: QueueDrafts, prefix: string, tracker: Tracker | undefined, take: Take, execution: Execution) {
    const queue = queues.of(prefix);
    const { keys } = queue;
    this.#queues = queues;
    this.#keys = keys;
    this.#waiting = queue.waiting;
    this.#tracker = tracker;
    this.#advanced = queue.waiting.advanced;
    this.#take = take;
    this.#revision = execution.revision;
    this.#copiesOwn = execution.clusterVersion >= queueOptionsClusterVersion;
    this.#window = take.rate && new RateWindow(keys, take.rate, execution);
    const hasLines = execution.clusterVersion >= linesClusterVersion;
    this.#lines = hasLines ? new Lines(queue) : undefined;
    this.#worker = keyName(take.worker);
    this.#acceptsSuspect = take.acceptsSuspect;
  }

  *run(): Steps<TakeResult> {
    for (const { slot, finished } of this.#take.slots) {
      if (this.#deletedBytes >= deletedBytesMax) return { end: "bound", nextTime: 0, items: this.#items };
      yield* this.#vacate(slot, finished);
    }
    this.#renamed.push(...this.#advanced.splice(0));
    this.#free.reverse();
    // The items so far are those of an earlier command, which has counted them.
    const repeated = this.#items.length;
    const end = yield* this.#fill();
    const window = this.#window;
    window?.count(this.#items.length - repeated);
    if (end === "limit" && window !== undefined && window.allowed <= 0)
      return { end: "rate", nextTime: 0, waitMs: window.remainingMs, items: this.#items };
    const hasNextTime = end === "empty" && Number.isFinite(this.#nextTime);
    const result = { end, nextTime: hasNextTime ? this.#nextTime : 0, items: this.#items };
    const parkedMs = end === "empty" ? Math.min(this.#parkedMs, this.#waiting.parkedMs) : Number.POSITIVE_INFINITY;
    const waitMs = Math.min(parkedMs, this.#stoppingMs);
    return (end === "empty" || end === "limit") && Number.isFinite(waitMs) ? { ...result, waitMs } : result;
  }

  /** Acknowledges the slot's item if that is the finished one, and returns any other to the worker again. */
  *#vacate(slot: number, finished: number): Steps<void> {
    const keys = this.#keys;
    const name = `${this.#worker}/${slot}`;
    const record = keys.get(runningFolder + name);
    const running = parseItemRecord(record);
    if (record !== undefined && running !== undefined) {
      if (record.modRevision !== finished) {
        if (typeof running["from"] === "string" && isSuspect(running["from"])) this.#acceptsSuspect = false;
        if (!this.#isResultFull) this.#addItem(slot, record.modRevision, record.value, running.id);
        return;
      }
      this.#deletedBytes += keys.get(itemFolder + running.id)?.value.length ?? 0;
      keys.delete(itemFolder + running.id);
      keys.delete(runningFolder + name);
      if (keys.delete(heldFolder + name)) this.#released++;
      if (this.#lines !== undefined) yield* this.#lines.leave(running.id);
      if (this.#tracker !== undefined) yield* this.#tracker.end(running.id, "done");
    } else if (finished !== 0 && keys.clusterVersion >= stoppingClusterVersion) {
      // The item may have been cancelled, and its `run` has returned before the worker noticed.
      const stopping = stoppingKeyOf(name, finished);
      endStopping(this.#queues, keys.prefix, stopping, keys.get(stopping));
    }
    this.#free.push(slot);
  }

  *#fill(): Steps<TakeResult["end"]> {
    if (this.#isResultFull) return "bound";
    if (!this.#take.fills || this.#free.length === 0) return "full";
    if (this.#keys.get(pausedKey) !== undefined) return "paused";
    this.#stopping = yield* StoppingAttempts.of(this.#keys);
    const allowed = Math.min(yield* this.#allowedItems(), this.#window?.allowed ?? Number.POSITIVE_INFINITY);
    if (allowed <= 0) return "limit";
    if (!(yield* this.#renameDueItems())) return "bound";
    const isLimited = allowed < this.#free.length;
    if (isLimited) this.#free.splice(0, this.#free.length - allowed);
    for (const range of this.#lines === undefined ? waitingRanges : rangesAroundLines) {
      yield* this.#fillFrom(range);
      if (this.#free.length === 0) return isLimited ? "limit" : "full";
      if (this.#isAtBound) return "bound";
    }
    // A raised limit has given places to items that this command has not seen.
    return this.#advanced.length > 0 ? "bound" : "empty";
  }

  get #isAtBound(): boolean {
    return this.#isResultFull || this.#heldBack >= heldBackMax;
  }

  get #isResultFull(): boolean {
    return this.#resultBytes >= resultBytesMax;
  }

  /** The keys below `held/` end with their worker's lease, so they count the items of live workers. */
  *#allowedItems(): Steps<number> {
    const { runningMax } = this.#take;
    if (runningMax === 0) return Number.POSITIVE_INFINITY;
    const head = this.#keys.headOf(heldRange);
    yield* this.#keys.load(head, runningMax + this.#released);
    const { count = 0, waitMs = 0 } = this.#stopping ?? {};
    const allowed = runningMax + this.#released - head.names.length - count;
    if (count > 0 && allowed < this.#free.length) this.#stoppingMs = waitMs;
    return allowed;
  }

  /** Moves the due items that have a priority to their position. False if more are due than one command moves. */
  *#renameDueItems(): Steps<boolean> {
    const keys = this.#keys;
    const head = keys.headOf(timerRange);
    yield* keys.load(head, renamedKeysMax + 1);
    for (const [at, timerName] of head.names.entries()) {
      const name = timerName.slice(timerFolder.length);
      if (!this.#isDue(name)) break;
      if (at === renamedKeysMax) return false;
      const target = keys.get(timerName)?.value ?? noBytes;
      const record = keys.get(waitingFolder + name);
      keys.delete(timerName);
      const id = parseItemRecord(record)?.id;
      if (record === undefined || id === undefined || target.length === 0 || target.length > nameBytesMax) continue;
      const renamed = waitingFolder + keyName(target);
      if (keys.get(renamed) !== undefined) continue;
      keys.delete(waitingFolder + name);
      keys.put(renamed, record.value);
      // Only an existing key is known to be within the limit on keys.
      if (keys.get(pointerFolder + id) !== undefined) keys.put(pointerFolder + id, target);
      this.#renamed.push(renamed);
    }
    this.#renamed.sort();
    return true;
  }

  *#fillFrom(range: NameRange): Steps<void> {
    const head = this.#keys.headOf(range);
    const renamed = this.#renamed.filter((name) => name >= range[0] && name < range[1]).reverse();
    for (let at = 0, skipped = 0; this.#free.length > 0 && !this.#isAtBound;) {
      if (at === head.names.length) yield* this.#keys.load(head, at + 1);
      const stored = skipped < skippedKeysMax ? head.names[at] : undefined;
      const moved = renamed.at(-1);
      const isStored = stored !== undefined && (moved === undefined || stored < moved);
      const name = isStored ? stored : renamed.pop();
      if (name === undefined) return;
      if (isStored) at++;
      const item = this.#dueItemAt(name);
      if (item === undefined || (this.#stopping && (yield* this.#waitsFor(this.#stopping, item)))) skipped++;
      else if (this.#tracker === undefined || (yield* this.#tracker.start(item, this.#stopping))) this.#start(item);
      else this.#heldBack++;
    }
  }

  /** Whether a cancelled attempt holds the item back. Notes the time of the wait. */
  *#waitsFor(stopping: StoppingAttempts, { id, fields }: DueItem): Steps<boolean> {
    const tracker = this.#tracker;
    const waits = stopping.precede(fields) || (tracker !== undefined && (yield* tracker.waitsFor(stopping, id)));
    if (waits) this.#stoppingMs = stopping.waitMs;
    return waits;
  }

  /** Undefined unless the key has an item that this worker may start now. */
  #dueItemAt(waitingName: string): DueItem | undefined {
    const position = waitingName.slice(waitingFolder.length);
    if (!this.#isDue(position) || (isSuspect(position) && !this.#acceptsSuspect)) return undefined;
    const stored = this.#keys.get(waitingName);
    const fields = parseItemRecord(stored);
    if (stored === undefined || fields === undefined) return undefined;
    const { id, attempts } = fields;
    if (typeof attempts !== "number" || !Number.isSafeInteger(attempts)) return undefined;
    return { id, record: stored.value, position, fields, attempts };
  }

  #start({ id, position: from, fields: record, attempts }: DueItem): void {
    const keys = this.#keys;
    const { priority } = record;
    const { attemptsMax, backoffMs, leaseId } = this.#take;
    const slot = this.#free.pop() ?? 0;
    const fields = { id, attempt: attempts + 1, attemptsMax, backoffMs, from };
    if (typeof priority === "number") Object.assign(fields, { priority });
    if (this.#copiesOwn) Object.assign(fields, ownFieldsOf(record));
    if (this.#tracker !== undefined && keys.clusterVersion >= runningBatchClusterVersion)
      Object.assign(fields, { batch: readTicket(keys, id)?.batch });
    if (attempts > 0 && keys.clusterVersion >= runningErrorClusterVersion)
      Object.assign(fields, { error: lastErrorOf(record) });
    const running = bytesOfName(JSON.stringify(fields));
    keys.delete(waitingFolder + from);
    if (from !== id) keys.delete(pointerFolder + id);
    keys.put(`${runningFolder}${this.#worker}/${slot}`, running);
    keys.put(`${heldFolder}${this.#worker}/${slot}`, noBytes, leaseId);
    if (isSuspect(from)) this.#acceptsSuspect = false;
    this.#addItem(slot, this.#revision, running, id);
  }

  /** An item without a delay is always due, whatever its adder's clock. Notes the time of one that is not. */
  #isDue(name: string): boolean {
    if (!isDelayed(name)) return true;
    let time = parseLeadingTime(name);
    let parkedMs = Number.POSITIVE_INFINITY;
    if (isParked(name) && this.#keys.clusterVersion >= groupRateClusterVersion) {
      parkedMs = parseWindowEnd(name) - this.#keys.time;
      if (!Number.isSafeInteger(parkedMs) || parkedMs <= 0) return true;
      time += this.#keys.clusterVersion >= groupControlClusterVersion ? shortSlackMs : estimateSlackMs;
    }
    if (!Number.isSafeInteger(time) || time <= this.#take.now) return true;
    this.#parkedMs = Math.min(this.#parkedMs, parkedMs);
    this.#nextTime = Math.min(this.#nextTime, time);
    return false;
  }

  #addItem(slot: number, fence: number, running: Uint8Array, id: string): void {
    const value = this.#keys.get(itemFolder + id)?.value ?? null;
    this.#items.push({ slot, fence, running, value });
    this.#resultBytes += running.length + (value?.length ?? 0);
  }
}
