/**
 * @module
 * Reads the events of a watch from any node, and reconnects with rising pauses. Its reader knows where to resume.
 */

import type { Clock, ClockTimer } from "../../base/async/clock.ts";
import { setResponseTimer } from "../../base/async/response-timer.ts";
import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { warnOnce } from "../../base/warn.ts";
import { EventStreamReader, type StreamEvent } from "../support/event-stream.ts";
import type { StreamingResponse } from "../transport/exchange.ts";
import { type Call, isTransient } from "./call.ts";
import type { ClusterLink } from "./cluster-link.ts";
import { interruptedError } from "./failures.ts";

export type WatchRequest = Pick<Call, "method" | "path" | "headers" | "body" | "cluster">;

export interface EventReader {
  /** A connection without data for this long is closed. */
  readonly silenceMs: number;
  readonly pauseMsMax: number;
  /** The reading fails after this long without an event. Default: never. */
  readonly patienceMs?: number | undefined;
  /** Called for each connection. */
  request(): WatchRequest;
  onResponse?(response: StreamingResponse): void;
  readonly onConnection: ((isOpen: boolean) => void) | undefined;
  /** Every endpoint has failed, or the connection broke. The reading goes on. */
  readonly onFailure?: ((cause: unknown) => void) | undefined;
  /** No node has accepted the watch within the client's timeout. The reading goes on. */
  readonly onShortage?: ((cause: unknown) => void) | undefined;
  /** The next event waits for a returned promise. */
  onEvent(event: StreamEvent, stream: StreamingResponse): Promise<void> | undefined;
}

const pauseMsMin = 50;

/**
 * Resolves when `signal` fires. Rejects with an error that no retry can cure, such as `COMPACTED`. Does not keep the
 * process alive.
 */
export async function readEvents(link: ClusterLink, signal: AbortSignal, reader: EventReader): Promise<void> {
  const { clock } = link;
  const { silenceMs, pauseMsMax, patienceMs = Number.POSITIVE_INFINITY } = reader;
  const bufferCheck = new BufferCheck(link);
  let failures = 0;
  let servedMs = clock.monotonic();
  while (!signal.aborted) {
    let wasServed = false;
    let isOpen = false;
    let hasTimedOut = false;
    const startedMs = clock.monotonic();
    try {
      const request = reader.request();
      const headers = { accept: "text/event-stream", ...request.headers };
      const stream = await link.openRead({ ...request, headers, signal, background: true, onPause: reader.onFailure });
      try {
        reader.onResponse?.(stream);
        isOpen = true;
        reader.onConnection?.(true);
        for await (const events of readEventGroups(stream, silenceMs, clock)) {
          if (signal.aborted) return;
          if (!wasServed) bufferCheck.onFirstEvent();
          failures = 0;
          wasServed = true;
          for (const event of events) {
            const pause = reader.onEvent(event, stream);
            if (pause !== undefined) await pause;
            if (signal.aborted) return;
          }
          servedMs = clock.monotonic();
        }
      } finally {
        stream.close();
        bufferCheck.onClose();
        if (isOpen) reader.onConnection?.(false);
      }
    } catch (cause) {
      if (signal.aborted) return;
      if (cause instanceof BalsaError && (link.closed || !isTransient(cause))) throw cause;
      if (link.closed) throw new BalsaError("CONNECTION_LOST", "this client is closed");
      // A node cuts the stream of a revoked token without a reason. Only the next request gets the 401.
      if (!wasServed && clock.monotonic() - servedMs > patienceMs) throw interruptedError("the watch", cause);
      reader.onFailure?.(cause);
      if (!isOpen) reader.onShortage?.(cause);
      hasTimedOut = cause instanceof BalsaError && cause.code === "TIMEOUT";
    }
    bufferCheck.onEnd(!wasServed && (isOpen ? clock.monotonic() - startedMs >= silenceMs : hasTimedOut), signal);
    const pauseMs = Math.min(pauseMsMin * 2 ** failures, pauseMsMax) * (1 - Math.random() / 2);
    failures += 1;
    await sleep(pauseMs, signal, { clock, background: true });
  }
}

/**
 * Yields the events that arrive together, at least one. Closes the stream after `silenceMs` of waiting for data. The time
 * that a slow reader takes does not count.
 */
export async function* readEventGroups(
  stream: StreamingResponse,
  silenceMs: number,
  clock: Clock,
): AsyncGenerator<readonly StreamEvent[], void, void> {
  const reader = new EventStreamReader();
  let wait: { readonly untilMs: number } | undefined = { untilMs: clock.monotonic() + silenceMs };
  let timer: ClockTimer | undefined;
  // One timer for many chunks, since a timer costs as much as a short event.
  const watch = (): void => {
    const watched = wait;
    const leftMs = watched === undefined ? silenceMs : watched.untilMs - clock.monotonic();
    const onTimeout = (): void => (watched !== undefined && watched === wait ? stream.close() : watch());
    timer = setResponseTimer(clock, Math.max(0, leftMs), onTimeout).unref();
  };
  // A manual clock skips idle time, and with it the node's keep-alives.
  if (clock.isManual !== true) watch();
  try {
    for await (const chunk of stream.chunks) {
      wait = undefined;
      const events = reader.read(chunk);
      if (events.length > 0) yield events;
      wait = { untilMs: clock.monotonic() + silenceMs };
    }
  } finally {
    timer?.cancel();
  }
}

/** For each client, the checks whose open connection has received an event. */
const workingByLink = new WeakMap<ClusterLink, Set<BufferCheck>>();

/**
 * Warns of a proxy that buffers streams. A node starts each stream with an event, so a silent one is held back.
 *
 * Warns if two connections in a row get no event, although a read between them has worked. Does not warn while another
 * stream of the client works: a busy node also serves its open connections long before it accepts new ones.
 */
class BufferCheck {
  readonly #link: ClusterLink;
  readonly #working: Set<BufferCheck>;
  #servesReads = false;

  constructor(link: ClusterLink) {
    this.#link = link;
    this.#working = workingByLink.get(link) ?? new Set();
    workingByLink.set(link, this.#working);
  }

  onFirstEvent(): void {
    this.#working.add(this);
  }

  onClose(): void {
    this.#working.delete(this);
  }

  /** Call after each connection. `wasSilent`: it timed out before its first event. */
  onEnd(wasSilent: boolean, signal: AbortSignal): void {
    const isSuspect = wasSilent && this.#working.size === 0;
    if (isSuspect && this.#servesReads) {
      return warnOnce(
        "a watch receives nothing, although the node responds to reads: a proxy may be buffering its stream. " +
          "In nginx, set proxy_buffering off. See docs/operate/proxies.md",
      );
    }
    this.#servesReads = false;
    if (!isSuspect) return;
    this.#link.sendRead({ method: "GET", path: "/key/balsa/probe", signal, background: true }).then(
      () => (this.#servesReads = true),
      () => undefined,
    );
  }
}
