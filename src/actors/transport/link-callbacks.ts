/**
 * @module
 * The interface between a node and its links: the node's identity, and the callbacks.
 */

import type { NodeId } from "../../raft/types.ts";
import type { Sender } from "./link-context.ts";
import type { OnSnapshotChunk } from "./snapshot-receiver.ts";
import type { WriteLogLine } from "./throttled-log.ts";
import type { PeerMessage } from "./wire/message-parser.ts";

export interface LinkIdentity {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /** The incarnation of this node's data directory. */
  readonly incarnation: string;
  /** `host:port` at which others reach this node; see `advertise` when the port is known only later. */
  readonly raftAddr: string;
  /** As in `Handshake`. */
  readonly voteHoldMs: number;
  readonly clusterVersionMax: number;
}

export interface LinkCallbacks {
  /** Receives, in order, all messages from one read of a peer's connection. */
  onMessages(from: Sender, messages: readonly PeerMessage[]): void;
  /** An established connection in either direction was reset or closed by the peer: it has probably died. */
  onDisconnected(peer: NodeId): void;
  /** The peer cannot be dialled, or does not respond to pings, so messages to it are lost. Called once per attempt. */
  onUnreachable(peer: NodeId): void;
  /** Query: the cluster version that a member must be able to read now. */
  clusterVersion(): number;
  /** Query: the incarnation of that node's data directory; empty or undefined if not known yet. */
  expectedIncarnation(nodeId: NodeId): string | undefined;
  /** Query: whether this node is in contact with a leader. If not, its configuration may be outdated. */
  hasLeaderContact(): boolean;
  readonly onSnapshotChunk: OnSnapshotChunk;
  readonly onLog: WriteLogLine;
}

/** Fault injection: the peers to which, and from which, all traffic is dropped. */
export interface LinkCuts {
  readonly to: readonly NodeId[];
  readonly from: readonly NodeId[];
}
