/**
 * @module
 * Identifies the server behind an id. Ids are reused: a member that has lost its data directory returns under the same
 * id with a new one, while the old process may still run. So a server, in the paper's sense, is an id plus an
 * incarnation, the id of its data directory.
 *
 * As with servers outside the configuration (dissertation §4.1), requests of leaders and candidates are accepted from
 * any incarnation. Every other message counts for the member or causes a response to it, so it is accepted only from
 * the member's own incarnation.
 *
 * A node that missed a replacement must follow the new member. So after an election timeout without a leader, a node
 * admits another incarnation of an id whose known incarnation is not connected.
 */

import type { Message } from "../message.ts";
import { isForAnyNode } from "../message-traits.ts";
import { progressOfMember } from "../replication/commit.ts";
import type { RaftState } from "../state.ts";
import type { NodeId } from "../types.ts";
import { incarnationOf, isVoter } from "./configuration.ts";

/** Whether to accept the message from that incarnation. An empty incarnation is unknown, and is trusted. */
export function acceptsFrom(state: RaftState, message: Message, incarnation: string): boolean {
  return incarnation === "" || isForAnyNode(message) || isMemberIncarnation(state, message.from, incarnation);
}

/** Is that incarnation the member's own, as far as this node knows? */
export function isMemberIncarnation(state: RaftState, nodeId: NodeId, incarnation: string): boolean {
  const known = incarnationOf(state.configuration, nodeId);
  if (known !== "") return known === incarnation;
  const first = progressOfMember(state, nodeId)?.incarnation ?? "";
  return first === "" || first === incarnation;
}

/**
 * Whether this node is a voter, as far as it knows. In an old configuration, its id may refer to an earlier
 * incarnation. The bootstrap entry may even make that one the only voter, and a node that ignored the difference would
 * elect itself.
 */
export function isSelfVoter({ id, options, configuration }: RaftState): boolean {
  const known = incarnationOf(configuration, id);
  const own = options.incarnation ?? "";
  return isVoter(configuration, id) && (known === "" || own === "" || known === own);
}

/** The process that has sent a message. */
export interface Server {
  /** Empty: not known. */
  readonly incarnation: string;
  /** The highest cluster version that it supports (`cluster-version.ts`); 0: unknown. */
  readonly clusterVersionMax: number;
}

/**
 * On a leader, records which process acts for a member, from messages that pass `acceptsFrom`.
 *
 * If the configuration names no incarnation, the first one to respond is pinned, because one incarnation's log must
 * never count for another. The supported cluster version is that of the latest process, which may be an older release
 * than the one before.
 */
export function learnServer(state: RaftState, message: Message, { incarnation, clusterVersionMax }: Server): void {
  if (state.role !== "leader" || isForAnyNode(message)) return;
  const progress = progressOfMember(state, message.from);
  if (progress === undefined) return;
  if (progress.incarnation === "") progress.incarnation = incarnation;
  progress.clusterVersionMax = clusterVersionMax;
}
