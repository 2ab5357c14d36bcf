/**
 * @module
 * A request that waits for the responses of the other servers.
 */

import { randomBytes } from "node:crypto";
import { type ClockTimer, systemClock } from "../../base/async/clock.ts";
import { setResponseTimer } from "../../base/async/response-timer.ts";
import { anonymous, type MessageOrigin, type Request, type Response, types } from "./message.ts";

const defaultTimeoutMs = 5_000;
/** Outlasts the key of a crashed server in the registry, so that its successor's first questions succeed. */
const discoveryTimeoutMs = 20_000;

export interface QuestionOptions {
  request(requestId: string): Request;
  /** Returns whether the response completes those of its sender. */
  onResponse(response: MessageOrigin & Response): boolean;
  /** Default: 5 s after the discovery, which each part of a list of sockets renews. */
  readonly timeoutMs?: number | undefined;
}

export function randomId(): string {
  return randomBytes(8).toString("hex");
}

export class Question {
  readonly id: string = randomId();
  /** Resolves when all servers have responded or gone. */
  readonly done: Promise<void>;
  readonly #options: QuestionOptions;
  readonly #missing: Set<string>;
  readonly #finished = new Set<string>();
  /** Whether further servers may be found, whose responses are needed too. */
  #isOpen = true;
  #isSettled = false;
  #timer: ClockTimer;
  #settle: (error?: unknown) => void = () => undefined;

  constructor(options: QuestionOptions, servers: Iterable<string>) {
    this.#options = options;
    this.#missing = new Set(servers);
    this.#timer = this.#startTimer();
    this.done = new Promise((resolve, reject) => {
      this.#settle = (error) => {
        this.#isSettled = true;
        this.#timer.cancel();
        if (error === undefined) resolve();
        else reject(error);
      };
    });
  }

  /** Also waits for this server. */
  expect(uid: string): void {
    if (!this.#finished.has(uid)) this.#missing.add(uid);
  }

  /** All servers are known. */
  seal(): void {
    this.#isOpen = false;
    this.#renewTimer();
    this.#check();
  }

  /** Waits no longer for this server. */
  finish(uid: string): void {
    this.#finished.add(uid);
    this.#missing.delete(uid);
    this.#check();
  }

  fail(cause: unknown): void {
    this.#settle(cause);
  }

  onResponse(response: MessageOrigin & Response): void {
    const part = response.type === types.sockets ? response.data : undefined;
    if (part?.error !== undefined) return this.fail(new Error(`a server cannot send its sockets: ${part.error}`));
    if (part?.from !== undefined) this.#renewTimer();
    const uid = part?.from ?? response.uid;
    if (this.#options.onResponse(response) && response.uid !== anonymous) this.finish(uid);
    else if (uid !== anonymous) this.expect(uid);
  }

  #check(): void {
    if (!this.#isOpen && this.#missing.size === 0) this.#settle();
  }

  #renewTimer(): void {
    if (this.#isSettled || this.#options.timeoutMs !== undefined) return;
    this.#timer.cancel();
    this.#timer = this.#startTimer();
  }

  /** Uses the system's clock, like the timeouts of Socket.IO itself. */
  #startTimer(): ClockTimer {
    const { timeoutMs = this.#isOpen ? discoveryTimeoutMs : defaultTimeoutMs } = this.#options;
    return setResponseTimer(systemClock, timeoutMs, () => {
      const reason = this.#isOpen ? "not all servers are found yet" : `missing ${this.#missing.size} responses`;
      this.fail(new Error(`timeout reached: ${reason}`));
    });
  }
}
