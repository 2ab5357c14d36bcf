/**
 * @module
 * Detects diverging states. The same log must produce the same state everywhere, so each member sends its state hashes
 * to the leader, which compares them with its own.
 *
 * A lost hash is not resent: states that differ keep differing, so the next hash shows it too. No node is stopped. Two
 * hashes do not show which state is wrong, and a stopped voter lowers the fault tolerance. A command that every node
 * executes differently would stop them all.
 */

import type { StateHashCheckpoint } from "../../../kv/machine/machine.ts";
import type { RaftState } from "../../../raft/state.ts";
import { statusOf } from "../../../raft/status.ts";
import type { NodeId } from "../../../raft/types.ts";
import type { StateMismatch } from "../../protocol/ingress-raft.ts";
import type { RaftActorEffects } from "../input.ts";
import type { RaftActorState } from "../state.ts";

/** A member may lag this many state hashes behind its leader and still be compared. */
export const ownHashesMax = 16;

export function onOwnStateHash(
  state: RaftActorState,
  core: RaftState,
  hash: StateHashCheckpoint,
  effects: RaftActorEffects,
): void {
  const { comparison } = state;
  comparison.own = [...comparison.own, hash].slice(-ownHashesMax);
  const { role, leaderId } = statusOf(core);
  if (role === "leader") for (const nodeId of comparison.received.keys()) compare(state, nodeId, effects);
  else if (leaderId !== null) effects.serviceToPeers.push({ to: leaderId, message: { kind: "stateMark", ...hash } });
}

export function onPeerStateHash(
  state: RaftActorState,
  core: RaftState,
  from: NodeId,
  { index, revision, stateHash }: StateHashCheckpoint,
  effects: RaftActorEffects,
): void {
  const { role, configuration } = statusOf(core);
  if (role !== "leader" || !Object.hasOwn(configuration.members, from)) return;
  state.comparison.received.set(from, { index, revision, stateHash });
  compare(state, from, effects);
}

/** Drops the hashes and alarms of former members, and all of them if this node is not the leader. */
export function onLeadershipChanged(state: RaftActorState, core: RaftState, effects: RaftActorEffects): void {
  const { received, alarms } = state.comparison;
  const { role, configuration } = statusOf(core);
  const stays = (id: NodeId): boolean => role === "leader" && Object.hasOwn(configuration.members, id);
  for (const id of received.keys()) if (!stays(id)) received.delete(id);
  const remaining = alarms.filter(({ nodes: [, member] }) => stays(member));
  if (remaining.length < alarms.length) setAlarms(state, remaining, effects);
}

/** Raises or clears an alarm, once both nodes have a state hash for the same index. */
function compare(state: RaftActorState, nodeId: NodeId, effects: RaftActorEffects): void {
  const { own, received, alarms } = state.comparison;
  const other = received.get(nodeId);
  const hash = own.find(({ index }) => index === other?.index);
  if (hash === undefined || other === undefined) return;
  const isSame = hash.revision === other.revision && hash.stateHash === other.stateHash;
  const isRaised = alarms.some(({ nodes: [, member] }) => member === nodeId);
  if (isSame !== isRaised) return;
  const raised: StateMismatch = {
    kind: "state-mismatch",
    nodes: [state.config.identity.nodeId, nodeId],
    index: hash.index,
  };
  const others = alarms.filter(({ nodes: [, member] }) => member !== nodeId);
  setAlarms(state, isSame ? others : [...others, raised], effects);
}

function setAlarms(state: RaftActorState, alarms: readonly StateMismatch[], effects: RaftActorEffects): void {
  state.comparison.alarms = alarms;
  effects.toIngress.push({ kind: "alarmsChanged", alarms });
}
