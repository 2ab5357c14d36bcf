/**
 * @module
 * Which data directory (incarnation) this node expects to meet under another node's id.
 */

import { incarnationOf } from "../../../raft/members/configuration.ts";
import { isOfLeader } from "../../../raft/message-traits.ts";
import type { NodeId } from "../../../raft/types.ts";
import type { FromPeer } from "../input.ts";
import type { RaftActorState } from "../state.ts";

/**
 * Empty: any. A leader is who leads, also where this node has yet to apply the change that let its directory in; for all
 * others the applied configuration decides.
 */
export function expectedIncarnation(state: RaftActorState, nodeId: NodeId): string {
  const { core } = state;
  if (core === null) return "";
  return core.leaderId === nodeId && nodeId !== core.id
    ? state.leaderIncarnation
    : incarnationOf(core.configuration, nodeId);
}

/**
 * While this is false, the members may have changed without this node, and other directories are let in. A node that must
 * not campaign, such as a learner, goes on naming a leader that is long silent. So it is not enough that it names one.
 */
export function hearsLeader({ core }: RaftActorState): boolean {
  if (core === null || core.leaderId === null) return false;
  return core.role === "leader" || core.electionElapsedTicks < core.randomizedTimeoutTicks;
}

/** Remembers who spoke as the present leader; called when the core has taken the message. */
export function noteLeader(state: RaftActorState, { message, incarnation }: FromPeer): void {
  const { core } = state;
  if (core === null || core.leaderId !== message.from || core.currentTerm !== message.term) return;
  if (isOfLeader(message)) state.leaderIncarnation = incarnation;
}
