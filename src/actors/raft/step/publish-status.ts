/**
 * @module
 * Notifies ingress, the store and the peer links when leadership or membership changes.
 */

import { awaitedVoters } from "../../../raft/rollback/awaited.ts";
import type { RaftState } from "../../../raft/state.ts";
import { statusOf } from "../../../raft/status.ts";
import type { RaftActorEffects } from "../input.ts";
import type { RaftActorState } from "../state.ts";
import { onLeadershipChanged } from "./comparison.ts";

export function publishStatus(state: RaftActorState, core: RaftState, effects: RaftActorEffects): void {
  const { role, term, leaderId, configuration, removed } = statusOf(core);
  const published = state.published;
  const awaited = awaitedVoters(core);
  if (published === null || published.configuration !== configuration) effects.peers = configuration;
  if (
    published !== null &&
    published.role === role &&
    published.term === term &&
    published.leaderId === leaderId &&
    published.configuration === configuration &&
    published.removed === removed &&
    (published.awaited ?? "") === awaited
  ) {
    return;
  }
  const leadership = { kind: "leadershipChanged", role, term, leaderId, configuration, removed } as const;
  state.published = awaited === "" ? leadership : { ...leadership, awaited };
  effects.toIngress.push(state.published);
  onLeadershipChanged(state, core, effects);
  const leadingTerm = role === "leader" ? term : null;
  if (leadingTerm === state.publishedLeaderTerm) return;
  state.publishedLeaderTerm = leadingTerm;
  effects.toStore.push({ kind: "leading", leading: leadingTerm !== null, term });
}

/**
 * Called after `publishStatus`, so that ingress receives the configuration before the confirmation that it is current.
 */
export function confirmConfiguration(state: RaftActorState, { log }: RaftState, effects: RaftActorEffects): void {
  if (state.configurationAwaitedAt === null || log.appliedIndex < state.configurationAwaitedAt) return;
  state.configurationAwaitedAt = null;
  effects.toIngress.push({ kind: "configurationPublished", appliedIndex: log.appliedIndex });
}
