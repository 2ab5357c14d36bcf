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

export function showStatus(state: RaftActorState, core: RaftState, effects: RaftActorEffects): void {
  const { role, term, leaderId, configuration, removed } = statusOf(core);
  const shown = state.shown;
  const awaited = awaitedVoters(core);
  if (shown === null || shown.configuration !== configuration) effects.peers = configuration;
  if (
    shown !== null &&
    shown.role === role &&
    shown.term === term &&
    shown.leaderId === leaderId &&
    shown.configuration === configuration &&
    shown.removed === removed &&
    (shown.awaited ?? "") === awaited
  ) {
    return;
  }
  const leadership = { kind: "leadershipChanged", role, term, leaderId, configuration, removed } as const;
  state.shown = awaited === "" ? leadership : { ...leadership, awaited };
  effects.toIngress.push(state.shown);
  onLeadershipChanged(state, core, effects);
  const leadingTerm = role === "leader" ? term : null;
  if (leadingTerm === state.leadingTermShown) return;
  state.leadingTermShown = leadingTerm;
  effects.toStore.push({ kind: "leading", leading: leadingTerm !== null, term });
}

/**
 * Called after `publishStatus`, so that ingress receives the configuration before the confirmation that it is current.
 */
export function confirmConfiguration(state: RaftActorState, { log }: RaftState, effects: RaftActorEffects): void {
  if (state.configurationAwaitedAt === null || log.appliedIndex < state.configurationAwaitedAt) return;
  state.configurationAwaitedAt = null;
  effects.toIngress.push({ kind: "configurationShown", appliedIndex: log.appliedIndex });
}
