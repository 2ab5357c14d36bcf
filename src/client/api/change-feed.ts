/**
 * @module
 * Reads the changes of one or more ranges into a bounded buffer, from any node, without gaps or duplicates.
 */

import { onAbort } from "../../base/async/abort.ts";
import { bindContext, captureForBackground } from "../../base/async/context.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { type ClusterLink, storeRevisionOf } from "../call/cluster-link.ts";
import type { KnownCluster } from "../call/known-cluster.ts";
import { type EventReader, readEvents, type WatchRequest } from "../call/read-events.ts";
import type { WatchOptions } from "../check/call-options.ts";
import { withCallName } from "../support/call-error.ts";
import type { StreamEvent } from "../support/event-stream.ts";
import type { StreamingResponse } from "../transport/exchange.ts";
import { type Change, parseChange } from "./change.ts";
import { WatchPosition } from "./watch-position.ts";

/** What every connection of a feed requests. With a body, the method is POST. */
export type FeedTarget = Pick<WatchRequest, "path" | "body">;

/** The request path has to ask for keep-alives within `maxAgeMsOf` these options, as `watchPath` does. */
export interface FeedOptions extends Omit<WatchOptions, "previous" | "background"> {
  /** The client call that error messages name. */
  readonly about?: { readonly call: string; readonly given: unknown };
  /** Called each time that no node has accepted the watch within the client's timeout. The feed keeps trying. */
  readonly onShortage?: (cause: unknown) => void;
}

/** A node sends something at least every 15 s. */
const silenceMsMax = 40_000;
const maxAgeMsDefault = 10_000;
const pauseMsMax = 2_000;
/** The buffer's limits. The last change may exceed them. */
const bufferedChangesMax = 1_000;
const bufferedLengthMax = 4 * 1024 * 1024;
/** A connection is closed when the buffer stays full this long. The feed later resumes on a new one. */
const idleMsMax = 10_000;
/** A node keeps a revision for a minute after a watch from it, if it shortens the history for a newcomer. */
const renewalMs = 20_000;

interface Consumer {
  resolve(change: Change | undefined): void;
  reject(cause: unknown): void;
}

/**
 * The age of a node's state from which a watch leaves that node. A watch with `patienceMs` has no default: it would
 * fail whenever the cluster lacks a quorum for that long.
 */
export function maxAgeMsOf({ maxAgeMs, patienceMs }: Pick<WatchOptions, "maxAgeMs" | "patienceMs">): number {
  const mayGiveUp = (patienceMs ?? Number.POSITIVE_INFINITY) !== Number.POSITIVE_INFINITY;
  return Math.ceil(maxAgeMs ?? (mayGiveUp ? Number.POSITIVE_INFINITY : maxAgeMsDefault));
}

/** Does not keep the process alive; a consumer that needs this calls `holdProcess`. */
export class ChangeFeed {
  readonly #started = Promise.withResolvers<number>();
  /**
   * Resolves with the revision after which changes are delivered, once a node accepts the watch. Need not be handled.
   */
  readonly started: Promise<number> = this.#started.promise;
  readonly #link: ClusterLink;
  readonly #options: FeedOptions;
  readonly #position: WatchPosition;
  /** The context of the call that has opened the feed. */
  readonly #inBackground = captureForBackground();
  readonly #cancellation = new AbortController();
  #unsubscribe: () => void = () => undefined;
  /** The cluster that `#position` refers to; undefined until the feed has a position. */
  #cluster: KnownCluster | undefined;
  readonly #buffer: { readonly change: Change; readonly length: number }[] = [];
  #bufferedLength = 0;
  #onCapacity: (() => void) | undefined;
  #target: FeedTarget = { path: "" };
  #renewedAtMs: number;
  readonly #consumers: Consumer[] = [];
  /** Set when the feed ends. `cause` is thrown to the first consumer only. */
  #end: { cause?: unknown } | undefined;

  /** Calls `target` immediately. If it throws, the feed fails with that error. */
  constructor(link: ClusterLink, target: () => FeedTarget, options: FeedOptions) {
    this.#link = link;
    this.#options = options;
    this.#renewedAtMs = link.clock.monotonic();
    this.#position = new WatchPosition(options.since);
    this.started.catch(() => undefined);
    try {
      this.#start(target());
    } catch (cause) {
      this.#fail(cause);
    }
  }

  /** Returns the next change if it has arrived. */
  takeBuffered(): Change | undefined {
    const next = this.#buffer.shift();
    if (next === undefined) return undefined;
    this.#bufferedLength -= next.length;
    if (this.#onCapacity !== undefined) this.#keepHistory();
    if (this.#buffer.length <= bufferedChangesMax / 2 && this.#bufferedLength <= bufferedLengthMax / 2)
      this.#onCapacity?.();
    return next.change;
  }

  /** Returns the next change, or undefined when the feed has ended. If the feed failed, rejects once with its error. */
  take(): Promise<Change | undefined> {
    const change = this.takeBuffered();
    if (change !== undefined) return Promise.resolve(change);
    return new Promise((resolve, reject) => {
      this.#consumers.push({ resolve, reject });
      if (this.#end !== undefined) this.#settleConsumers(this.#end);
    });
  }

  /** Calls `listener` once the feed has ended or failed. */
  onEnd(listener: () => void): void {
    onAbort(this.#cancellation.signal, listener);
  }

  /** Ends the feed. Waiting consumers receive undefined. */
  close(): void {
    this.#clearBuffer();
    this.#finish({});
  }

  #start(target: FeedTarget): void {
    const { signal, since } = this.#options;
    this.#unsubscribe = onAbort(signal, () => {
      this.#clearBuffer();
      this.#finish({ cause: signal?.reason });
    });
    if (this.#end !== undefined) return;
    // This client's writes wait until the feed has started, so it sees every write made after the call.
    if (since === undefined) this.#link.delayWritesUntil(this.started);
    else this.#bindTo(this.#link.cluster);
    this.#target = target;
    this.#run().catch((cause: unknown) => this.#fail(cause));
  }

  /** The feed ends with `COMPACTED` when this cluster is replaced, whichever call of the client notices that. */
  #bindTo(cluster: KnownCluster): void {
    this.#cluster = cluster;
    const { replaced } = cluster;
    const unsubscribe = onAbort(replaced, () => this.#fail(replaced.reason));
    onAbort(this.#cancellation.signal, unsubscribe);
  }

  #fail(cause: unknown): void {
    const { about } = this.#options;
    this.#finish({ cause: about === undefined ? cause : withCallName(cause, about.call, about.given) });
  }

  #run(): Promise<void> {
    const { patienceMs, onConnection, onShortage } = this.#options;
    const reader: EventReader = {
      silenceMs: Math.min(silenceMsMax, maxAgeMsOf(this.#options)),
      pauseMsMax,
      patienceMs,
      request: () => this.#request(),
      onResponse: (response) => this.#onResponse(response),
      onConnection: onConnection && bindContext(onConnection),
      onShortage,
      onEvent: (event, stream) => {
        this.#onEvent(event);
        return this.#isFull ? this.#waitForCapacity(stream) : undefined;
      },
    };
    // A stream ends by being cut, which a trace would show as a failure.
    return this.#inBackground(() => readEvents(this.#link, this.#cancellation.signal, reader));
  }

  #request(): WatchRequest {
    const { id } = this.#position;
    const headers = id === undefined ? {} : { "last-event-id": id };
    const method = this.#target.body === undefined ? "GET" : "POST";
    return { method, ...this.#target, headers, cluster: this.#cluster };
  }

  /** No node knows how far a slow consumer is. A brief watch from the position shows that it is still needed. */
  #keepHistory(): void {
    const nowMs = this.#link.clock.monotonic();
    if (nowMs - this.#renewedAtMs < renewalMs) return;
    this.#renewedAtMs = nowMs;
    const request = this.#request();
    const headers = { accept: "text/event-stream", ...request.headers };
    this.#inBackground(() =>
      this.#link.openRead({ ...request, headers, signal: this.#cancellation.signal, background: true }),
    )
      .then((stream) => stream.close())
      // A failure that matters recurs when the feed reads on.
      .catch(() => undefined);
  }

  #onResponse(response: StreamingResponse): void {
    this.#position.startAt(storeRevisionOf(response));
    if (this.#cluster === undefined) this.#bindTo(this.#link.clusterOf(response));
    this.#cancellation.signal.throwIfAborted();
    this.#started.resolve(this.#position.revision);
  }

  #onEvent(event: StreamEvent): void {
    // Every id advances the position. An event with an id that was already seen is a duplicate, whatever its kind.
    if (!this.#position.advance(event.id) || event.data === undefined || event.event === "lagged") return;
    const change = parseChange(event, event.data);
    const consumer = this.#consumers.shift();
    if (consumer !== undefined) return consumer.resolve(change);
    this.#buffer.push({ change, length: event.data.length });
    this.#bufferedLength += event.data.length;
  }

  get #isFull(): boolean {
    return this.#buffer.length >= bufferedChangesMax || this.#bufferedLength >= bufferedLengthMax;
  }

  /** Waits until half of the buffer is free, or the feed has ended. */
  async #waitForCapacity(stream: StreamingResponse): Promise<void> {
    const onIdle = (): void => {
      stream.close();
      this.#keepHistory();
      idle = this.#link.clock.setTimer(idleMsMax, onIdle).unref();
    };
    let idle = this.#link.clock.setTimer(idleMsMax, onIdle).unref();
    await new Promise<void>((resolve) => {
      this.#onCapacity = resolve;
    });
    this.#onCapacity = undefined;
    idle.cancel();
  }

  #clearBuffer(): void {
    this.#buffer.length = 0;
    this.#bufferedLength = 0;
  }

  #finish(end: { cause?: unknown }): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#started.reject(
      "cause" in end ? end.cause : new BalsaError("UNREACHABLE", "the watch was closed before it started"),
    );
    this.#unsubscribe();
    this.#cancellation.abort();
    this.#onCapacity?.();
    this.#settleConsumers(end);
  }

  #settleConsumers(end: { cause?: unknown }): void {
    for (const consumer of this.#consumers.splice(0)) {
      if (!("cause" in end)) {
        consumer.resolve(undefined);
        continue;
      }
      consumer.reject(end.cause);
      delete end.cause;
    }
  }
}
