/**
 * @module
 * Sends a crowd of keep-alives together, in batches that carry nothing else. A keep-alive may be repeated, so no probe is
 * needed: if a proxy rejects a batch, each is sent again alone.
 *
 * After a rejection, batches pause for `pauseMs`. While batches get no response at all, hedges go alone.
 */

import { scheduler } from "node:timers/promises";
import { type ClockTimer, systemClock } from "../../base/async/clock.ts";
import { frameOf, pauseMs, RequestBatch, type SendAlone } from "./batch.ts";
import type { TransportRequest, TransportResponse } from "./transport.ts";

/**
 * While earlier keep-alives have no response, requests are this share of a timeout apart, unless a batch is full. So a
 * slow node gets a few connections, however many leases there are.
 */
const gapsPerTimeout = 32;
const gapMsMax = 250;
/** More pending keep-alives are a crowd. Fewer go at once: a batch leaves only after the app's next synchronous step. */
const loneKeepAlivesMax = 8;

export class KeepAliveBatcher {
  readonly #send: SendAlone;
  readonly #sendBatch: SendAlone;
  readonly #lanes = new Map<string, Lane>();

  /** Both send one HTTP request. */
  constructor(send: SendAlone, sendBatch: SendAlone) {
    this.#sendBatch = sendBatch;
    this.#send = send;
  }

  async request(request: TransportRequest): Promise<TransportResponse> {
    const lane = this.#laneOf(request.endpoint);
    const frame = frameOf(request);
    const gapMs = Math.min(gapMsMax, Number.parseInt(request.headers["balsa-timeout"] ?? "0", 10) / gapsPerTimeout);
    lane.pending += 1;
    if (lane.pending > loneKeepAlivesMax) lane.crowdedAtMs = performance.now();
    try {
      if (frame === undefined || !lane.mayBatch(request, gapMs)) {
        lane.sentAtMs = performance.now();
        return await this.#send(request);
      }
      if (lane.open?.accepts(request, frame) !== true) this.#openBatch(lane, request);
      const response = lane.open?.add(request, frame);
      lane.flushAt(lane.pending === 1 ? Number.NEGATIVE_INFINITY : lane.sentAtMs + gapMs);
      return (await response) ?? (await this.#send(request));
    } finally {
      lane.pending -= 1;
      lane.flushAt(Number.NEGATIVE_INFINITY);
    }
  }

  /** Fails the keep-alives that have not been sent yet. */
  close(): void {
    for (const lane of this.#lanes.values()) lane.take()?.discard();
  }

  #openBatch(lane: Lane, request: TransportRequest): void {
    lane.flush();
    const wasProven = lane.isProven;
    const send: SendAlone = (batch) => {
      lane.silentSinceMs ??= performance.now();
      return this.#sendBatch(batch);
    };
    lane.open = new RequestBatch(send, request, {
      onServed: () => lane.conclude(true),
      onFailed: (how) => {
        // A node that is down or slow says nothing about batches, and neither does one failure after a success.
        if (how === "unsent" || how === "abandoned") return;
        if (!wasProven) lane.pausedUntilMs = performance.now() + pauseMs;
        lane.conclude(false);
      },
    });
  }

  #laneOf({ href }: URL): Lane {
    const lane = this.#lanes.get(href) ?? new Lane();
    this.#lanes.set(href, lane);
    return lane;
  }
}

/** The keep-alives for one endpoint. */
class Lane {
  /** The keep-alives without a response, sent or not. */
  pending = 0;
  /** When the pending keep-alives last were a crowd. That counts for one gap, so its next round fills whole batches. */
  crowdedAtMs = Number.NEGATIVE_INFINITY;
  /** When the last request left. */
  sentAtMs = 0;
  /** Whether the last batch was served. */
  isProven = false;
  /** When the first batch left since one was served or rejected. */
  silentSinceMs: number | undefined;
  pausedUntilMs = 0;
  /** The batch that still takes keep-alives. */
  open: RequestBatch | undefined;
  #dueMs = Number.POSITIVE_INFINITY;
  #timer: ClockTimer | undefined;

  /** Hedges, which are background requests, avoid a proxy that holds batches. */
  mayBatch({ background }: TransportRequest, gapMs: number): boolean {
    const nowMs = performance.now();
    const isSilent = nowMs - (this.silentSinceMs ?? nowMs) > 2 * gapMs;
    const isCrowd = this.pending > loneKeepAlivesMax || nowMs - this.crowdedAtMs < gapMs;
    return isCrowd && nowMs >= this.pausedUntilMs && !(background && isSilent);
  }

  conclude(isProven: boolean): void {
    this.isProven = isProven;
    this.silentSinceMs = undefined;
  }

  /** Sends the open batch at that time, but not before the calls of this event-loop iteration have joined it. */
  flushAt(dueMs: number): void {
    const { open } = this;
    if (open === undefined || dueMs >= this.#dueMs) return;
    const waitMs = dueMs - performance.now();
    this.#dueMs = waitMs > 0 ? dueMs : Number.NEGATIVE_INFINITY;
    this.#timer?.cancel();
    const flush = (): void => (this.open === open ? this.flush() : undefined);
    if (waitMs > 0) this.#timer = systemClock.setTimer(waitMs, flush).unref();
    else void scheduler.yield().then(flush);
  }

  flush(): void {
    const batch = this.take();
    if (batch === undefined) return;
    this.sentAtMs = performance.now();
    batch.send();
  }

  take(): RequestBatch | undefined {
    const { open } = this;
    this.open = undefined;
    this.#dueMs = Number.POSITIVE_INFINITY;
    this.#timer?.cancel();
    return open;
  }
}
