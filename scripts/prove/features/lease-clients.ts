/**
 * @module
 * Clients that grant leases with keys, keep some alive, and record when each is seen to expire.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { tryFetch } from "../../stage/http-call.ts";
import { now } from "../../stage/load/load-protocol.ts";
import type { StagedNode } from "../../stage/stage.ts";

export interface ObservedLease {
  readonly name: string;
  readonly ttlMs: number;
  /** Request and response time of the latest acknowledged grant or renewal. */
  renewedFrom: number;
  renewedBy: number;
  readonly isKeptAlive: boolean;
  /** Request and response time of the first listing without the lease's keys; null while they exist. */
  ended: { readonly from: number; readonly by: number } | null;
}

const keysEach = 3;
const keepAliveEveryMs = 700;
const listEveryMs = 50;
const failurePauseMs = 20;
const requestMsMax = 3_000;
const prefix = "leased/";

export class LeaseClients {
  readonly leases: ObservedLease[] = [];
  /** An example of a listing that had only some keys of a lease. */
  torn: string | null = null;
  /** The number of successful listings. */
  listings = 0;
  readonly #nodes: readonly StagedNode[];
  readonly #keepAliveLoops: Promise<void>[] = [];
  readonly #watcher: Promise<void>;
  #isKeepAliveStopped = false;
  #isStopped = false;

  constructor(nodes: readonly StagedNode[]) {
    this.#nodes = nodes;
    this.#watcher = this.#watch();
  }

  /** Resolves once the lease is granted and all its keys are put. */
  async grant(ttlMs: number, isKeptAlive: boolean): Promise<void> {
    const granted = await this.#postWithRetries("/lease", JSON.stringify({ ttl: `${ttlMs}ms` }));
    const { id } = JSON.parse(granted.body) as { readonly id: string };
    const name = `${prefix}${id}/`;
    const lease: ObservedLease = {
      name,
      ttlMs,
      renewedFrom: granted.from,
      renewedBy: granted.by,
      isKeptAlive,
      ended: null,
    };
    if (isKeptAlive) this.#keepAliveLoops.push(this.#keepAlive(id, lease));
    const then = Array.from({ length: keysEach }, (_, at) => ({ put: { key: `${name}${at}`, value: "x", lease: id } }));
    await this.#postWithRetries("/txn", JSON.stringify({ if: [], then }));
    this.leases.push(lease);
  }

  /** Stops the renewals, so that those leases expire after their time to live. */
  async stopKeepAlives(): Promise<void> {
    this.#isKeepAliveStopped = true;
    await Promise.all(this.#keepAliveLoops);
  }

  get areAllEnded(): boolean {
    return this.leases.every(({ ended }) => ended !== null);
  }

  async stop(): Promise<void> {
    await this.stopKeepAlives();
    this.#isStopped = true;
    await this.#watcher;
  }

  async #keepAlive(id: string, lease: ObservedLease): Promise<void> {
    for (let at = 0; !this.#isKeepAliveStopped; at += 1) {
      const from = now();
      const response = await this.#send(at, `/lease/${id}/keepalive`, { method: "POST" });
      if (response?.status === 200) {
        lease.renewedFrom = from;
        lease.renewedBy = now();
      }
      await sleep(response?.status === 200 ? keepAliveEveryMs : failurePauseMs);
    }
  }

  #send(at: number, path: string, init: RequestInit): ReturnType<typeof tryFetch> {
    return tryFetch(`${this.#nodes[at % this.#nodes.length]?.url}${path}`, init, requestMsMax);
  }

  /** One listing shows all leases at one revision. */
  async #watch(): Promise<void> {
    for (let at = 0; !this.#isStopped; at += 1) {
      const from = now();
      // Only leases whose keys were all put before this listing is sent.
      const live = this.leases.filter(({ ended }) => ended === null);
      const response = await this.#send(at, `/keys?prefix=${prefix}&values=false&limit=10000`, {
        method: "GET",
      });
      if (response?.status === 200) this.#note(live, JSON.parse(response.body) as Listing, { from, by: now() });
      await sleep(listEveryMs);
    }
  }

  #note(live: readonly ObservedLease[], { items, cursor }: Listing, when: { from: number; by: number }): void {
    if (cursor !== undefined) throw new Error("the experiment has more keys than one page shows");
    this.listings += 1;
    const count = new Map<string, number>();
    for (const { key } of items) {
      const name = key.slice(0, key.lastIndexOf("/") + 1);
      count.set(name, (count.get(name) ?? 0) + 1);
    }
    for (const lease of live) {
      const found = count.get(lease.name) ?? 0;
      if (found === 0) lease.ended = when;
      else if (found < keysEach) this.torn ??= `${found} of ${keysEach} keys of ${lease.name}`;
    }
  }

  /**
   * Retries on one node after another until it succeeds. A grant whose response is lost leaves a lease without keys.
   */
  async #postWithRetries(path: string, body: string): Promise<{ body: string; from: number; by: number }> {
    for (let at = 0; ; at += 1) {
      const from = now();
      const response = await this.#send(at, path, { method: "POST", body });
      if (response !== null && response.status < 300) return { body: response.body, from, by: now() };
      if (response !== null && response.status < 500)
        throw new Error(`${path} returned ${response.status}: ${response.body}`);
      await sleep(failurePauseMs);
    }
  }
}

interface Listing {
  readonly items: readonly { readonly key: string }[];
  readonly cursor?: string;
}
