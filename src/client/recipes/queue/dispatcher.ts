/**
 * @module
 * Fills a worker's slots with due items, and keeps the workers of a queue from racing for the same ones.
 *
 * Idle workers are ranked, the most recently idle first. Each tries the item at its rank, so a new item wakes only a
 * few. A busy worker picks at random among the first items, and among more of them after each conflict. It
 * takes its next item in the transaction that acknowledges the last one.
 */

import { joinSignals, onAbort } from "../../../base/async/abort.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Transaction } from "../../api/transaction.ts";
import { formatValue } from "../../support/call-error.ts";
import { warnOnce } from "../../support/warn.ts";
import { retryPauseMs } from "../../tasks/requests.ts";
import type { Acknowledge } from "./attempt.ts";
import { waitingOf } from "./layout.ts";
import type { WorkSettings } from "./options.ts";
import { listRunning, recover } from "./orphans.ts";
import { type Entry, QueueHead } from "./queue-head.ts";
import { type Claim, type Session, type Taken, unregistered } from "./session.ts";

/** The values of one take must fit in a response of 16 MiB. */
const claimsMax = 12;
/** Idle workers that try at once beyond one for each due item, in case the first are dead. */
const spareWorkers = 2;
/** Other idle workers try an item that stays first for this long per rank. */
const rankDelayMs = 100;
const rankDelayMsMax = 2_000;
/** Timers do not follow the wall clock when it is set, so a long wait is checked again. That sends no request. */
const waitMsMax = 60_000;

/** Resolves when the attempt has ended, and its slot is empty. */
type Perform = (taken: Taken, acknowledge: Acknowledge) => Promise<void>;

export class Dispatcher {
  readonly #session: Session;
  readonly #settings: WorkSettings;
  readonly #perform: Perform;
  /**
   * Slots are reused, so that running items leave few deleted keys. They come in pairs, of which one is listed or in
   * use: a transaction cannot empty a slot and fill it again.
   */
  readonly #freeSlots: number[];
  #head: QueueHead | undefined;
  /** A busy worker picks among this many items for each one that it takes. */
  #spread = 1;
  /** The first due item that this idle worker leaves to others, and the monotonic time at which it stops doing so. */
  #yielded: { readonly key: string; readonly until: number } | undefined;
  /** Whether workers may have gone while no watch was open. */
  #mayMissOrphans = true;
  #isWoken = false;
  #resume: (() => void) | undefined;

  constructor(session: Session, settings: WorkSettings, perform: Perform) {
    this.#session = session;
    this.#settings = settings;
    this.#perform = perform;
    this.#freeSlots = Array.from({ length: settings.concurrency }, (_, pair) => 2 * pair).reverse();
  }

  /** Takes items until the task stops or the session is lost. Other errors do not disturb the running items. */
  async run(): Promise<void> {
    const { task, lost, context } = this.#session;
    const ended = joinSignals([task.signal, lost]);
    const { signal } = ended;
    onAbort(signal, () => this.#wake());
    while (!signal.aborted) {
      try {
        // A failed request keeps the head: listing from the start would add to the load that may have caused it.
        if (this.#head?.isLive !== true) {
          this.#head?.close();
          this.#head = new QueueHead(context, signal, () => this.#wake());
          await this.#head.load();
          this.#mayMissOrphans = true;
        }
        await this.#step(this.#head, signal);
      } catch (cause) {
        if (signal.aborted || (cause instanceof BalsaError && cause.code === "COMPACTED")) continue;
        task.report(cause);
        await task.sleep(retryPauseMs, signal);
      }
    }
    this.#head?.close();
    ended.release();
  }

  async #step(head: QueueHead, signal: AbortSignal): Promise<void> {
    const session = this.#session;
    const { clock } = session.context.runtime.link;
    this.#isWoken = false;
    if (this.#mayMissOrphans) await this.#recover(undefined, signal);
    this.#mayMissOrphans = false;
    for (const worker of head.departed) {
      if (session.context.layout.workers + worker === session.key) return session.abandon(unregistered());
      await this.#recover(worker, signal);
      head.departed.delete(worker);
    }
    await head.update();
    if (signal.aborted || session.isLost) return;
    if (this.#freeSlots.length === 0) return await this.#wait(Number.POSITIVE_INFINITY);

    const rank = head.idleRankOf(session.key);
    const count = Math.min(this.#freeSlots.length, claimsMax);
    const now = clock.now();
    const { entries, nextTime } = head.due(now, session.isIdle ? rank + 1 : Math.round(count * this.#spread));
    const [first, last] = [entries[0], entries.at(-1)];
    if (first === undefined || last === undefined)
      return await (session.isIdle ? this.#wait(nextTime - now) : session.becomeIdle(signal));
    if (!session.isIdle) return await this.#take(head, sample(entries, count));
    if (rank < entries.length + spareWorkers) return await this.#take(head, [last]);

    if (this.#yielded?.key !== first.key)
      this.#yielded = { key: first.key, until: clock.monotonic() + Math.min(rank * rankDelayMs, rankDelayMsMax) };
    const remainingMs = this.#yielded.until - clock.monotonic();
    await (remainingMs > 0 ? this.#wait(Math.min(remainingMs, nextTime - now)) : this.#take(head, [first]));
  }

  async #recover(worker: string | undefined, signal: AbortSignal): Promise<void> {
    const { context } = this.#session;
    const { orphans } = await context.runtime.limit(() => listRunning(context, worker, signal), signal);
    await recover(context, orphans, signal);
  }

  async #take(head: QueueHead, entries: readonly Entry[]): Promise<void> {
    const claims = this.#claim(head, entries, this.#freeSlots);
    if (claims.length === 0) return;
    const taken = await this.#send(head, claims);
    for (const { slot } of claims) if (!taken.some((one) => one.slot === slot)) this.#freeSlots.push(slot);
  }

  /** Sends an acknowledgement. Returns whether it also took an item, into the other slot of the pair. */
  async #acknowledge(slot: number, acknowledgement: Transaction): Promise<boolean> {
    const [session, head] = [this.#session, this.#head];
    if (head?.isLive === true && !session.isIdle && !session.task.signal.aborted) {
      const { entries } = head.due(session.context.runtime.link.clock.now(), Math.round(this.#spread));
      const claims = this.#claim(head, sample(entries, 1), [slot ^ 1]);
      if (claims.length > 0) return (await this.#send(head, claims, acknowledgement)).length > 0;
    }
    await session.decide(acknowledgement);
    return false;
  }

  /** Starts the attempts of the claims that win, and returns those. */
  async #send(head: QueueHead, claims: readonly Claim[], acknowledgement?: Transaction): Promise<readonly Taken[]> {
    const wasIdle = this.#session.isIdle;
    const taken = await this.#session.take(claims, acknowledgement);
    for (const one of taken) void this.#start(one);
    if (wasIdle) return taken;
    // Settles where about one claim in eight is lost. A worker that is alone takes the items in order.
    const lostShare = 1 - taken.length / claims.length;
    const spread = this.#spread * 2 ** lostShare * 0.9 ** (1 - lostShare);
    this.#spread = Math.max(1, Math.min(spread, 4 * (head.workerCount - 1)));
    return taken;
  }

  async #start(taken: Taken): Promise<void> {
    let hasSuccessor = false;
    await this.#perform(taken, async (acknowledgement) => {
      hasSuccessor = await this.#acknowledge(taken.slot, acknowledgement);
    });
    if (!hasSuccessor) this.#freeSlots.push(taken.slot);
    this.#wake();
  }

  /** Removes the entries from the head, and one of `slots` for each claim. */
  #claim(head: QueueHead, entries: readonly Entry[], slots: number[]): readonly Claim[] {
    const { attemptsMax, backoffMs } = this.#settings;
    return entries.flatMap(({ key, value }) => {
      head.remove(key);
      const waiting = waitingOf(value);
      if (waiting === undefined) {
        warnOnce(`the key ${formatValue(key)} is no item of a queue, and is ignored`);
        return [];
      }
      const running = { id: waiting.id, attempt: waiting.attempts + 1, attemptsMax, backoffMs };
      const slot = slots.pop();
      return slot === undefined ? [] : [{ waitingKey: key, slot, running }];
    });
  }

  #wake(): void {
    this.#isWoken = true;
    this.#resume?.();
  }

  /** Waits for a change, a free slot or the end, and at most `ms`. */
  async #wait(ms: number): Promise<void> {
    if (this.#isWoken) return;
    const { clock } = this.#session.context.runtime.link;
    const timer = Number.isFinite(ms) ? clock.setTimer(Math.min(ms, waitMsMax), () => this.#wake()) : undefined;
    await new Promise<void>((resolve) => {
      this.#resume = resolve;
    });
    this.#resume = undefined;
    timer?.cancel();
  }
}

/** Picks `count` entries at random, and keeps their order. */
function sample(entries: readonly Entry[], count: number): readonly Entry[] {
  const picked: Entry[] = [];
  for (const [at, entry] of entries.entries())
    if (Math.random() * (entries.length - at) < count - picked.length) picked.push(entry);
  return picked;
}
