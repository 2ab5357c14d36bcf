/**
 * @module
 * What the service needs from the node. The ingress actor implements it; tests have a double.
 */

import type { NodeView } from "../../actors/ingress/context.ts";
import type { MetadataView } from "../../actors/ingress/metadata.ts";
import type { IngressRequest, ReadinessCheck, Ticket } from "../../actors/ingress/request.ts";
import type { Relayed } from "../../actors/protocol/ingress-raft.ts";
import type { LogFields, RecoveryOrder } from "../../actors/runtime/context.ts";
import type { WatchedActor } from "../../actors/runtime/watchdog.ts";
import type { PortTls, TlsPortName } from "../../base/tls/mode.ts";
import type { KeyRange } from "../../kv/rows/keys.ts";
import type { StateView } from "../../kv/state-view.ts";
import type { CacheMember } from "../cache/group.ts";
import { type LeaderClock } from "./leader-clock.ts";

export interface Backend {
  /**
   * The id of the node at the other end of this connection, if its certificate proves that it belongs to the cluster.
   */
  nodeAt(connection: object): string | undefined;
  /** Whether the certificate of this connection proves that the client holds the cluster's secret. */
  isAdminAt?(connection: object): boolean;
  /**
   * Whether the certificate of this connection may be a node's although it has no node URI. Such a certificate names no
   * id once its node is removed.
   */
  mayBeNodeAt?(connection: object): boolean;
  /** The removed nodes whose certificates grant nothing; undefined when there are none. */
  revokedNodes(): readonly string[] | undefined;
  /** Leadership, members and alarms, as of the actor's last step. */
  readonly node: Readonly<Pick<NodeView, "leadership" | "alarms" | "space">>;
  counter(name: "commitIndex" | "appliedIndex" | "revisionApplied" | "recordDamage" | "leaderWallMs"): number;
  /** Absent in `memoryCluster`, whose node and clients share one clock. */
  readonly leaderClock?: LeaderClock;
  /** The size of the state on disk. Never rejects. */
  stateBytes(): Promise<number>;
  /** The state of this node; undefined until it is open. */
  view(): StateView | undefined;
  /** Tokens and cache groups of the cluster. */
  readonly metadata: MetadataView;
  /**
   * When the leader sent the newest message that is applied here, in milliseconds on the clock of `nowMs`; 0 if there
   * was none. Call it *before* reading the state: it then bounds the staleness of the read.
   */
  freshAtMs(): number;
  /** Milliseconds since the last entry was applied here. The state's cluster time has not advanced since then. */
  sinceAppliedMs(): number;
  /** `performance.timeOrigin + performance.now()`: one clock for all threads of the process. */
  nowMs(): number;
  /** Delivers one outcome through the ticket, unless `cancel` comes first. Never delivers it synchronously. */
  submit(ticket: Ticket, request: IngressRequest, deadlineMs: number): void;
  /** The current TLS settings of one of this node's ports. */
  credentialsOf(port: TlsPortName): PortTls;
  /** The members in the applied configuration. Includes this node unless it was removed. */
  members(): readonly CacheMember[];
  /** Loads a value through a function of the embedding program; null if the key does not exist. */
  loadFromProgram(group: string, key: string, timeoutMs: number): Promise<Uint8Array | null>;
  /** Cancels a request whose client has disconnected. */
  cancel(ticket: Ticket): void;
  /** Sends frames to the relays of other nodes. They may be lost. */
  relay?(frames: readonly Relayed[]): void;
  /** Whether this node has read its term and revision. `status` and `metrics` are wrong until then. */
  isStarted(): boolean;
  /** Whether this node has bootstrapped a cluster that it may still abandon for an older one (`bootstrap-gate.ts`). */
  isBootstrapping(): boolean;
  /** The actors whose hang makes `GET /livez` fail. */
  hungActors(): readonly WatchedActor[];
  /** The body of `GET /status`. */
  status(): object;
  /** The body of `GET /cluster/instance`; undefined unless `auto` runs this node. */
  instanceStatus(): object | undefined;
  /** Has the instance of `auto` poll its peers, if it rests. */
  wakeInstance?(): void;
  /** Passes the request to the instance of `auto`, whose status shows the outcome. */
  requestRecovery?(order: RecoveryOrder): void;
  /** Publishes the oldest revision that readers need; null if there is none. */
  setNeededRevision?(revision: number | null): void;
  readiness(): readonly ReadinessCheck[];
  /** The body of `GET /metrics`. It names a queue or a schedule only if `mayRead` allows its keys. */
  metrics(mayRead: (range: KeyRange) => boolean): Promise<string>;
  /** Logs a warning for the operator. */
  warn(message: string, fields: LogFields): void;
  /** Writes a line to the audit log. */
  audit(message: string, fields: LogFields): void;
  /** Stops the node after a fatal error, such as a corrupt record or a broken invariant. */
  fail(cause: unknown): void;
}
