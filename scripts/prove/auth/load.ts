/**
 * @module
 * Load through the client library while the cluster's TLS and token options change. Records the failures.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import type { BalsaClient } from "../../../src/client/balsa-client.ts";

export class ClientLoad {
  calls = 0;
  readonly failures: string[] = [];
  #client: BalsaClient;
  #isStopped = false;
  readonly #loops: Promise<unknown>;

  constructor(client: BalsaClient, programs: number) {
    this.#client = client;
    this.#loops = Promise.all(Array.from({ length: programs }, (_, at) => this.#run(`a/program-${at}`)));
  }

  /** Later calls use this client. */
  use(client: BalsaClient): void {
    this.#client = client;
  }

  /** Resolves after `count` more calls have completed. */
  async more(count: number): Promise<void> {
    const target = this.calls + count;
    while (this.calls < target) await sleep(20);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#loops;
  }

  /** Alternates a write and a read that must see it. */
  async #run(key: string): Promise<void> {
    for (let round = 1; !this.#isStopped; round++) {
      await this.#count(async () => {
        await this.#client.put(key, String(round));
      });
      await this.#count(async () => {
        const value = await this.#client.getText(key);
        if (value !== String(round)) throw new Error(`${key} is ${value}, and ${round} was written`);
      });
    }
  }

  async #count(call: () => Promise<void>): Promise<void> {
    try {
      await call();
    } catch (cause) {
      this.failures.push(messageOf(cause));
    }
    this.calls += 1;
  }
}
