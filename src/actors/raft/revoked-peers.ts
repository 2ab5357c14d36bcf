/**
 * @module
 * Keeps a peer with a revoked certificate out of Raft. Its connection stays open only to notify it that it was removed.
 *
 * This node's configuration may be out of date: the id may have been added again, and may be the leader by now. So a
 * node without leader contact queries the members that it knows, and admits the peer if one of them lists it at a later
 * index.
 *
 * The peer's own word is not enough, since its key might be stolen.
 */

import { isRevoked, memberIds } from "../../raft/members/configuration.ts";
import { notifyIfRemoved } from "../../raft/members/removal.ts";
import type { Message } from "../../raft/message.ts";
import type { RaftState } from "../../raft/state.ts";
import type { NodeId } from "../../raft/types.ts";
import type { MembersResponse } from "../transport/wire/service-message.ts";
import type { RaftActorEffects } from "./input.ts";
import type { RaftActorState } from "./state.ts";
import { hasLeaderContact } from "./step/known-incarnation.ts";

/**
 * Without TLS an id proves nothing, so no peer is barred. The current leader never is: a node that replays the log passes
 * through removals that later entries undo.
 */
export function isBarred({ core, config, newestMembers }: RaftActorState, peer: NodeId): boolean {
  if (core === null || config.peerTls.mode === "off") return false;
  if (!isRevoked(core.configuration, peer) || core.leaderId === peer) return false;
  return (
    newestMembers === null || newestMembers.appliedIndex <= core.log.appliedIndex || !newestMembers.ids.includes(peer)
  );
}

/** Drops the message. Queries the members at most once per tick, however much the peer sends. */
export function onBarredMessage(
  state: RaftActorState,
  message: Message,
  effects: RaftActorEffects,
  nowMs: number,
): void {
  const { core } = state;
  if (core === null) return;
  notifyIfRemoved(core, message);
  if (hasLeaderContact(state) || nowMs < state.nextMembersRequestMs) return;
  state.nextMembersRequestMs = nowMs + state.config.options.tickMs;
  for (const to of memberIds(core.configuration)) {
    if (to !== core.id) effects.serviceToPeers.push({ to, message: { kind: "membersRequest" } });
  }
}

export function onMembersRequest({ configuration, log }: RaftState, from: NodeId, effects: RaftActorEffects): void {
  const message = { kind: "membersResponse", appliedIndex: log.appliedIndex, ids: memberIds(configuration) } as const;
  effects.serviceToPeers.push({ to: from, message });
}

export function onMembersResponse(state: RaftActorState, response: MembersResponse): void {
  if (response.appliedIndex > (state.newestMembers?.appliedIndex ?? 0)) state.newestMembers = response;
}
