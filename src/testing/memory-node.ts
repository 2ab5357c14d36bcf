/**
 * @module
 * The in-memory node: the production service and HTTP handlers, on a backend without threads.
 */

import type { MetadataView } from "../actors/ingress/metadata.ts";
import type { IngressRequest, ReadinessCheck, Ticket } from "../actors/ingress/request.ts";
import type { IngressConfig } from "../actors/protocol/config.ts";
import { BalsaError } from "../base/errors/balsa-error.ts";
import { messageOf } from "../base/errors/caught.ts";
import type { PortTls } from "../base/tls/mode.ts";
import type { StateView } from "../kv/state-view.ts";
import type { CacheMember } from "../server/cache/group.ts";
import { httpOptionsOf, serviceOptionsOf } from "../server/from-config.ts";
import { Exchange, type Recorders } from "../server/http/exchange/exchange.ts";
import { SlowRequests } from "../server/http/exchange/slow-requests.ts";
import { Router } from "../server/http/router.ts";
import type { Backend } from "../server/service/backend.ts";
import { Service } from "../server/service/service.ts";
import { Meter } from "../server/status/meter.ts";
import { checkReadiness, describeStatus } from "../server/status/status.ts";
import { memoryConfig } from "./config.ts";
import type { ManualClock } from "./manual-clock.ts";
import { MemoryActors } from "./memory-actors.ts";
import type { MemoryConnection } from "./memory-connection.ts";

const membershipPaths = /^\/(?:cluster\/|join\b|remove\b)/;

export class MemoryNode implements Backend {
  /** Set once the node has stopped because of a bug. */
  failure: BalsaError | undefined;
  readonly #clock: ManualClock;
  readonly #config: IngressConfig;
  readonly #actors: MemoryActors;
  readonly #service: Service;
  readonly #router: Router;
  readonly #recorders: Recorders;
  readonly #exchanges = new Set<Exchange>();

  constructor(clock: ManualClock, valueBytesMax?: number) {
    const config = memoryConfig(clock.now(), valueBytesMax);
    this.#clock = clock;
    this.#config = config.ingress;
    this.#actors = new MemoryActors(config, clock, {
      onIngressStep: (changes) => {
        this.#service.wake(changes);
        this.#actors.counters.set("stateWatched", this.#service.watches.isWatched ? 1 : 0);
      },
      onFailure: (cause) => this.fail(cause),
    });
    this.#service = new Service(this, { ...serviceOptionsOf(config.ingress), clock });
    this.#router = new Router(this.#service, httpOptionsOf(config.ingress));
    this.#recorders = {
      clock,
      confirmedTime: () => undefined,
      meter: new Meter(),
      slow: new SlowRequests(0, () => undefined),
      router: this.#router,
    };
  }

  start(): Promise<void> {
    return this.#actors.start();
  }

  stop(): void {
    this.#service.stop();
    this.#router.stop();
    this.#actors.stop();
  }

  /** Handles the connection's request. */
  accept(connection: MemoryConnection): void {
    const { request } = connection;
    const exchange = new Exchange(request, connection, this.#clock.monotonic(), this.#recorders);
    if (this.failure !== undefined) return exchange.reject("INTERNAL", this.failure.message);
    if (request.method !== "GET" && membershipPaths.test(request.url))
      return exchange.reject("BAD_REQUEST", "memoryCluster has one fixed member: use startCluster to change members");
    this.#exchanges.add(exchange);
    connection.once("close", () => {
      this.#exchanges.delete(exchange);
      if (!exchange.responded) this.#router.abandon(exchange);
    });
    this.#router.onRequest(exchange);
  }

  fail(cause: unknown): void {
    this.failure ??= new BalsaError("INTERNAL", `memoryCluster has failed: ${messageOf(cause)}`);
    this.failure.cause ??= cause;
    this.#actors.stop();
    for (const exchange of this.#exchanges) exchange.reject("INTERNAL", this.failure.message);
  }

  submit(ticket: Ticket, request: IngressRequest, deadlineMs: number): void {
    this.#actors.submit({ kind: "request", ticket, request, deadlineMs });
  }

  cancel(ticket: Ticket): void {
    this.#actors.submit({ kind: "cancelled", ticket });
  }

  view(): StateView {
    return this.#actors.view;
  }

  get metadata(): MetadataView {
    return this.#actors.ingress.metadata;
  }

  get node(): Backend["node"] {
    return this.#actors.ingress.node;
  }

  counter(name: Parameters<Backend["counter"]>[0]): number {
    return this.#actors.counters.get(name);
  }

  nowMs(): number {
    return this.#clock.monotonic();
  }

  /** The only member is never stale. */
  freshAtMs(): number {
    return this.nowMs();
  }

  sinceAppliedMs(): number {
    return this.nowMs() - this.#actors.counters.get("appliedAtUs") / 1000;
  }

  members(): readonly CacheMember[] {
    return [{ id: this.#config.identity.nodeId, httpAddr: this.#config.addresses.httpAdvertise }];
  }

  status(): object {
    const { addresses: advertised, httpTls: http, peerTls: peer, startedAtMs } = this.#config;
    const details = { advertised, tls: { http, peer }, uptimeMs: this.#clock.now() - startedAtMs };
    return describeStatus(this.#config, this.#actors.counters, this.#actors.ingress.node, details);
  }

  readiness(): readonly ReadinessCheck[] {
    const { counters, ingress } = this.#actors;
    counters.set("freshAtMs", this.freshAtMs());
    return checkReadiness(this.#config, counters, ingress.node, this.nowMs());
  }

  metrics(): Promise<never> {
    return Promise.reject(new BalsaError("BAD_REQUEST", "memoryCluster has no metrics"));
  }

  loadFromProgram(): Promise<never> {
    return Promise.reject(new BalsaError("BAD_REQUEST", "memoryCluster has no functions that load cached values"));
  }

  credentialsOf(): PortTls {
    return this.#config.httpTls;
  }

  // The node has no disk, no certificates, no watchdog and no log output.
  readonly stateBytes = (): Promise<number> => Promise.resolve(0);
  readonly nodeAt = (): undefined => undefined;
  readonly revokedNodes = (): undefined => undefined;
  readonly instanceStatus = (): undefined => undefined;
  readonly isStarted = (): boolean => true;
  readonly isBootstrapping = (): boolean => false;
  readonly hungActors = (): readonly never[] => [];
  readonly warn = (): void => undefined;
  readonly audit = (): void => undefined;
}
