/**
 * @module
 * A key for each running server. It tells a new server which others to wait for, or that it is alone.
 */

import { textOf } from "../../base/bytes.ts";
import { keysIn } from "../../client/api/transaction.ts";
import { stayListed } from "../../client/recipes/registry.ts";
import { hasCode } from "../../client/support/thrown.ts";
import type { TaskRuntime } from "../../client/tasks/runtime.ts";
import type { Task } from "../../client/tasks/task.ts";
import { label } from "./bus.ts";

const ttlMs = 10_000;
/** The most keys that a transaction returns. */
const serversMax = 10_000;

export interface ServerRegistration extends Task {
  /** Resolves when the key is first written, or on `stop`. */
  readonly written: Promise<void>;
}

export class Registry {
  readonly #runtime: TaskRuntime;
  readonly #prefix: string;

  constructor(runtime: TaskRuntime, prefix: string) {
    this.#runtime = runtime;
    this.#prefix = `${prefix}servers/`;
  }

  register(uid: string, onError: (cause: unknown) => void): ServerRegistration {
    const key = `${this.#prefix}${uid}`;
    const { promise: written, resolve: markWritten } = Promise.withResolvers<void>();
    // A watch would report its shortage to `onError`, which warns of lost messages.
    const registration = { key, value: "", ttlMs, isWatched: false, onListed: markWritten, onFailure: () => false };
    const task = this.#runtime.start(label, { onError }, (context) =>
      stayListed(this.#runtime, context, registration).catch((cause: unknown) => {
        // No message is lost with the lease, and the next attempt gets another.
        if (!hasCode(cause, "LEASE_NOT_FOUND")) throw cause;
      }),
    );
    const stop = (): Promise<void> => {
      markWritten();
      return task.stop();
    };
    return { stop, written };
  }

  async list(signal: AbortSignal): Promise<string[]> {
    const range = { prefix: this.#prefix, values: false, limit: serversMax };
    const { results } = await this.#runtime.txn({ then: [{ range }] }, { signal });
    return keysIn(results?.[0]).map(({ key }) => textOf(key).slice(this.#prefix.length));
  }
}
