/**
 * @module
 * Counts in windows whose length each request brings along, so they cannot be aligned to the clock. A key's first
 * request starts its window, and sets the end. docs/reference/formats.md describes the layout.
 */

import type { ClientRateLimitInfo } from "express-rate-limit";
import type { Clock } from "../../base/async/clock.ts";
import type { CallOptions } from "../../client/call/call.ts";
import { clockOf } from "../../client/internals.ts";
import type { StoreClient } from "../../client/store-client.ts";
import { textOf } from "../../client/support/bytes.ts";
import type { Entry } from "../entries.ts";
import { withPrivateKeys } from "../private-keys.ts";
import { Updater } from "../updater.ts";
import { graceMs, nameOf } from "./windows.ts";

interface Usage {
  readonly hits: number;
  /** Milliseconds since 1970. */
  readonly resetAt: number;
}

const unused: Usage = { hits: 0, resetAt: 0 };
/** A century. It keeps a window "for ever" within the dates that a key's expiry takes. */
const windowMsMax = 100 * 365 * 86_400_000;

export class VariableWindowStore {
  readonly #client: StoreClient;
  readonly #options: CallOptions;
  readonly #clock: Clock;
  readonly #folder: string;
  readonly #updater: Updater<Usage>;

  constructor(client: StoreClient, prefix: string, options: CallOptions) {
    this.#client = client;
    this.#options = options;
    this.#clock = clockOf(client);
    this.#folder = `${prefix}variable/`;
    this.#updater = new Updater<Usage>({
      now: () => this.#clock.now(),
      read: (name) => this.#read(name),
      async write({ name, value }, { modRevision }) {
        const condition = modRevision === 0 ? "absent" : { modRevision };
        const expires = new Date(value.resetAt + graceMs);
        await client.put(name, JSON.stringify(value), { ...options, condition, expires });
      },
    });
  }

  /** Adds `by` to the key's count, which stays at 0 or above. `windowMs` applies only if this starts a window. */
  async add(key: string, by: number, windowMs: number): Promise<ClientRateLimitInfo> {
    let usage = unused;
    const change = (current: Entry<Usage>): Entry<Usage> => {
      const now = this.#clock.now();
      const before = current.value.resetAt > now ? current.value : unused;
      const hits = Math.max(0, before.hits + by);
      const resetAt = before === unused ? Math.ceil(now + Math.min(windowMs, windowMsMax)) : before.resetAt;
      usage = hits === before.hits ? before : { hits, resetAt };
      return usage === before ? current : { name: current.name, value: usage };
    };
    const name = this.#folder + nameOf(key);
    await withPrivateKeys("rateLimitStore", this.#folder, async () => {
      if (by === 0) change(await this.#read(name));
      else await this.#updater.update(name, { isExpected: () => true, change });
    });
    return { totalHits: usage.hits, resetTime: new Date(usage.resetAt) };
  }

  async #read(name: string): Promise<Entry<Usage> & { readonly modRevision: number }> {
    const item = await this.#client.get(name, this.#options);
    if (item === undefined) return { name, value: unused, modRevision: 0 };
    return { name, value: JSON.parse(textOf(item.value)) as Usage, modRevision: item.modRevision };
  }
}
