/**
 * @module
 * Spreads the subscriptions of one client over few connections. The targets of a connection are fixed, so a new target
 * opens a new connection, which then takes over the subscriptions of those that it replaces.
 *
 * A replacement reads the history from the position of its oldest subscription, and new targets may arrive faster than
 * that read ends. So the connection that is furthest behind stays until it has caught up, beside one for the others.
 */

import { onAbort } from "../../base/async/abort.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { ClusterLink } from "../call/cluster-link.ts";
import { WatchShortage } from "./watch-shortage.ts";
import { idOf, type KeyOrPrefix, type Subscriber, type Subscription, WatchStream } from "./watch-stream.ts";

/** The limits of one connection: its targets, and their bytes. */
const targetsMax = 500;
const targetBytesMax = 128 * 1024;
/** After a watch of several targets is rejected, as by the size limit of a proxy, each gets its own for this long. */
const fallbackMs = 60_000;
/** The errors that a watch of a single target would get too. */
const targetErrorCodes: readonly string[] = ["COMPACTED", "UNAUTHENTICATED", "FORBIDDEN", "INTERNAL"];

interface Opening {
  readonly stream: WatchStream;
  readonly planned: readonly Subscription[];
  readonly replaced: readonly WatchStream[];
}

export class SharedWatch {
  readonly #link: ClusterLink;
  readonly #shortage: WatchShortage;
  readonly #streams = new Set<WatchStream>();
  /** The subscriptions that no stream serves. */
  readonly #waiting = new Set<Subscription>();
  /** One stream opens at a time. The subscriptions that arrive meanwhile share the next. */
  #opening: Opening | undefined;
  #isScheduled = false;
  /** Set if the last stream that would have replaced others was compacted: the next one leaves them alone. */
  #opensAlone = false;
  #fallbackUntilMs = Number.NEGATIVE_INFINITY;

  constructor(link: ClusterLink) {
    this.#link = link;
    this.#shortage = new WatchShortage(link);
  }

  /**
   * Delivers the target's changes after `since`, never synchronously, until the returned function is called. Each
   * subscription needs its own `subscriber`.
   */
  subscribe(target: KeyOrPrefix, since: number, subscriber: Subscriber): () => void {
    let isActive = true;
    let wasConnected = false;
    const unsubscribers: (() => void)[] = [];
    const cancel = (): void => {
      isActive = false;
      this.#shortage.delete(subscriber);
      for (const unsubscribe of unsubscribers) unsubscribe();
      this.#remove(subscription);
    };
    const subscription: Subscription = {
      target,
      id: idOf(target),
      revision: since,
      stream: undefined,
      deliver: (revision, changes) => {
        if (!isActive || revision <= subscription.revision) return;
        subscription.revision = revision;
        try {
          subscriber.onRevision(revision, changes);
        } catch (cause) {
          subscription.end(cause);
        }
      },
      setConnected: (isConnected) => {
        if (!isActive || isConnected === wasConnected) return;
        wasConnected = isConnected;
        if (isConnected) this.#shortage.delete(subscriber);
        else this.#shortage.add(subscriber);
        subscriber.onConnection?.(isConnected);
      },
      end: (cause) => {
        if (!isActive) return;
        cancel();
        void this.#link.detached(() => Promise.resolve().then(() => subscriber.onEnd(cause)));
      },
    };
    this.#waiting.add(subscription);
    this.#shortage.add(subscriber);
    for (const signal of [this.#link.closing, this.#link.cluster.replaced])
      unsubscribers.push(onAbort(signal, () => subscription.end(signal.reason)));
    this.#schedule();
    return cancel;
  }

  #remove(subscription: Subscription): void {
    const { stream } = subscription;
    this.#waiting.delete(subscription);
    stream?.remove(subscription);
    if (stream?.subscriptions.size === 0) this.#close(stream);
    if (this.#streams.size > 0 || this.#waiting.size > 0) return;
    this.#opening?.stream.close();
    this.#opening = undefined;
  }

  #close(stream: WatchStream): void {
    for (const subscription of stream.subscriptions) this.#waiting.add(subscription);
    this.#streams.delete(stream);
    stream.close();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    void this.#link.detached(async () => {
      // Not `queueMicrotask`, which the fake timers of Jest replace.
      await Promise.resolve();
      this.#isScheduled = false;
      this.#assign();
      if (this.#opening === undefined) this.#openNext();
    });
  }

  /** Gives the waiting subscriptions to the streams that can serve them. */
  #assign(): void {
    const streams = [...this.#streams];
    for (const subscription of [...this.#waiting]) {
      if (!this.#waiting.has(subscription)) continue;
      const stream = streams.find((each) => this.#streams.has(each) && each.tryAdd(subscription));
      if (stream !== undefined) this.#waiting.delete(subscription);
      subscription.setConnected(stream?.isConnected === true);
    }
  }

  #openNext(): void {
    const plan = new Plan(this.#link.clock.monotonic() < this.#fallbackUntilMs ? 1 : targetsMax);
    for (const subscription of this.#waiting) plan.tryAdd([subscription]);
    const streams = this.#opensAlone ? [] : this.#replaceable();
    this.#opensAlone = false;
    const replaced = streams.filter((stream) => stream.isWasteful && plan.tryAdd([...stream.subscriptions]));
    const isNeeded = plan.targets.size > 0;
    const others = streams.filter((stream) => !stream.isWasteful && (isNeeded || stream.targetCount < targetsMax));
    if (!isNeeded && others.length < 2) return;
    replaced.push(...others.filter((stream) => plan.tryAdd([...stream.subscriptions])));
    // Without a new target or waste, a stream is opened only to save a connection.
    if (!isNeeded && replaced.length < 2) return;
    const stream = new WatchStream(this.#link, plan.targets, plan.since, {
      onOpen: (opened) => this.#onOpen(opened),
      onReplaceable: () => this.#schedule(),
      onFailure: (cause) => this.#shortage.setCause(cause),
      onEnd: (ended, cause) => this.#onEnd(ended, cause),
    });
    this.#opening = { stream, planned: plan.subscriptions, replaced };
  }

  /** All streams but the one that is furthest behind in catching up. Of several such streams, the oldest stays. */
  #replaceable(): WatchStream[] {
    const streams = [...this.#streams];
    const [last] = streams.filter((each) => each.isCatchingUp).sort((one, other) => one.revision - other.revision);
    return streams.filter((each) => each !== last);
  }

  #onOpen(stream: WatchStream): void {
    if (this.#opening?.stream !== stream) return;
    for (const replaced of this.#opening.replaced) this.#close(replaced);
    this.#opening = undefined;
    this.#streams.add(stream);
    this.#assign();
    if (stream.subscriptions.size === 0) this.#close(stream);
    this.#schedule();
  }

  /** The error does not name the target that caused it, so all subscribers read again, and only that one fails. */
  #onEnd(stream: WatchStream, cause: unknown): void {
    const opening = this.#opening?.stream === stream ? this.#opening : undefined;
    const affected = opening?.planned ?? [...stream.subscriptions];
    if (opening !== undefined) this.#opening = undefined;
    this.#close(stream);
    // An open stream misses nothing, although the last revision that it has reported may be compacted.
    if (
      opening !== undefined &&
      opening.replaced.length > 0 &&
      cause instanceof BalsaError &&
      cause.code === "COMPACTED"
    ) {
      this.#opensAlone = true;
      return this.#schedule();
    }
    if (stream.targetCount > 1 && cause instanceof BalsaError && !targetErrorCodes.includes(cause.code))
      this.#fallbackUntilMs = this.#link.clock.monotonic() + fallbackMs;
    else for (const subscription of affected) subscription.end(cause);
    this.#schedule();
  }
}

/** The subscriptions of a stream that is about to open. */
class Plan {
  readonly targets = new Map<string, KeyOrPrefix>();
  readonly subscriptions: Subscription[] = [];
  since = Number.POSITIVE_INFINITY;
  readonly #targetsMax: number;
  #bytes = 0;

  constructor(targetsMax: number) {
    this.#targetsMax = targetsMax;
  }

  /** Adds all of the subscriptions, or none if they do not fit. A single target always fits an empty plan. */
  tryAdd(subscriptions: readonly Subscription[]): boolean {
    const added = new Set(subscriptions.map(({ id }) => id).filter((id) => !this.targets.has(id)));
    const count = this.targets.size + added.size;
    const bytes = [...added].reduce((sum, id) => sum + id.length, this.#bytes);
    if (count > this.#targetsMax || (count > 1 && bytes > targetBytesMax)) return false;
    this.#bytes = bytes;
    for (const subscription of subscriptions) {
      this.targets.set(subscription.id, subscription.target);
      this.subscriptions.push(subscription);
      this.since = Math.min(this.since, Math.max(subscription.revision, subscription.stream?.revision ?? 0));
    }
    return true;
  }
}
