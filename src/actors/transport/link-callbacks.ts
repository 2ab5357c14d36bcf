/**
 * @module
 * What a node's links are told of it, and what they tell.
 */

import type { NodeId } from "../../raft/types.ts";
import type { Sender } from "./link-context.ts";
import type { WriteLogLine } from "./quiet-log.ts";
import type { OnSnapshotChunk } from "./snapshot-receiver.ts";
import type { PeerMessage } from "./wire/message-parser.ts";

export interface LinkIdentity {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /** Of this node's data directory. */
  readonly incarnation: string;
  /** `host:port` at which others reach this node; see `advertise` when the port is known only later. */
  readonly raftAddr: string;
  /** As in `Hello`. */
  readonly voteHoldMs: number;
  readonly levelMax: number;
}

export interface LinkCallbacks {
  /** What one process of a peer said, in its order: all that one read of its connection gave. */
  onMessages(from: Sender, messages: readonly PeerMessage[]): void;
  /** An established connection in either direction was reset or closed by the peer: it has probably died. */
  onDisconnected(peer: NodeId): void;
  /** The peer cannot be dialled, or shows no sign of life: messages to it are being lost. Once an attempt. */
  onUnreachable(peer: NodeId): void;
  /** A question: what a node has to read to be a member now. */
  clusterLevel(): number;
  /** A question: of that node's data directory; empty or undefined when it is not known yet. */
  expectedIncarnation(nodeId: NodeId): string | undefined;
  /** A question: does this node hear a leader? While it does not, its membership may be an old one. */
  hearsLeader(): boolean;
  readonly onSnapshotChunk: OnSnapshotChunk;
  readonly onLog: WriteLogLine;
}

/** What of a node's links is cut, by the ids of its peers. */
export interface LinkCuts {
  readonly to: readonly NodeId[];
  readonly from: readonly NodeId[];
}
