/**
 * @module
 * What the answers to requests need of the node behind them. The ingress actor implements it; tests have a double.
 */

import type { IngressRequest, ReadinessCheck, Ticket } from "../../actors/ingress/request.ts";
import type { SettingsView } from "../../actors/ingress/settings.ts";
import type { LogFields } from "../../actors/runtime/context.ts";
import type { WatchedActor } from "../../actors/runtime/watchdog.ts";
import type { PortTls, TlsPort } from "../../base/tls/mode.ts";
import type { StateView } from "../../kv/state-view.ts";
import type { CacheMember } from "../cache/group.ts";

export interface Backend {
  /** The node at the other end of this connection, if its certificate has shown that it is one of the cluster. */
  nodeAt(connection: object): string | undefined;
  /** The removed nodes whose certificates grant nothing; undefined when there are none. */
  revokedNodes(): readonly string[] | undefined;
  /** The state of this node; undefined until it is open. */
  view(): StateView | undefined;
  /** Tokens and cache groups of the cluster. */
  readonly settings: SettingsView;
  /**
   * When the leader's newest word that is applied here was sent, in milliseconds of the clock that `nowMs` reads.
   * 0: it was never heard. Asked *before* the state is read, it is a bound for what the read reflects.
   */
  freshAtMs(): number;
  /** Milliseconds since something was last applied here: so long the state's cluster time has stood still. */
  sinceAppliedMs(): number;
  /** `performance.timeOrigin + performance.now()`: one clock for all threads of the process. */
  nowMs(): number;
  /** Answered once through the ticket, unless `cancel` comes first. Never answers before it returns. */
  submit(ticket: Ticket, request: IngressRequest, deadlineMs: number): void;
  /** The newest of this node's ports. */
  credentialsOf(port: TlsPort): PortTls;
  /** As applied here; this node is among them unless it was removed. */
  members(): readonly CacheMember[];
  /** The value of a key from a function of the program; null when there is none. */
  loadFromProgram(group: string, key: string, timeoutMs: number): Promise<Uint8Array | null>;
  /** The client is gone. */
  cancel(ticket: Ticket): void;
  /** Whether this node has read its term and revision. `status` and `metrics` are wrong until then. */
  isStarted(): boolean;
  /** Whether this node has founded a cluster that it may still give up for an older one (`founding.ts`). */
  isFounding(): boolean;
  /** The actors whose hang makes `GET /livez` fail. */
  hungActors(): readonly WatchedActor[];
  /** The body of `GET /status`. */
  status(): object;
  readiness(): readonly ReadinessCheck[];
  metrics(): Promise<{ readonly contentType: string; readonly text: string }>;
  /** Something for the operator's eyes. */
  warn(message: string, fields: LogFields): void;
  /** Who changed what of members, tokens and the like, and what came of it. */
  audit(message: string, fields: LogFields): void;
  /** The node cannot go on: a record that does not verify, a broken invariant. */
  fail(cause: unknown): void;
}
