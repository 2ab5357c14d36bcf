/**
 * @module
 * Clients that increment counters, and retry each write on another node with the same request id until it gets a
 * response. A request id is an idempotency key, or a sequence number in a session that a counter's clients share.
 */

import { randomInt, randomUUID } from "node:crypto";
import { Agent } from "node:http";
import { sleep } from "../../../src/base/async/timer.ts";
import { NumberedWrites } from "../../../src/client/call/request-ids.ts";
import { type CallResponse, call, wasNotApplied } from "../../stage/http-call.ts";

/** The operation that increments a counter. */
export type CounterKind = "put" | "compareAndSet" | "transaction";

export interface Counter {
  readonly kind: CounterKind;
  readonly key: string;
  /** The kind of request id that its writes use. */
  readonly names: "keys" | "session";
  /** Increments that were acknowledged. */
  acknowledged: number;
}

export interface KeyedCounts {
  /** All requests, including first attempts. */
  sent: number;
  /** Retries after a timeout, a lost connection, or an error of unknown outcome. */
  repeatedUnknown: number;
  /** The part of `repeatedUnknown` that used a session. */
  repeatedInSession: number;
  /** Retries of writes that were certainly not applied. */
  repeatedRejected: number;
  /** Conditions that failed because another client wrote first. */
  conflicts: number;
  /** The first unexpected response; null if there was none. */
  unexpected: string | null;
}

interface WriteRequest {
  readonly method: "PUT" | "POST";
  readonly path: string;
  readonly body: string;
  readonly headers: Readonly<Record<string, string>>;
}

const callTimeoutMs = 8_000;
/** Write timeouts are short, so that many expire while the command is in flight. */
const timeoutMsMin = 4;
const timeoutMsMax = 250;
const retryPauseMs = 20;

/** Identifies a write across retries: its own Idempotency-Key, or a number in a session that several clients share. */
export interface RequestId {
  /** The header fields of each attempt. */
  readonly fields: () => Readonly<Record<string, string>>;
  /** Called once the write will not be retried. */
  readonly settle: () => void;
}

export type NextRequestId = () => Promise<RequestId>;

function newIdempotencyKey(): Promise<RequestId> {
  const key = randomUUID();
  return Promise.resolve({ fields: () => ({ "idempotency-key": key }), settle: () => undefined });
}

/** Numbers the writes of one session. `open` returns the session's id, and is called once. */
export function sessionRequestIds(open: () => Promise<string>): NextRequestId {
  let opening: Promise<NumberedWrites> | undefined;
  return async () => {
    opening ??= open().then((id) => new NumberedWrites(id));
    const session = await opening;
    const number = session.assign();
    return {
      fields: () => ({ "balsa-session": session.headerOf(number) }),
      settle: () => session.settle(number),
    };
  };
}

export class KeyedClients {
  readonly counters: readonly Counter[];
  readonly counts: KeyedCounts = {
    sent: 0,
    repeatedUnknown: 0,
    repeatedInSession: 0,
    repeatedRejected: 0,
    conflicts: 0,
    unexpected: null,
  };
  readonly #urls: readonly string[];
  readonly #agent = new Agent({ keepAlive: true, maxSockets: Number.POSITIVE_INFINITY });
  readonly #running: readonly Promise<void>[];
  #stopping = false;

  /** `clientsPerCounter` clients compete for each counter. */
  constructor(urls: readonly string[], counters: readonly Omit<Counter, "acknowledged">[], clientsPerCounter: number) {
    this.#urls = urls;
    this.counters = counters.map((counter) => ({ ...counter, acknowledged: 0 }));
    this.#running = this.counters.flatMap((counter) => {
      const name = counter.names === "keys" ? newIdempotencyKey : sessionRequestIds(() => this.#openSession());
      return Array.from({ length: clientsPerCounter }, () => this.#count(counter, name));
    });
  }

  /** Resolves when every started operation has a response. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#running);
    this.#agent.destroy();
  }

  async #count(counter: Counter, name: NextRequestId): Promise<void> {
    while (!this.#stopping) if (await this.#increment(counter, name)) counter.acknowledged += 1;
  }

  async #increment({ kind, key }: Counter, name: NextRequestId): Promise<boolean> {
    switch (kind) {
      case "put":
        return isPut(await this.#settle({ method: "PUT", path: `/key/${key}`, body: randomUUID(), headers: {} }, name));
      case "transaction": {
        // Two keys, so that half a transaction would show as well.
        const put = (name: string) => ({ put: { key: name, value: randomUUID() } });
        const body = JSON.stringify({ if: [], then: [put(key), put(twinOf(key))] });
        const headers = { "content-type": "application/json" };
        const response = await this.#settle({ method: "POST", path: "/txn", body, headers }, name);
        if (response.status !== 200) this.#recordUnexpected(response);
        return response.status === 200;
      }
      case "compareAndSet": {
        const found = await this.#read(key);
        const value = found.status === 404 ? 0 : Number(found.body);
        const headers: Record<string, string> =
          found.status === 404 ? { "if-none-match": "*" } : { "if-match": found.headers.etag ?? "" };
        return isPut(await this.#settle({ method: "PUT", path: `/key/${key}`, body: `${value + 1}`, headers }, name));
      }
    }
  }

  /** Retries the write until its outcome is known. */
  async #settle(request: WriteRequest, nextRequestId: NextRequestId): Promise<CallResponse> {
    const name = await nextRequestId();
    for (let at = randomInt(this.#urls.length); ; at += 1) {
      this.counts.sent += 1;
      const headers = {
        ...request.headers,
        ...name.fields(),
        "balsa-timeout": `${randomInt(timeoutMsMin, timeoutMsMax)}ms`,
      };
      const url = `${this.#urls[at % this.#urls.length]}${request.path}`;
      const response = await call({ ...request, agent: this.#agent, url, headers, timeoutMs: callTimeoutMs });
      if (typeof response === "object" && response.status < 500) {
        if (response.status === 412) this.counts.conflicts += 1;
        else if (response.status >= 300) this.#recordUnexpected(response);
        name.settle();
        return response;
      }
      const isNotApplied = wasNotApplied(response);
      this.counts[isNotApplied ? "repeatedRejected" : "repeatedUnknown"] += 1;
      if (!isNotApplied && "balsa-session" in name.fields()) this.counts.repeatedInSession += 1;
      await sleep(isNotApplied ? retryPauseMs : 0);
    }
  }

  /** Retries, because a new cluster offers sessions only once all members are known to support them. */
  async #openSession(): Promise<string> {
    for (let at = randomInt(this.#urls.length); ; at += 1) {
      const url = `${this.#urls[at % this.#urls.length]}/session`;
      const headers = { "balsa-session": "new" };
      const response = await call({ agent: this.#agent, method: "POST", url, headers, timeoutMs: callTimeoutMs });
      if (typeof response === "object" && response.status === 201)
        return (JSON.parse(response.body) as { id: string }).id;
      await sleep(retryPauseMs);
    }
  }

  async #read(key: string): Promise<CallResponse> {
    for (let at = randomInt(this.#urls.length); ; at += 1) {
      const url = `${this.#urls[at % this.#urls.length]}/key/${key}`;
      const response = await call({ agent: this.#agent, method: "GET", url, timeoutMs: callTimeoutMs });
      if (typeof response === "object" && (response.status === 200 || response.status === 404)) return response;
      await sleep(retryPauseMs);
    }
  }

  #recordUnexpected({ status, body }: CallResponse): void {
    this.counts.unexpected ??= `${status} ${body.slice(0, 200)}`;
  }
}

/** The other key that a transaction puts. */
export function twinOf(key: string): string {
  return `${key}-twin`;
}

function isPut({ status }: CallResponse): boolean {
  return status === 204;
}
