/**
 * @module
 * `GET /watch`: how a watch begins, what keeps it alive, how it ends.
 */

import type { ServerResponse } from "node:http";
import type { Outcome } from "../../../actors/ingress/request.ts";
import { Slice } from "../../../base/async/time-slice.ts";
import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { afterRevision, type ChangePosition } from "../../../kv/rows/keys.ts";
import { ageOf, isOlder } from "../../service/freshness.ts";
import { StateRefusal } from "../../service/state-refusal.ts";
import { Backlogs } from "../../service/watch/backlogs.ts";
import { PastRoom } from "../../service/watch/catch-up-budget.ts";
import { WatchFeed } from "../../service/watch/feed.ts";
import { WatchHistory } from "../../service/watch/history.ts";
import { isBelow } from "../../service/watch/step.ts";
import { Watcher, type WatchTally } from "../../service/watch/watcher.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { conditionFields, parseMinRevision, parseTimeoutMs, refuseFields } from "../exchange/header.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { HalfClosed } from "./half-closed.ts";
import { parseWatch, type WatchAsk } from "./query.ts";

/** A watch that was given nothing for so long is given a sign of life; looked at once a second. */
const quietMsMax = 10_000;
const lookMs = 1_000;

/** What `/metrics` says of watches. */
export interface WatchCounts {
  readonly watchers: number;
  readonly events: number;
  readonly lagged: number;
  readonly backlogBytes: number;
}

export class Watches {
  readonly #requests: PendingRequests;
  readonly #backlogs: Backlogs;
  readonly #feed: WatchFeed;
  readonly #history: WatchHistory;
  readonly #halfClosed: HalfClosed;
  readonly #watchers = new Set<Watcher>();
  readonly #tally: WatchTally = { events: 0, lagged: 0 };
  #ticker: NodeJS.Timeout | undefined;

  constructor(requests: PendingRequests) {
    const { backend, options } = requests;
    this.#requests = requests;
    const { watchBytesMax, watchesBytesMax } = options;
    this.#backlogs = new Backlogs({ bytesMax: watchBytesMax, totalBytesMax: watchesBytesMax });
    this.#feed = new WatchFeed(backend, (watcher) => this.#history.follow(watcher));
    // The other half is for what is new.
    this.#history = new WatchHistory(backend, this.#feed, new PastRoom(watchesBytesMax / 2));
    this.#halfClosed = new HalfClosed(
      (watcher) => this.#keepAlive(watcher),
      (cause) => backend.fail(cause),
    );
  }

  get counts(): WatchCounts {
    const { total } = this.#backlogs;
    return {
      watchers: this.#watchers.size,
      events: this.#tally.events,
      lagged: this.#tally.lagged,
      backlogBytes: total,
    };
  }

  /** Whether anybody wants to hear of every change. */
  get isWatched(): boolean {
    return this.#watchers.size > 0;
  }

  /** The state may have moved on. */
  wake(): void {
    this.#feed.wake();
  }

  /** Ends all of them. Their clients come back, to another node. */
  stop(): void {
    clearInterval(this.#ticker);
    for (const watcher of this.#watchers) this.#end(watcher);
  }

  #end(watcher: Watcher): void {
    this.#feed.leave(watcher);
    watcher.end();
  }

  /**
   * From now on means: from what was answered to anybody before, so it is a linearizable read of the revision. A watch
   * that says where it begins needs no leader.
   */
  onRequest(exchange: Exchange, queryText: string): void {
    const { options } = this.#requests;
    const { headers } = exchange.request;
    exchange.kind = "watch";
    refuseFields(headers, conditionFields);
    const ask = parseWatch(headers, queryText, options.keyBytesMax);
    const minRevision = parseMinRevision(headers);
    const timeoutMs = parseTimeoutMs(headers, options.defaultTimeoutMs);
    this.#judge(exchange, ask);
    this.#assertRoom();
    const answerer = { answer: (_: Exchange, outcome: Outcome): void => this.#answer(exchange, ask, outcome) };
    const request = { kind: "read", stale: ask.after !== null, minRevision, redirect: false } as const;
    this.#requests.submit(exchange, answerer, request, timeoutMs);
  }

  #answer(exchange: Exchange, ask: WatchAsk, outcome: Outcome): void {
    if (outcome.kind !== "readable") return;
    this.#requests.assertOpen();
    this.#judge(exchange, ask);
    this.#assertRoom();
    ageOf(this.#requests.backend, ask.maxAgeMs);
    const view = this.#requests.backend.view();
    if (view === undefined) throw new BalsaError("TOO_STALE", "the state of this node is not open");
    const moment = view.moment();
    const { revision, compactedRevision } = moment;
    const after = ask.after ?? afterRevision(revision);
    const compacted = isBelow(after, compactedRevision);
    moment.close().catch((error: unknown) => this.#requests.backend.fail(error));
    if (compacted) {
      const kept = `changes are kept from revision ${compactedRevision} on; list the keys again, then watch from there`;
      throw new StateRefusal("COMPACTED", kept, revision);
    }
    const headers = ["Content-Type", "text/event-stream", "Cache-Control", "no-store", "X-Accel-Buffering", "no"];
    headers.push("Balsa-Revision", String(revision));
    const response = exchange.stream(headers);
    if (response !== null) this.#begin(response, ask, after);
  }

  #judge(exchange: Exchange, { range, after }: WatchAsk): void {
    const { access } = this.#requests;
    access.require(exchange, { kind: "read", range });
    if (after !== null) access.requireCurrent(exchange);
  }

  #assertRoom(): void {
    const { watchesMax } = this.#requests.options;
    if (this.#watchers.size < watchesMax || this.#halfClosed.oldest() !== undefined) return;
    throw new BalsaError("OVERLOADED", `this node has ${watchesMax} watches, as many as it takes`);
  }

  /**
   * When all places are taken, the watch whose client closed its half first makes room: many programs close a connection
   * like that, and go on without it. One that still reads can resume, as when a node stops.
   */
  #makeRoom(): void {
    if (this.#watchers.size < this.#requests.options.watchesMax) return;
    const oldest = this.#halfClosed.oldest();
    if (oldest === undefined) return;
    this.#watchers.delete(oldest);
    this.#end(oldest);
  }

  #begin(response: ServerResponse, ask: WatchAsk, after: ChangePosition): void {
    this.#makeRoom();
    const watcher = new Watcher(ask, after, response, this.#backlogs, this.#tally);
    this.#watchers.add(watcher);
    // Told to whoever writes to a connection that has just gone; `close` follows.
    response.on("error", () => undefined);
    response.once("close", () => {
      this.#watchers.delete(watcher);
      this.#feed.leave(watcher);
      watcher.close();
    });
    watcher.begin();
    this.#halfClosed.follow(watcher, response.req.socket);
    this.#ticker ??= setInterval(() => void this.#look(), lookMs).unref();
    this.#history.follow(watcher);
  }

  /**
   * Gives signs of life to those who were given nothing for a while, and whose connection takes what it is given. Ends
   * those for whom this node's state is too old: their clients go on at another node.
   */
  async #look(): Promise<void> {
    const slice = new Slice();
    const nowMs = performance.now();
    for (const watcher of [...this.#watchers]) {
      const { maxAgeMs } = watcher.ask;
      if (isOlder(this.#requests.backend, maxAgeMs)) this.#end(watcher);
      const quietMs = Math.min(quietMsMax, maxAgeMs / 2);
      if (watcher.ended || nowMs - watcher.wroteAtMs < quietMs || watcher.backlog > 0) continue;
      this.#keepAlive(watcher);
      if (slice.isOver) await slice.next();
    }
  }

  #keepAlive(watcher: Watcher): void {
    watcher.keepAlive(this.#feed.has(watcher) ? this.#feed.position : null);
  }
}
