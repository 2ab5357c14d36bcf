/**
 * @module
 * What all connections of one node share: limits, identity, and callbacks.
 */

import type { NodeId, Term } from "../../raft/types.ts";
import type { PeerTls } from "./peer-tls.ts";
import type { ThrottledLog } from "./throttled-log.ts";
import type { Handshake, HandshakeNode, Purpose } from "./wire/handshake.ts";
import type { LinkLimits } from "./wire/limits.ts";
import type { PeerMessage } from "./wire/message-parser.ts";
import type { Receipt } from "./wire/receipt.ts";

/** Counted since the start, for metrics. */
export interface LinkCounters {
  accepted: number;
  protocolErrors: number;
  /** Not sent: no connection, or the queue was full. */
  framesDropped: number;
  messagesReceived: number;
}

/** A peer's process, as its handshake identified it. */
export interface PeerProcess {
  readonly nodeId: NodeId;
  /** The incarnation of its data directory. */
  readonly incarnation: string;
  /** The highest cluster version that it reads. */
  readonly clusterVersionMax: number;
}

export interface LinkContext {
  readonly limits: LinkLimits;
  readonly localNode: HandshakeNode;
  readonly tls: PeerTls;
  readonly log: ThrottledLog;
  readonly counters: LinkCounters;
  handshakeFor(peer: NodeId, purpose: Purpose): Handshake;
  /** The incarnation expected when that node is dialled. Empty or undefined allows any. */
  expectedIncarnation(peer: NodeId): string | undefined;
  /** Whether the cluster is managed. There it is normal that a new node has the address of a stopped member. */
  isManaged(): boolean;
  /** Fault injection: whether traffic to that node is dropped. */
  isCutTo(peer: NodeId): boolean;
  /** Fault injection: whether traffic from that node is dropped. */
  isCutFrom(peer: NodeId): boolean;
  /** Whether either direction is cut. TCP needs both, so no connection is then made, and no disconnect is noticed. */
  isCut(peer: NodeId): boolean;
  deliver(from: PeerProcess, messages: readonly PeerMessage[]): void;
  /** Called for each ping from the peer, which shows that it is up. */
  onPing(from: NodeId): void;
  /** Called at intervals while a partial frame from the peer grows and counts as contact. */
  onPartialFrame(from: NodeId): void;
  /** Called at intervals while a snapshot chunk from the peer grows. */
  onPartialChunk(from: NodeId): void;
  onReceipt(from: NodeId, receipt: Receipt): void;
  /** The term for receipts to that peer. */
  contactTerm(peer: NodeId): Term;
  disconnected(peer: NodeId): void;
  unreachable(peer: NodeId): void;
}

export function createLinkCounters(): LinkCounters {
  return { accepted: 0, protocolErrors: 0, framesDropped: 0, messagesReceived: 0 };
}
