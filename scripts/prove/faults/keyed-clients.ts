/**
 * @module
 * Clients that increment counters, and retry each write on another node with the same request id until it gets a
 * response. A request id is an idempotency key, or a sequence number in a session that a counter's clients share.
 */

import { randomInt, randomUUID } from "node:crypto";
import { Agent } from "node:http";
import { sleep } from "../../../src/base/async/timer.ts";
import { WriteSession } from "../../../src/client/call/write-names.ts";
import { type CallAnswer, call } from "../../stage/http-call.ts";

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
  repeatedRefused: number;
  /** Conditions that failed because another client wrote first. */
  conflicts: number;
  /** The first unexpected response; null if there was none. */
  odd: string | null;
}

interface Ask {
  readonly method: "PUT" | "POST";
  readonly path: string;
  readonly body: string;
  readonly headers: Readonly<Record<string, string>>;
}

const callTimeoutMs = 8_000;
/** Write timeouts are short, so that many expire while the command is in flight. */
const timeoutMsMin = 4;
const timeoutMsMax = 250;
const repeatPauseMs = 20;

/** Identifies a write across retries: its own Idempotency-Key, or a number in a session that several clients share. */
export interface WriteName {
  /** The header fields of each attempt. */
  readonly fields: () => Readonly<Record<string, string>>;
  /** Called once the write will not be retried. */
  readonly settle: () => void;
}

export type NameWrite = () => Promise<WriteName>;

function nameByKey(): Promise<WriteName> {
  const key = randomUUID();
  return Promise.resolve({ fields: () => ({ "idempotency-key": key }), settle: () => undefined });
}

/** Numbers the writes of one session. `open` returns the session's id, and is called once. */
export function numberIn(open: () => Promise<string>): NameWrite {
  let opening: Promise<WriteSession> | undefined;
  return async () => {
    opening ??= open().then((id) => new WriteSession(id));
    const session = await opening;
    const number = session.take();
    return {
      fields: () => ({ "balsa-session": session.placeOf(number) }),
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
    repeatedRefused: 0,
    conflicts: 0,
    odd: null,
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
      const name = counter.names === "keys" ? nameByKey : numberIn(() => this.#openSession());
      return Array.from({ length: clientsPerCounter }, () => this.#count(counter, name));
    });
  }

  /** Resolves when every started operation has a response. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all(this.#running);
    this.#agent.destroy();
  }

  async #count(counter: Counter, name: NameWrite): Promise<void> {
    while (!this.#stopping) if (await this.#increment(counter, name)) counter.acknowledged += 1;
  }

  async #increment({ kind, key }: Counter, name: NameWrite): Promise<boolean> {
    switch (kind) {
      case "put":
        return isPut(await this.#settle({ method: "PUT", path: `/key/${key}`, body: randomUUID(), headers: {} }, name));
      case "transaction": {
        // Two keys, so that half a transaction would show as well.
        const put = (name: string) => ({ put: { key: name, value: randomUUID() } });
        const body = JSON.stringify({ if: [], then: [put(key), put(twinOf(key))] });
        const headers = { "content-type": "application/json" };
        const answer = await this.#settle({ method: "POST", path: "/txn", body, headers }, name);
        if (answer.status !== 200) this.#noteOdd(answer);
        return answer.status === 200;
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
  async #settle(ask: Ask, nameWrite: NameWrite): Promise<CallAnswer> {
    const name = await nameWrite();
    const answer = await this.#repeat(ask, name);
    name.settle();
    return answer;
  }

  async #repeat(ask: Ask, name: WriteName): Promise<CallAnswer> {
    for (let at = randomInt(this.#urls.length); ; at += 1) {
      this.counts.sent += 1;
      const headers = {
        ...ask.headers,
        ...name.fields(),
        "balsa-timeout": `${randomInt(timeoutMsMin, timeoutMsMax)}ms`,
      };
      const url = `${this.#urls[at % this.#urls.length]}${ask.path}`;
      const answer = await call({ ...ask, agent: this.#agent, url, headers, timeoutMs: callTimeoutMs });
      if (typeof answer === "object" && answer.status < 500) {
        if (answer.status === 412) this.counts.conflicts += 1;
        else if (answer.status >= 300) this.#noteOdd(answer);
        return answer;
      }
      const refused = answer === "refused" || (typeof answer === "object" && answer.body.includes('"not-applied"'));
      this.counts[refused ? "repeatedRejected" : "repeatedUnknown"] += 1;
      if (!refused && "balsa-session" in name.fields()) this.counts.repeatedInSession += 1;
      await sleep(refused ? repeatPauseMs : 0);
    }
  }

  /** Retries, because a new cluster offers sessions only once all members are known to support them. */
  async #openSession(): Promise<string> {
    for (let at = randomInt(this.#urls.length); ; at += 1) {
      const url = `${this.#urls[at % this.#urls.length]}/session`;
      const headers = { "balsa-session": "new" };
      const answer = await call({ agent: this.#agent, method: "POST", url, headers, timeoutMs: callTimeoutMs });
      if (typeof answer === "object" && answer.status === 201) return (JSON.parse(answer.body) as { id: string }).id;
      await sleep(repeatPauseMs);
    }
  }

  async #read(key: string): Promise<CallAnswer> {
    for (let at = randomInt(this.#urls.length); ; at += 1) {
      const url = `${this.#urls[at % this.#urls.length]}/key/${key}`;
      const answer = await call({ agent: this.#agent, method: "GET", url, timeoutMs: callTimeoutMs });
      if (typeof answer === "object" && (answer.status === 200 || answer.status === 404)) return answer;
      await sleep(repeatPauseMs);
    }
  }

  #noteOdd({ status, body }: CallAnswer): void {
    this.counts.odd ??= `${status} ${body.slice(0, 200)}`;
  }
}

/** The other key that a transaction puts. */
export function twinOf(key: string): string {
  return `${key}-twin`;
}

function isPut({ status }: CallAnswer): boolean {
  return status === 204;
}
