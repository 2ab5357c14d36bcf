/**
 * @module
 * The one service under all protocols. A protocol parses a request, authenticates it, calls an operation, and encodes the
 * result. Each operation takes a `Call` and checks the permissions that it needs.
 *
 * An operation may throw: the protocol passes the error to `fail`. After it returns, either its callback runs, or the
 * request gets `sendError` or `redirect`.
 *
 * Results arrive in callbacks, so a read or write of one key needs no promise.
 */

import type { ServerClock } from "../../base/async/server-clock.ts";
import { fingerprintOf } from "../../base/tls/fingerprint.ts";
import type { Operation } from "../../kv/command.ts";
import type { ChunkRow } from "../../kv/rows/history.ts";
import { clusterVersionOf } from "../../raft/members/configuration.ts";
import { Access, type Call } from "./auth/access.ts";
import type { Backend } from "./backend.ts";
import { CacheService } from "./caches.ts";
import { Dispatcher, linearizableRead } from "./dispatcher.ts";
import { KvService } from "./kv.ts";
import { LeaseService } from "./leases.ts";
import { MaintenanceService } from "./maintenance.ts";
import { MemberService } from "./members.ts";
import type { ServiceOptions } from "./options.ts";
import { ViewReads } from "./reads.ts";
import { Relay } from "./relay/relay.ts";
import type { ServiceRequest } from "./request.ts";
import { TokenService } from "./tokens.ts";
import { TransactionService } from "./transactions.ts";
import { WatchHub } from "./watch/hub.ts";
import { NeededRevision } from "./watch/needed-revision.ts";

/**
 * @example
 * const call = service.auth.authenticate(request);
 * if (call === undefined) service.auth.authenticateLater(request, handle);
 * else handle(call);
 *
 * function handle(call: Call<MyRequest>): void {
 *   service.kv.get(call, { key, level, revision: undefined }, encodeRecord);
 * }
 */
export class Service {
  readonly auth: Pick<Access, "admitHolder" | "authenticate" | "authenticateLater" | "lacksCredentials">;
  readonly kv: KvService;
  readonly transactions: TransactionService;
  readonly leases: LeaseService;
  readonly watches: WatchHub;
  readonly relay: Relay;
  readonly members: MemberService;
  readonly tokens: TokenService;
  readonly caches: CacheService;
  readonly maintenance: MaintenanceService;
  /** The node's log. */
  readonly log: Pick<Backend, "warn" | "audit">;
  readonly clock: ServerClock;
  /** For the times that are stored, such as the end of a delay. */
  readonly leaderClock: ServerClock;
  readonly #dispatcher: Dispatcher;
  readonly #access: Access;
  readonly #needed: NeededRevision;

  constructor(backend: Backend, options: ServiceOptions) {
    const dispatcher = new Dispatcher(backend, options);
    const reads = new ViewReads(dispatcher);
    this.#dispatcher = dispatcher;
    this.#access = new Access(backend, options, (call, onCaughtUp) =>
      dispatcher.wait(call, linearizableRead, dispatcher.timeoutMsOf(call), onCaughtUp),
    );
    this.auth = this.#access;
    this.#needed = new NeededRevision(options.clock, (revision) => backend.setNeededRevision?.(revision));
    this.kv = new KvService(dispatcher, reads, this.#needed);
    this.transactions = new TransactionService(dispatcher, reads);
    this.leases = new LeaseService(dispatcher, reads);
    this.watches = new WatchHub(dispatcher, this.#needed);
    this.relay = new Relay(dispatcher, this.watches.slots);
    this.members = new MemberService(dispatcher);
    this.tokens = new TokenService(dispatcher);
    this.caches = new CacheService(dispatcher);
    this.maintenance = new MaintenanceService(dispatcher, reads, this.#access);
    this.log = backend;
    this.clock = options.clock;
    this.leaderClock = backend.leaderClock ?? options.clock;
  }

  /** The leader's time; undefined unless a majority's clocks agree with it. */
  confirmedTime(): number | undefined {
    return this.#dispatcher.backend.leaderClock?.confirmedNow();
  }

  /** Null while this node bootstraps a cluster that it may still abandon for an older one. */
  get clusterId(): string | null {
    const { backend, options } = this.#dispatcher;
    return backend.isBootstrapping() ? null : options.clusterId;
  }

  /** The cluster version that this node has applied. */
  get clusterVersion(): number {
    return clusterVersionOf(this.#dispatcher.backend.node.leadership.configuration);
  }

  /** Public, unlike the cluster id. */
  get fingerprint(): string {
    return fingerprintOf(this.#dispatcher.options.clusterId);
  }

  /** The Raft term of this node. */
  get term(): number {
    return this.#dispatcher.backend.node.leadership.term;
  }

  get hasLeader(): boolean {
    return this.#dispatcher.backend.node.leadership.leaderId !== null;
  }

  get stopping(): boolean {
    return this.#dispatcher.stopping;
  }

  /** Throws SHUTTING_DOWN after `stop`. */
  assertOpen(): void {
    this.#dispatcher.assertOpen();
  }

  /** Throws what the write would for a lack of permission, and audits that denial. For use before expensive parsing. */
  authorizeWrite(call: Call, operation: Operation): void {
    try {
      call.authorize({ kind: "operation", operation });
    } catch (denial) {
      this.#dispatcher.audit?.start(call.request, operation);
      throw denial;
    }
  }

  /** The client is gone. A write that was already proposed may still be applied. */
  cancel(request: ServiceRequest): void {
    this.#dispatcher.cancel(request);
  }

  /** Sends a BalsaError to the client. Any other error is a failure of this node, and stops it. */
  fail(request: ServiceRequest, error: unknown): void {
    this.#dispatcher.fail(request, error);
  }

  /** Notifies the watches that the state may have changed. Costs nothing if it has not. See `WatchFeed.wake`. */
  wake(changes?: ChunkRow): void {
    this.#access.closeRevokedStreams();
    this.watches.wake(changes);
    this.relay.wake();
  }

  /** Rejects new calls and ends all watches. Pending calls still get their outcomes. */
  stop(): void {
    this.#dispatcher.stop();
    this.watches.stop();
    this.#needed.stop();
    this.relay.stop();
    this.caches.stop();
    this.members.stop();
  }
}
