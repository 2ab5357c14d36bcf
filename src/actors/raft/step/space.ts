/**
 * @module
 * Tracks which members are low on disk space, and whether the cluster rejects new data because of it.
 *
 * A leader rejects new data if its own disk is low, or if the voters with enough space are not a quorum. Every node
 * then responds 507 by itself, before anything is proposed. Operations that free space still work everywhere. Notices
 * may be lost, so they are repeated, and expire if they are not.
 */

import { quorumReached } from "../../../raft/members/quorum.ts";
import type { RaftState } from "../../../raft/state.ts";
import { statusOf } from "../../../raft/status.ts";
import { step } from "../../../raft/step.ts";
import type { NodeId, Room, ShortOfSpace } from "../../../raft/types.ts";
import type { SpaceChanged } from "../../protocol/ingress-raft.ts";
import type { SpaceNotice } from "../../transport/wire/space-notice.ts";
import type { RaftActorEffects } from "../input.ts";
import type { RaftActorState } from "../state.ts";

const repeatTicks = 10;
const forgetTicks = 3 * repeatTicks;

export function onOwnRoom(state: RaftActorState, room: Room, effects: RaftActorEffects): void {
  state.space.own = room;
  refreshSpace(state, effects);
}

export function onSpaceNotice(
  state: RaftActorState,
  from: NodeId,
  notice: SpaceNotice,
  effects: RaftActorEffects,
): void {
  const { heard } = state.space;
  if (notice.short.length === 0) heard.delete(from);
  else if (Object.hasOwn(state.core?.configuration.members ?? {}, from)) {
    heard.set(from, { notice, ticksLeft: forgetTicks });
  }
  refreshSpace(state, effects);
}

export function tickSpace(state: RaftActorState, effects: RaftActorEffects): void {
  const { space } = state;
  const isAnyShort = space.own !== "ample" || space.heard.size > 0 || space.said !== null;
  if (!isAnyShort) return;
  space.ticksSinceSaid += 1;
  for (const [id, word] of space.heard) {
    word.ticksLeft -= 1;
    if (word.ticksLeft === 0) space.heard.delete(id);
  }
  refreshSpace(state, effects);
}

/** Sends any change to the core, ingress and the peers. */
function refreshSpace(state: RaftActorState, effects: RaftActorEffects): void {
  const { core, space } = state;
  if (core === null) return;
  if (core.room !== space.own) step(core, { kind: "room", room: space.own });
  const { refusing, short } = judge(state, core);
  if (refusing !== space.shown.refusing || !isSame(short, space.shown.short)) {
    space.shown = { kind: "spaceChanged", refusing, short };
    effects.toIngress.push(space.shown);
  }
  tellPeers(state, core, effects);
}

function judge({ space, config }: RaftActorState, core: RaftState): Pick<SpaceChanged, "refusing" | "short"> {
  const { role, leaderId, configuration } = statusOf(core);
  const id = config.identity.nodeId;
  const ownShort: ShortOfSpace[] = space.own === "ample" ? [] : [{ id, room: space.own }];
  if (role !== "leader") {
    const told = leaderId === null ? undefined : space.heard.get(leaderId)?.notice;
    const others = (told?.short ?? []).filter((member) => member.id !== id);
    return { refusing: told?.refusing ?? false, short: inOrder([...ownShort, ...others]) };
  }
  const others = [...space.heard].flatMap(([from, { notice }]) => notice.short.filter((member) => member.id === from));
  const short = inOrder([...ownShort, ...others].filter((member) => Object.hasOwn(configuration.members, member.id)));
  const hasRoom = (voter: NodeId): number => (short.some((member) => member.id === voter) ? 0 : 1);
  return { refusing: space.own !== "ample" || quorumReached(configuration, hasRoom) === 0, short };
}

/** A leader sends the cluster's status to every member. Any other node sends its own to the leader. */
function tellPeers({ space, config }: RaftActorState, core: RaftState, effects: RaftActorEffects): void {
  const { role, leaderId, term, configuration } = statusOf(core);
  const id = config.identity.nodeId;
  const leads = role === "leader";
  const short = leads ? space.shown.short : space.shown.short.filter((member) => member.id === id);
  // Silence means enough space, so only a shortage and its end are reported.
  if (leaderId === null || (short.length === 0 && space.said === null)) return;
  const to = leads ? Object.keys(configuration.members).filter((member) => member !== id) : [leaderId];
  const notice: SpaceNotice = { kind: "spaceNotice", refusing: leads && space.shown.refusing, short };
  const saying = JSON.stringify([term, to, notice]);
  if (saying === space.said && space.ticksSinceSaid < repeatTicks) return;
  space.said = short.length === 0 ? null : saying;
  space.ticksSinceSaid = 0;
  for (const peer of to) effects.serviceToPeers.push({ to: peer, message: notice });
}

function inOrder(short: readonly ShortOfSpace[]): readonly ShortOfSpace[] {
  return [...short].sort((a, b) => (a.id < b.id ? -1 : 1));
}

function isSame(one: readonly ShortOfSpace[], other: readonly ShortOfSpace[]): boolean {
  return (
    one.length === other.length && one.every(({ id, room }, at) => other[at]?.id === id && other[at]?.room === room)
  );
}
