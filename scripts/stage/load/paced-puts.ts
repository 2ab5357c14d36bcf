/**
 * @module
 * Puts new keys at a fixed rate, as far as the node keeps up.
 */

import { randomBytes } from "node:crypto";
import { Agent } from "node:http";
import { call } from "../http-call.ts";

export interface PacedPutsOptions {
  readonly url: string;
  readonly prefix: string;
  readonly perSecond: number;
  readonly valueBytes: number;
  /** The limit on puts in flight. */
  readonly waitingMax: number;
}

const everyMs = 10;
/** Longer than any allowed wait. */
const timeoutMs = 60_000;

export class PacedPuts {
  readonly #options: PacedPutsOptions;
  readonly #agent = new Agent({ keepAlive: true });
  readonly #value: string;
  readonly #inFlight = new Set<Promise<void>>();
  readonly #timer: NodeJS.Timeout;
  #sinceMs: number = performance.now();
  #sent = 0;
  /** Acknowledged. */
  done = 0;
  /** Rejected, or of unknown outcome. */
  failed = 0;

  constructor(options: PacedPutsOptions) {
    this.#options = options;
    // Random bytes, because nodes compress what they store.
    this.#value = randomBytes(options.valueBytes).toString("base64").slice(0, options.valueBytes);
    this.#timer = setInterval(() => this.#send(), everyMs);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#inFlight);
    this.#agent.destroy();
  }

  /** Puts that are skipped at the in-flight limit are not sent later. */
  #send(): void {
    const { perSecond, waitingMax } = this.#options;
    let due = Math.floor(((performance.now() - this.#sinceMs) * perSecond) / 1_000);
    this.#sinceMs += (due * 1_000) / perSecond;
    for (; due > 0 && this.#inFlight.size < waitingMax; due -= 1) {
      const put = this.#put().finally(() => this.#inFlight.delete(put));
      this.#inFlight.add(put);
    }
  }

  async #put(): Promise<void> {
    const { url, prefix } = this.#options;
    this.#sent += 1;
    const headers = { "balsa-timeout": "60s" };
    const key = `${url}/key/${prefix}/${this.#sent}`;
    const response = await call({ agent: this.#agent, method: "PUT", url: key, headers, timeoutMs, body: this.#value });
    if (typeof response === "object" && response.status < 300) this.done += 1;
    else this.failed += 1;
  }
}
