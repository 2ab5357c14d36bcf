/**
 * @module
 * What is read of caches: values, and `/cache`, where groups show their settings and counters.
 */

import type { PortTls, TlsPort } from "../../../base/tls/mode.ts";
import { CacheGroups, type NamedCounts } from "../../cache/groups.ts";
import { HttpCaller } from "../../cache/http-call.ts";
import { groupIn } from "../../cache/key.ts";
import { Peers } from "../../cache/peers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import type { PendingRequests } from "../exchange/pending-requests.ts";
import { parseQuery } from "../exchange/query.ts";
import { CacheReads, noSuchGroup } from "./reads.ts";

const noParameters: readonly string[] = [];

export class CacheRequests {
  readonly groups: CacheGroups;
  /** Of origins. */
  readonly #caller: HttpCaller;
  readonly #peers: Peers;
  readonly #reads: CacheReads;

  constructor(requests: PendingRequests) {
    const { backend, options } = requests;
    const members = (): ReturnType<typeof backend.members> => backend.members();
    const credentialsOf = (port: TlsPort): PortTls => backend.credentialsOf(port);
    // Half for each, with TLS or without.
    const connectionsMax = Math.max(1, Math.floor(options.cacheConnectionsMax / 2));
    this.#caller = new HttpCaller(connectionsMax);
    const warn = (message: string): void => backend.warn(message, {});
    this.#peers = new Peers({ ...options, connectionsMax, members, credentialsOf, warn });
    this.groups = new CacheGroups({
      ...options,
      documents: backend.settings,
      loadFromProgram: (group, key, timeoutMs) => backend.loadFromProgram(group, key, timeoutMs),
      view: () => backend.view(),
      peers: this.#peers,
      caller: this.#caller,
    });
    this.#reads = new CacheReads(requests, this.groups, this.#peers);
  }

  get counts(): readonly NamedCounts[] {
    return this.groups.counts;
  }

  stop(): void {
    this.groups.close();
    this.#peers.close();
    this.#caller.close();
  }

  onGet(exchange: Exchange, path: string, query: string): void {
    this.#reads.onGet(exchange, path, query);
  }

  onForget(exchange: Exchange, path: string, query: string): void {
    this.#reads.onForget(exchange, path, query);
  }

  onList(exchange: Exchange, query: string): void {
    parseQuery(query, noParameters);
    exchange.json(200, { groups: this.groups.shown });
  }

  onShow(exchange: Exchange, id: string, query: string): void {
    parseQuery(query, noParameters);
    const name = groupIn(id);
    const shown = this.groups.show(name);
    if (shown === undefined) throw noSuchGroup(name);
    exchange.json(200, shown);
  }
}
