/**
 * @module
 * One subscriber of a channel: it reads the puts of the channel's key from a watch, and passes on their messages.
 * Relayed messages wait in an inbox, and take turns with the puts.
 *
 * The watch only fills a backlog. The listener is called by the task's own loop, so a slow one delays no other.
 */

import { onAbort, unlessAborted } from "../../../base/async/abort.ts";
import { sleep } from "../../../base/async/timer.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { numberIn } from "../../api/item.ts";
import { expectJson } from "../../call/cluster-link.ts";
import type { KnownCluster } from "../../call/known-cluster.ts";
import { formatQuery, levelPairs } from "../../call/range.ts";
import { queryPair } from "../../support/bytes.ts";
import { badRequest } from "../../support/call-error.ts";
import { decodeJson } from "../../support/json-value.ts";
import type { TaskRuntime } from "../../tasks/runtime.ts";
import { SharedWatch } from "../../tasks/shared-watch.ts";
import type { TaskContext } from "../../tasks/task.ts";
import { Inbox } from "./inbox.ts";
import type { RelayFeed } from "./relay-feed.ts";

/** The largest backlog. Beyond it, the receiver leaves the watch, and later reads on from the cluster's history. */
const backlogBytesMax = 4 * 2 ** 20;
const overheadBytes = 256;
/** How often the position is read without a watch. A node that shortens its history then spares it for a minute. */
const renewalMs = 20_000;

export interface ReceiverListener {
  /** If true, the loss of relayed messages is a gap only on a channel that is known to have had some. */
  readonly isDurable: boolean;
  /** Receives a message. A returned promise is awaited before the next call. */
  onMessage(value: unknown): unknown;
  /** Called when messages may be lost. Those that the history still has may follow. */
  onGap(): unknown;
  /** Called after the messages that are older than the last `onGap`, if there were any. */
  readonly onReplayed?: (() => unknown) | undefined;
}

interface Position {
  readonly cluster: KnownCluster;
  /** The revision up to which all puts have entered the backlog. */
  revision: number;
}

export class Receiver {
  readonly #runtime: TaskRuntime;
  readonly #key: string;
  readonly #listener: ReceiverListener;
  readonly #inbox: Inbox;
  #position: Position;
  /** The last gap, until the receiver has caught up. `revision` was the present when the listener learned of it. */
  #gap: { readonly revision: number; hasOlderMessages: boolean } | undefined;
  /** Leaves the relay feed. The first attempt takes this function, and calls it when its task stops. */
  #leaveFeed: (() => void) | undefined;

  /** Resolves with a receiver of all messages from now on. Call `run` next. */
  static async open(
    { runtime, feed }: { readonly runtime: TaskRuntime; readonly feed: RelayFeed },
    key: string,
    listener: ReceiverListener,
    signal?: AbortSignal,
  ): Promise<Receiver> {
    const receiver = new Receiver(runtime, key, listener, await readPosition(runtime, key, signal));
    receiver.#leaveFeed = await feed.join(key, receiver.#inbox, signal);
    return receiver;
  }

  private constructor(runtime: TaskRuntime, key: string, listener: ReceiverListener, position: Position) {
    this.#runtime = runtime;
    this.#key = key;
    this.#listener = listener;
    this.#position = position;
    this.#inbox = new Inbox(listener.isDurable);
  }

  /** One attempt of the task. The next continues at the same position. A stop does not wait for the listener. */
  async run(task: TaskContext): Promise<void> {
    const leaveFeed = this.#leaveFeed;
    this.#leaveFeed = undefined;
    if (leaveFeed !== undefined) onAbort(task.signal, leaveFeed);
    await unlessAborted(this.#run(task), task.signal);
  }

  async #run(task: TaskContext): Promise<void> {
    for (;;) {
      if (this.#gap === undefined) await this.#receive(task, this.#runtime, Number.POSITIVE_INFINITY);
      await this.#catchUp(task);
      if (this.#gap?.hasOlderMessages === true) await this.#call(task, () => this.#listener.onReplayed?.());
      this.#gap = undefined;
    }
  }

  /**
   * Reads the history over a connection of its own: on the shared one, other subscribers would wait for that.
   *
   * After a gap, it resumes at the oldest readable revision. It skips to the present once all the history that existed
   * at the first gap is compacted too, since a listener that is always too slow would otherwise stay behind for ever.
   *
   * A reload in `onReplayed` contains the messages that were published during the replay. So those are replayed first,
   * for as long as the listener gains on the publishers.
   */
  async #catchUp(task: TaskContext): Promise<void> {
    const { signal } = task;
    let firstGap: Position | undefined;
    let hasReplayed = false;
    let lastPuts = Number.POSITIVE_INFINITY;
    for (;;) {
      const present = await readPosition(this.#runtime, this.#key, signal);
      if (await this.#isReadable(this.#position, signal)) {
        if (hasReplayed || this.#position.revision >= present.revision) return;
        const puts = await this.#receive(task, new SharedWatch(this.#runtime.link), present.revision);
        if (this.#position.revision < present.revision) continue;
        hasReplayed = this.#gap?.hasOlderMessages !== true || puts === 0 || puts >= lastPuts;
        lastPuts = puts;
        continue;
      }
      firstGap ??= present;
      const resumes = !this.#position.cluster.replaced.aborted && (await this.#isReadable(firstGap, signal));
      this.#position = resumes ? await this.#findOldest(firstGap, signal) : present;
      this.#gap = { revision: present.revision, hasOlderMessages: false };
      [hasReplayed, lastPuts] = [false, Number.POSITIVE_INFINITY];
      this.#inbox.clear();
      await this.#call(task, () => this.#listener.onGap());
      if (!resumes) return;
    }
  }

  /** Bisects between the compacted position and a readable one. `COMPACTED` has no field for the oldest revision. */
  async #findOldest({ cluster, revision }: Position, signal: AbortSignal): Promise<Position> {
    let [compacted, readable] = [this.#position.revision, revision];
    while (readable - compacted > 1) {
      const middle = compacted + Math.floor((readable - compacted) / 2);
      if (await this.#isReadable({ cluster, revision: middle }, signal)) readable = middle;
      else compacted = middle;
    }
    return { cluster, revision: readable };
  }

  /**
   * Delivers messages until the position reaches `lastRevision`, the backlog overflows, or the watch is compacted.
   * Returns the number of puts.
   */
  async #receive(task: TaskContext, watch: Pick<SharedWatch, "subscribe">, lastRevision: number): Promise<number> {
    const position = this.#position;
    const backlog: { readonly revision: number; readonly values: Uint8Array }[] = [];
    let bytes = 0;
    let puts = 0;
    let end: { readonly cause: unknown } | undefined;
    let wake = (): void => undefined;
    let hasWatch = false;
    const drained = new AbortController();
    const leave = (cause?: unknown): void => {
      if (end === undefined) void this.#keepHistory(drained.signal);
      end ??= { cause };
      unsubscribe();
      wake();
    };
    task.signal.throwIfAborted();
    if (position.cluster.replaced.aborted) return 0;
    const unsubscribe = watch.subscribe({ key: this.#key }, position.revision, {
      onRevision: (revision, changes) => {
        position.revision = revision;
        for (const change of changes) {
          if (change.kind !== "put") continue;
          backlog.push({ revision, values: change.item.value });
          bytes += change.item.value.length + overheadBytes;
        }
        if (bytes > backlogBytesMax || revision >= lastRevision) leave();
        else wake();
      },
      onConnection: (isConnected) => (hasWatch = isConnected),
      // There is no `poll`, since it would show only the last put.
      onShortage: (error) => task.report(error),
      onEnd: leave,
    });
    const release = onAbort(task.signal, () => {
      drained.abort();
      leave(task.signal.reason);
    });
    this.#inbox.onArrival = () => wake();
    this.#inbox.onShortage = (error) => {
      // Reports a missing relay, unless the watch reports its own shortage.
      if (hasWatch && this.#inbox.isInUse) task.report(error);
    };
    while (backlog.length > 0 || end === undefined) {
      const put = backlog.shift();
      const revision = put === undefined ? position.revision : put.revision - 1;
      if (this.#inbox.isReady(revision)) await this.#deliverRelayed(task, revision);
      else if (put === undefined) await new Promise<void>((resolve) => (wake = resolve));
      if (put === undefined) continue;
      if (this.#gap !== undefined && put.revision <= this.#gap.revision) this.#gap.hasOlderMessages = true;
      await this.#deliver(task, put.values);
      puts++;
      bytes -= put.values.length + overheadBytes;
    }
    release();
    drained.abort();
    if (end.cause === undefined || isCompacted(end.cause)) return puts;
    throw end.cause as unknown;
  }

  /** Delivers the relayed messages that are ready at `revision`. Later arrivals wait, so that a flood delays no put. */
  async #deliverRelayed(task: TaskContext, revision: number): Promise<void> {
    for (let left = this.#inbox.length; left > 0 && this.#inbox.isReady(revision); left--) {
      const values = this.#inbox.take();
      if (values === undefined) await this.#call(task, () => this.#listener.onGap());
      else await this.#deliver(task, values);
    }
  }

  /** Reads at the position periodically, so that the cluster keeps its history without a watch. Never rejects. */
  async #keepHistory(signal: AbortSignal): Promise<void> {
    const { clock } = this.#runtime.link;
    for (;;) {
      await sleep(renewalMs, signal, { clock, background: true });
      if (signal.aborted) return;
      // Failures are ignored: one that matters recurs when the receiver catches up.
      await this.#isReadable(this.#position, signal).catch(() => undefined);
    }
  }

  /** Passes each message of a batch to the listener. Never rejects. */
  async #deliver(task: TaskContext, batch: Uint8Array | string): Promise<void> {
    try {
      const values = decodeJson<unknown>(batch);
      if (!Array.isArray(values)) throw badRequest("the stored value is not an array of messages");
      for (const value of values) await this.#call(task, () => this.#listener.onMessage(value));
    } catch (cause) {
      task.report(cause);
    }
  }

  /** Calls a listener unless the task has stopped, and reports what it throws. */
  async #call(task: TaskContext, listener: () => unknown): Promise<void> {
    try {
      await task.pacer.run(() => {
        const result = task.signal.aborted ? undefined : task.inContext(listener);
        return result === undefined ? undefined : this.#awaitListener(task, result);
      });
    } catch (cause) {
      task.report(cause, { subject: "in a listener" });
    }
  }

  /** Awaits a listener, and counts the wait as work: it may block after an `await` within one event-loop iteration. */
  async #awaitListener(task: TaskContext, result: unknown): Promise<void> {
    const startedMs = this.#runtime.link.clock.monotonic();
    const hang = task.reportHang("the listener has blocked later messages");
    try {
      await result;
    } finally {
      hang.cancel();
      task.pacer.count(startedMs);
    }
  }

  /** Whether the history still has the position. A shared watch cannot tell: it also ends for other subscribers. */
  async #isReadable(position: Position, signal: AbortSignal): Promise<boolean> {
    try {
      await readPosition(this.#runtime, this.#key, signal, position);
      return true;
    } catch (cause) {
      if (isCompacted(cause)) return false;
      throw cause;
    }
  }
}

/** The present position, by a linearizable read. With `at`, it reads there, and throws `COMPACTED` if that is gone. */
async function readPosition(runtime: TaskRuntime, key: string, signal?: AbortSignal, at?: Position): Promise<Position> {
  const path = formatQuery("/keys", [queryPair("prefix", key), "limit=1", ...levelPairs({ revision: at?.revision })]);
  const request = { method: "GET", path, signal, cluster: at?.cluster } as const;
  const response = await runtime.limit(() => runtime.send(request, "read"), signal);
  return { cluster: runtime.link.clusterOf(response), revision: numberIn(expectJson(response), "revision") };
}

function isCompacted(cause: unknown): boolean {
  return cause instanceof BalsaError && cause.code === "COMPACTED";
}
