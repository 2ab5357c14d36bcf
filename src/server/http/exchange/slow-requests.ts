/**
 * @module
 * The slow-request log: one line for each request, with the time of each stage, up to a rate limit.
 *
 * The details come from what batches and shared counters record anyway. So a fast request costs one comparison more,
 * and the times are accurate to one step.
 */

import type { ServiceRequest } from "../../service/request.ts";
import { loggedTarget } from "./logged-target.ts";
import type { HttpRequest } from "./message.ts";

type SlowRequestFields = Readonly<Record<string, string | number>>;

interface TimedRequest extends Pick<ServiceRequest, "startedAtMs" | "ticket" | "milestones"> {
  readonly request: HttpRequest;
  readonly receivedAtMs: number | undefined;
}

/** Maximum lines per second; the rest are only counted. */
const linesMax = 10;
const windowMs = 1_000;
/** Maximum characters of a request's target. */
const targetMax = 200;

export class SlowRequests {
  /** A plain number, because every request is compared with it. Infinite if logging is off. */
  readonly thresholdMs: number;
  readonly #log: (message: string, fields: SlowRequestFields) => void;
  #windowFromMs = 0;
  #lines = 0;
  #suppressed = 0;

  /** A threshold of 0 turns logging off. */
  constructor(thresholdMs: number, log: (message: string, fields: SlowRequestFields) => void) {
    this.thresholdMs = thresholdMs === 0 ? Number.POSITIVE_INFINITY : thresholdMs;
    this.#log = log;
  }

  /** Call only for a request that took at least `thresholdMs`. */
  onResponded(exchange: TimedRequest, status: number, nowMs: number): void {
    this.#report(exchange, `was answered ${status}`, nowMs, { status });
  }

  /** Logs a request whose client disconnected before the response, if it had waited at least `thresholdMs`. */
  onAbandoned(exchange: TimedRequest, nowMs: number): void {
    if (nowMs - exchange.startedAtMs >= this.thresholdMs) this.#report(exchange, "was abandoned by its client", nowMs);
  }

  /** Called about once a second. Logs the number of suppressed lines, even if no other slow request follows. */
  sweep(nowMs: number): void {
    if (nowMs - this.#windowFromMs >= windowMs) this.#closeWindow();
  }

  #report(exchange: TimedRequest, outcome: string, nowMs: number, details?: SlowRequestFields): void {
    if (!this.#admit(nowMs)) return;
    const { method = "", url = "", socket } = exchange.request;
    const logged = loggedTarget(url);
    const target = logged.length > targetMax ? `${logged.slice(0, targetMax)}…` : logged;
    const fields = { method, target, client: socket.remoteAddress ?? "", ...details, ...stagesOf(exchange, nowMs) };
    this.#log(`${method} ${target} ${outcome} after ${fields.totalMs} ms`, fields);
  }

  #admit(nowMs: number): boolean {
    if (nowMs - this.#windowFromMs >= windowMs) {
      this.#closeWindow();
      this.#windowFromMs = nowMs;
    }
    if (this.#lines >= linesMax) {
      this.#suppressed += 1;
      return false;
    }
    this.#lines += 1;
    return true;
  }

  #closeWindow(): void {
    const leftOut = this.#suppressed;
    this.#lines = 0;
    this.#suppressed = 0;
    if (leftOut > 0) this.#log(`${leftOut} more requests took over ${this.thresholdMs} ms`, { leftOut });
  }
}

/** Stage durations in whole milliseconds. Stages that the request did not reach are omitted; the last one ends now. */
function stagesOf(exchange: TimedRequest, nowMs: number): { readonly totalMs: number } & SlowRequestFields {
  const { startedAtMs, receivedAtMs = startedAtMs, ticket, milestones } = exchange;
  const between = (fromMs: number, toMs: number): number => Math.max(0, Math.round(toMs - fromMs));
  const totalMs = between(startedAtMs, nowMs);
  if (ticket === undefined) return { totalMs };
  const receiveMs = between(startedAtMs, receivedAtMs);
  if (milestones === null) return { totalMs, receiveMs, queueMs: between(receivedAtMs, nowMs) };
  const { requestedAtMs, decidedAtMs } = milestones;
  // If a result or a deadline decided the request before raft responded, all that time counts as raft's.
  const acceptedAtMs = milestones.acceptedAtMs === 0 ? decidedAtMs : milestones.acceptedAtMs;
  return {
    totalMs,
    receiveMs,
    queueMs: between(receivedAtMs, requestedAtMs),
    raftMs: between(requestedAtMs, acceptedAtMs),
    applyMs: between(acceptedAtMs, decidedAtMs),
    answerMs: between(decidedAtMs, nowMs),
  };
}
