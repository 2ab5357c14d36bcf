/**
 * @module
 * A mock backend for the HTTP server, and limits low enough for tests to reach.
 */

import { ClusterMetadata } from "../../../src/actors/ingress/metadata.ts";
import type { IngressRequest, ReadinessCheck, RequestOutcome, Ticket } from "../../../src/actors/ingress/request.ts";
import { emptyConfiguration } from "../../../src/raft/types.ts";
import { type HttpOptions, httpDefaults } from "../../../src/server/http/exchange/options.ts";
import { HttpServer } from "../../../src/server/http/server.ts";
import type { Backend } from "../../../src/server/service/backend.ts";
import { type ServiceOptions, serviceDefaults } from "../../../src/server/service/options.ts";
import { Service } from "../../../src/server/service/service.ts";
import { currentTls } from "./connection-modes.ts";
import { MemoryView } from "./memory-view.ts";

/** Holds each request until the test responds to it. */
export class ManualBackend implements Backend {
  readonly state: MemoryView = new MemoryView();
  readonly metadata: ClusterMetadata = new ClusterMetadata();
  readonly submitted: { readonly requestId: number; readonly ticket: Ticket; readonly request: IngressRequest }[] = [];
  readonly cancelled: number[] = [];
  onSubmit: () => void = () => undefined;
  onCancel: () => void = () => undefined;

  node: Backend["node"] = {
    leadership: {
      kind: "leadershipChanged",
      role: "leader",
      term: 1,
      leaderId: "n1",
      configuration: emptyConfiguration,
      removed: false,
    },
    alarms: [],
    space: { kind: "spaceChanged", refusing: false, short: [] },
  };

  counter(): number {
    return this.state.revision();
  }
  stateBytes(): Promise<number> {
    return Promise.resolve(0);
  }
  view(): MemoryView {
    return this.state;
  }
  nodeAt(): string | undefined {
    return undefined;
  }
  revokedNodes(): readonly string[] {
    return [];
  }
  freshAtMs(): number {
    return 0;
  }
  sinceAppliedMs(): number {
    return 0;
  }

  nowMs(): number {
    return 0;
  }
  submit(ticket: Ticket, request: IngressRequest, _deadlineMs: number): void {
    this.submitted.push({ requestId: this.submitted.length + 1, ticket, request });
    this.onSubmit();
  }
  /** Requests are counted from 1. */
  respond(requestId: number, outcome: RequestOutcome): void {
    this.submitted[requestId - 1]?.ticket.onOutcome(outcome, null);
  }
  cancel(ticket: Ticket): void {
    this.cancelled.push(this.submitted.findIndex((each) => each.ticket === ticket) + 1);
    this.onCancel();
  }
  credentialsOf(): ReturnType<Backend["credentialsOf"]> {
    return { mode: "off" };
  }
  members(): ReturnType<Backend["members"]> {
    return [];
  }
  loadFromProgram(_group: string, _key: string): ReturnType<Backend["loadFromProgram"]> {
    return Promise.resolve(null);
  }
  isStarted(): boolean {
    return true;
  }
  isBootstrapping(): boolean {
    return false;
  }
  hungActors(): ReturnType<Backend["hungActors"]> {
    return [];
  }
  status(): object {
    return {};
  }
  instanceStatus(): object | undefined {
    return undefined;
  }
  readiness(): readonly ReadinessCheck[] {
    return [{ name: "leader", ok: false, detail: "no leader is known" }];
  }
  metrics(): Promise<string> {
    return Promise.reject(new Error("not gathered"));
  }
  warn(): void {}
  audit(): void {}
  fail(_cause: unknown): void {}
}

export type ManualOptions = HttpOptions & ServiceOptions;

/** An HTTP server with a service of its own. */
export class ManualServer extends HttpServer {
  readonly #service: Service;

  constructor(backend: Backend, options: ManualOptions) {
    const service = new Service(backend, options);
    super(service, options);
    this.#service = service;
  }

  override stop(graceMs: number): Promise<void> {
    this.#service.stop();
    return super.stop(graceMs);
  }
}

export const manualOptions: ManualOptions = {
  ...httpDefaults,
  ...serviceDefaults,
  get tls() {
    return currentTls();
  },
  clusterId: "c1",
  allowedHosts: [],
  corsOrigins: [],
  tokens: "off",
  nodeId: "n1",
  cacheOrigins: [],
  programCaches: [],
  localTokenHash: new Uint8Array(32),
  hasProgram: false,
  cacheConnectionsMax: 64,
  keyBytesMax: 4096,
  valueBytesMax: 1000,
  bodyBytesMax: 1000,
  headerBytesMax: 32 * 1024,
  connectionsMax: 50,
  refusedConnectionsMax: 5,
  watchesMax: 40,
  stateAgeMsMax: 1000,
  defaultTimeoutMs: 5000,
  slowRequestMs: 0,
  headersTimeoutMs: 60_000,
  requestTimeoutMs: 60_000,
  connectionsCheckingIntervalMs: 30,
};
