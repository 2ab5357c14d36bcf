/**
 * @module
 * The incarnation (data directory) that this node expects for each peer's id.
 */

import { incarnationOf } from "../../../raft/members/configuration.ts";
import { isFromLeader } from "../../../raft/message-traits.ts";
import { awaitedIncarnation } from "../../../raft/rollback/awaited.ts";
import type { NodeId } from "../../../raft/types.ts";
import type { FromPeer } from "../input.ts";
import type { RaftActorState } from "../state.ts";

/**
 * Empty means any. The current leader's incarnation is accepted even before this node applies the change that admitted
 * it. For all other nodes the applied configuration decides, unless a rollback has outdated it.
 */
export function expectedIncarnation(state: RaftActorState, nodeId: NodeId): string {
  const { core } = state;
  if (core === null) return "";
  return core.leaderId === nodeId && nodeId !== core.id
    ? state.leaderIncarnation
    : (awaitedIncarnation(core, nodeId) ?? incarnationOf(core.configuration, nodeId));
}

/**
 * Whether a leader was in contact within the election timeout. If not, the members may have changed unnoticed, so other
 * incarnations are admitted.
 */
export function hasLeaderContact({ core }: RaftActorState): boolean {
  return core !== null && core.leaderId !== null;
}

/** Records the current leader's incarnation. Called after the core has processed the message. */
export function recordLeaderIncarnation(state: RaftActorState, { message, incarnation }: FromPeer): void {
  const { core } = state;
  if (core === null || core.leaderId !== message.from || core.currentTerm !== message.term) return;
  if (isFromLeader(message)) state.leaderIncarnation = incarnation;
}
