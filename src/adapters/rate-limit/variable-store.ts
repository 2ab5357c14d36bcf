/**
 * @module
 * Counts in windows whose length each request brings along, so they cannot be aligned to the clock. A key's first
 * request starts its window, and sets the end. docs/reference/formats.md describes the layout.
 */

import type { ClientRateLimitInfo } from "express-rate-limit";
import { textOf } from "../../base/bytes.ts";
import type { CallOptions } from "../../client/call/call.ts";
import { type ClusterClock } from "../../client/call/cluster-clock.ts";
import { clockOf } from "../../client/internals.ts";
import type { StoreClient } from "../../client/store-client.ts";
import type { NamedEntry } from "../entries.ts";
import { withPrivateKeys } from "../private-keys.ts";
import { Updater } from "../updater.ts";
import { joinWindow, type Sharing, type Usage, type WindowRequest } from "./join-window.ts";
import { encodeCounterKey, graceMs } from "./windows.ts";

/** A key's windows, in the order of their ends: one for each limit that applies to the key. */
type Windows = readonly Usage[];

/** A century. It keeps a window "for ever" within the dates that a key's expiry takes. */
const windowMsMax = 100 * 365 * 86_400_000;

export class VariableWindowStore {
  readonly #client: StoreClient;
  readonly #options: CallOptions;
  readonly #clock: ClusterClock;
  readonly #folder: string;
  readonly #updater: Updater<Windows>;

  constructor(client: StoreClient, prefix: string, options: CallOptions) {
    this.#client = client;
    this.#options = options;
    this.#clock = clockOf(client);
    this.#folder = `${prefix}variable/`;
    this.#updater = new Updater<Windows>(client, {
      now: () => this.#clock.now(),
      read: (name) => this.#read(name),
      async write({ name, value }, { modRevision }) {
        const condition = modRevision === 0 ? "absent" : { modRevision };
        const expires = new Date(Math.max(0, ...value.map(({ resetAt }) => resetAt)) + graceMs);
        await client.put(name, JSON.stringify(value), { ...options, condition, expires });
      },
    });
  }

  /** Adds `by` to the key's count, which stays at 0 or above. `windowMs` selects the window, or starts one. */
  async add(key: string, by: number, windowMs: number, sharing: Sharing): Promise<ClientRateLimitInfo> {
    // A slow read must not move the end of a countdown.
    const request = { windowMs, endsAt: this.#clock.now() + windowMs, sharing };
    let usage: Usage = { windowMs, hits: 0, resetAt: 0 };
    const change = (current: NamedEntry<Windows>): NamedEntry<Windows> => {
      const added = addHits(current.value, request, by, this.#clock.now());
      // The updater may call this again, and returns nothing. The last call counts.
      usage = added.usage;
      return added.windows === current.value ? current : { name: current.name, value: added.windows };
    };
    const name = this.#folder + encodeCounterKey(key);
    await withPrivateKeys("rateLimitStore", this.#folder, async () => {
      if (by === 0) change(await this.#read(name));
      else await this.#updater.update(name, { isExpected: () => true, change });
    });
    return { totalHits: usage.hits, resetTime: this.#clock.processDateOf(usage.resetAt) };
  }

  async #read(name: string): Promise<NamedEntry<Windows> & { readonly modRevision: number }> {
    const item = await this.#client.get(name, this.#options);
    if (item === undefined) return { name, value: [], modRevision: 0 };
    return { name, value: JSON.parse(textOf(item.value)) as Windows, modRevision: item.modRevision };
  }
}

/** Returns the request's window as `usage`. If its count stays the same, `windows` is the given array. */
function addHits(
  windows: Windows,
  request: WindowRequest,
  by: number,
  now: number,
): { readonly windows: Windows; readonly usage: Usage } {
  const { windowMs } = request;
  const open = windows.filter(({ resetAt }) => resetAt > now);
  const { joined, others } = joinWindow(open, request);
  const before = joined?.hits ?? 0;
  const hits = Math.max(0, before + by);
  const resetAt = hits === 0 ? 0 : Math.ceil(now + Math.min(windowMs, windowMsMax));
  const usage = joined === undefined ? { windowMs, hits, resetAt } : { ...joined, hits };
  if (hits === before) return { windows, usage };
  return { windows: [...others, usage].sort((one, other) => one.resetAt - other.resetAt), usage };
}
