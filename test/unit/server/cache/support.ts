/**
 * @module
 * Nodes that share cache groups: real HTTP servers in one process, with mock backends.
 */

import { ClusterMetadata } from "../../../../src/actors/ingress/metadata.ts";
import type { IngressEffects } from "../../../../src/actors/ingress/outbox.ts";
import type { IngressRequest, Ticket } from "../../../../src/actors/ingress/request.ts";
import type { IngressInput } from "../../../../src/actors/ingress/step.ts";
import type { WireMetadataItem } from "../../../../src/actors/protocol/store-ingress.ts";
import { ownerOf } from "../../../../src/base/cache/owners.ts";
import { fingerprintOf, fingerprintPath } from "../../../../src/base/tls/fingerprint.ts";
import type { PortTls } from "../../../../src/base/tls/mode.ts";
import type { CacheMember, GroupCounts } from "../../../../src/server/cache/group.ts";
import { type Reply, sendRequest } from "../../../support/server/client.ts";
import {
  ManualBackend,
  type ManualOptions,
  ManualServer,
  manualOptions,
} from "../../../support/server/manual-backend.ts";
import { Stepper, store } from "../../../support/server/stepper.ts";
import { MockServer, type RequestHandler } from "./mock-server.ts";

/** The cluster's cache groups, as each node sees them. */
export class Documents extends ClusterMetadata {
  #lastIndex = 0;

  /** Null deletes the group. */
  put(name: string, settings: object | null): void {
    const appliedIndex = ++this.#lastIndex;
    const value = settings && Buffer.from(JSON.stringify(settings));
    const change: WireMetadataItem = ["caches", Buffer.from(name), value, appliedIndex];
    this.apply({ kind: "metadataChanged", isComplete: false, items: [change], appliedIndex });
  }
}

/** Long enough that no request times out on a busy machine. */
const longTimeouts = { headersTimeoutMs: 10_000, requestTimeoutMs: 10_000 };

class CacheBackend extends ManualBackend {
  override readonly metadata: Documents;
  readonly #members: readonly CacheMember[];
  /** Holds the requests that wait for metadata. */
  readonly #stepper = new Stepper();
  /** Applies to both ports. */
  tls: PortTls = { mode: "off" };

  constructor(settings: Documents, members: readonly CacheMember[]) {
    super();
    this.metadata = settings;
    this.#members = members;
    settings.onChange("caches", () => this.#step());
  }

  override submit(ticket: Ticket, request: IngressRequest, deadlineMs: number): void {
    if (request.kind !== "settings") return super.submit(ticket, request, deadlineMs);
    this.#step({ kind: "request", ticket, request, deadlineMs });
    setTimeout(() => this.#respond(this.#stepper.tickAt(deadlineMs)), deadlineMs - performance.now()).unref();
  }

  #step(...inputs: readonly IngressInput[]): void {
    const { appliedIndex } = this.metadata;
    const known = store({ kind: "metadataChanged", isComplete: false, items: [], appliedIndex });
    setImmediate(() => this.#respond(this.#stepper.step(known, ...inputs)));
  }

  #respond({ responses }: IngressEffects): void {
    for (const { ticket, outcome } of responses) ticket.onOutcome(outcome, null);
  }

  override credentialsOf(): PortTls {
    return this.tls;
  }

  override members(): readonly CacheMember[] {
    return this.#members;
  }
}

export class CacheNode {
  readonly id: string;
  readonly backend: CacheBackend;
  readonly server: ManualServer;
  port = 0;

  constructor(id: string, backend: CacheBackend, options: Partial<ManualOptions>) {
    this.id = id;
    this.backend = backend;
    this.server = new ManualServer(backend, { ...manualOptions, ...longTimeouts, ...options, nodeId: id });
  }

  get(path: string, headers: Record<string, string> = {}): Promise<Reply> {
    return sendRequest(this.port, "GET", `/_geecache/${path}`, { headers });
  }

  async text(path: string): Promise<string> {
    const { status, body } = await this.get(path);
    return status === 200 ? body.toString() : String(status);
  }

  forget(path: string, headers: Record<string, string> = {}): Promise<Reply> {
    return sendRequest(this.port, "DELETE", `/_geecache/${path}`, { headers });
  }

  async counts(group: string): Promise<GroupCounts> {
    return JSON.parse((await sendRequest(this.port, "GET", `/cache/${group}`)).body.toString()) as GroupCounts;
  }
}

/** Members of one cluster: n1, n2 and so on. `close` stops everything created here. */
export class CacheCluster {
  readonly documents: Documents = new Documents();
  readonly members: CacheMember[] = [];
  readonly nodes: CacheNode[] = [];
  readonly #servers: MockServer[] = [];

  /** `documents`: for a node that learns of changes later than the others. */
  async addNode(options: Partial<ManualOptions> = {}, documents: Documents = this.documents): Promise<CacheNode> {
    const node = new CacheNode(`n${this.nodes.length + 1}`, new CacheBackend(documents, this.members), options);
    node.port = await node.server.listen("127.0.0.1", 0);
    this.members.push({ id: node.id, httpAddr: `127.0.0.1:${node.port}` });
    this.nodes.push(node);
    return node;
  }

  /** By default, each path has a value of its own. */
  async addOrigin(
    handler: RequestHandler = ({ url }, response) => response.end(`value of ${url}`),
  ): Promise<MockServer> {
    const server = new MockServer(handler);
    this.#servers.push(server);
    await server.listen();
    return server;
  }

  /** Adds a mock member. */
  addMock(id: string, handler: RequestHandler): Promise<MockServer> {
    return this.addServer(id, (request, response) => {
      if (request.url !== fingerprintPath) handler(request, response);
      else response.end(JSON.stringify({ fingerprint: fingerprintOf(manualOptions.clusterId) }));
    });
  }

  /** Adds a member whose port any server may have. */
  async addServer(id: string, handler: RequestHandler): Promise<MockServer> {
    const server = await this.addOrigin(handler);
    this.members.push({ id, httpAddr: server.host });
    return server;
  }

  /** Adds a member that accepts connections and never responds, like a suspended process. */
  addFrozen(id: string): Promise<MockServer> {
    return this.addMock(id, () => undefined);
  }

  /** A key that this member owns. */
  keyOf(id: string): string {
    for (let at = 0; ; at++) if (ownerOf(`k${at}`, this.members)?.id === id) return `k${at}`;
  }

  async close(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.server.stop(100)));
    for (const server of this.#servers) server.end();
  }
}
