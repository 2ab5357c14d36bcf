/**
 * @module
 * The option `followMembers`: keeps a client's endpoints equal to the addresses of its cluster's members.
 */

import { sleep } from "../../base/async/timer.ts";
import type { ClientOptions } from "../check/client-options.ts";
import { OptionError } from "../support/call-error.ts";
import { baseOf, Endpoints, hasCredentials, pathPrefixOf } from "../transport/endpoints.ts";
import type { BufferedResponse } from "../transport/exchange.ts";
import type { Transport } from "../transport/transport.ts";
import { type Call, type CallHooks, read } from "./call.ts";
import { Caller, type CallerOptions } from "./caller.ts";
import { clusterIdHeader } from "./known-cluster.ts";
import { parseResponseObject } from "./response.ts";

const refreshMs = 2_000;
/** The minimum time between two refreshes, however many calls fail. */
const refreshMsMin = 100;
const request: Call = {
  method: "GET",
  path: "/cluster/endpoints",
  retryPolicy: read,
  timeoutMs: 1_000,
  background: true,
};

/** Ignores `followMembers`, so the console's bundle omits the follower. Throws an OptionError. */
export function callerOptionsOf(options: ClientOptions, transport: Transport, hooks: CallHooks): CallerOptions {
  const endpoints = new Endpoints(options.endpoints, transport.protocols, options);
  const { timeoutMs = 5_000, roundsMax = Number.POSITIVE_INFINITY } = options;
  return { transport, hooks, endpoints, timeoutMs, roundsMax, token: options.token?.trim() };
}

/** The caller of a client with these options. Throws an OptionError. */
export function createCaller(options: ClientOptions, transport: Transport, hooks: CallHooks): Caller {
  const config = callerOptionsOf(options, transport, hooks);
  const { endpoints } = config;
  if (options.followMembers !== true) return new Caller(config);
  const proxy = endpoints.seeds.find((url) => pathPrefixOf(url) !== "" || hasCredentials(url));
  if (proxy !== undefined)
    throw new OptionError(
      `followMembers connects to the members directly, but the endpoint ${baseOf(proxy)} has a path or user:password@`,
    );
  const caller: Caller = new Caller({ ...config, onEndpointFailure: () => follower.refreshSoon() });
  const follower = new MemberFollower(caller, endpoints, hooks);
  void follower.run();
  return caller;
}

/** One node's response. */
interface Listing {
  readonly source: URL;
  readonly response: BufferedResponse;
  readonly clusterId: string;
  /** Undefined if the node could not list the members, as without a leader. */
  readonly addresses: readonly string[] | undefined;
}

class MemberFollower {
  readonly #caller: Caller;
  readonly #endpoints: Endpoints;
  readonly #hooks: CallHooks;
  #wake: () => void = () => undefined;

  constructor(caller: Caller, endpoints: Endpoints, hooks: CallHooks) {
    this.#caller = caller;
    this.#endpoints = endpoints;
    this.#hooks = hooks;
  }

  refreshSoon(): void {
    this.#wake();
  }

  /** Refreshes until the client is closed, without keeping the process alive. Never rejects. */
  async run(): Promise<void> {
    const { closing, clock } = this.#caller;
    while (!closing.aborted) {
      const failed = new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
      // The endpoints stay as they are, and calls report their own errors.
      await this.#refresh().catch(() => undefined);
      await sleep(refreshMsMin, closing, { clock, background: true });
      await sleep(refreshMs - refreshMsMin, closing, { clock, background: true, until: failed });
    }
  }

  /** Tries the home endpoint, then the endpoint that responded last, then the other members, then the seeds. */
  async #refresh(): Promise<void> {
    const others: Listing[] = [];
    const home = this.#hooks.homeSource?.();
    if (home !== undefined && (await this.#refreshFrom([this.#endpoints.parse(home)], others))) return;
    const members = this.#endpoints.inOrder();
    if (await this.#refreshFrom(members.slice(0, 1), others)) return;
    if (await this.#refreshFrom(members.slice(1), others)) return;
    const seeds = await this.#seeds();
    const untried = seeds.filter((seed) => !members.some(({ href }) => href === seed.href));
    if (await this.#refreshFrom(untried, others)) return;
    // The cluster was replaced only if none of its nodes is left, and only a seed can name its successor.
    if (others.some((listing) => this.#isOwn(listing))) return;
    const candidates = others.filter(
      ({ source, addresses }) => addresses !== undefined && seeds.some(({ href }) => href === source.href),
    );
    if (candidates.length === 0) return;
    const { successorSource } = this.#hooks;
    const successorId = successorSource === undefined ? candidates[0]?.clusterId : await successorSource();
    const successor = candidates.find(({ clusterId }) => clusterId === successorId);
    if (successor !== undefined) this.#adopt(successor);
  }

  async #seeds(): Promise<readonly URL[]> {
    const { seeds } = this.#endpoints;
    try {
      const fresh = (await this.#hooks.seedSource?.()) ?? [];
      return [...seeds, ...fresh.map((text) => this.#endpoints.parse(text))];
    } catch {
      return seeds;
    }
  }

  /** Adopts the first list of this client's cluster, and returns whether there was one. Collects the other responses. */
  async #refreshFrom(sources: readonly URL[], others: Listing[]): Promise<boolean> {
    const attempts = sources.map(async (source) => {
      const listing = await this.#list(source);
      if (listing.addresses !== undefined && this.#isOwn(listing)) return listing;
      others.push(listing);
      throw new Error("the node has no list of this cluster's members");
    });
    const listing = await Promise.any(attempts).catch(() => undefined);
    if (listing !== undefined) this.#adopt(listing);
    return listing !== undefined;
  }

  /** Throws unless a node of some cluster responds. */
  async #list(source: URL): Promise<Listing> {
    const response = await this.#caller.callAtSeed(source, request);
    const clusterId = response.headers.get(clusterIdHeader);
    if (clusterId === undefined) throw new Error("the response names no cluster");
    const { endpoints } = response.status === 200 ? parseResponseObject(response) : { endpoints: undefined };
    return { source, response, clusterId, addresses: Array.isArray(endpoints) ? endpoints.map(String) : undefined };
  }

  #isOwn({ response }: Listing): boolean {
    return !this.#caller.clusters.current.isForeign(response);
  }

  #adopt({ source, response, clusterId, addresses = [] }: Listing): void {
    const { clusters } = this.#caller;
    this.#endpoints.replace(clusterId, source, addresses);
    clusters.observe(response, clusters.current);
  }
}
