/**
 * @module
 * Tracks which members are low on disk space, and whether the cluster rejects new data because of it.
 *
 * A leader rejects new data if its own disk is low, or if the voters with enough space are not a quorum. Every node
 * then responds 507 by itself, before anything is proposed. Operations that free space still work everywhere. Notices
 * may be lost, so they are repeated, and expire if they are not.
 */

import { quorumReached } from "../../../raft/members/quorum.ts";
import type { Message } from "../../../raft/message.ts";
import type { RaftState } from "../../../raft/state.ts";
import { statusOf } from "../../../raft/status.ts";
import { step } from "../../../raft/step.ts";
import type { FreeSpace, NodeId, ShortOfSpace } from "../../../raft/types.ts";
import { mayDeleteMuch } from "../../../storage/format/command.ts";
import type { SpaceChanged } from "../../protocol/ingress-raft.ts";
import type { LastSpaceMeasured } from "../../protocol/raft-store.ts";
import type { SpaceNotice } from "../../transport/wire/space-notice.ts";
import type { RaftActorEffects } from "../input.ts";
import type { RaftActorState } from "../state.ts";

const repeatTicks = 10;
const expiryTicks = 3 * repeatTicks;
/** A command's keys take space in the log, in the history, and in LevelDB's log and tables. */
const commandCopies = 4;

export function onOwnFreeSpace(state: RaftActorState, freeSpace: FreeSpace, effects: RaftActorEffects): void {
  state.space.own = freeSpace;
  refreshSpace(state, effects);
}

/**
 * If the voters that are not full are no quorum, expiry and deletions can commit only with a full one. All nodes reject
 * new data then, so this one spends its last space on the remaining commands.
 */
export function onLastSpace({ core, space }: RaftActorState, measured: LastSpaceMeasured): void {
  if (core === null) return;
  space.largeLeases = measured.largeLeases;
  const isFull = (voter: NodeId): boolean =>
    space.published.short.some(({ id, freeSpace }) => id === voter && freeSpace === "none");
  const isNeeded = quorumReached(core.configuration, (voter) => (isFull(voter) ? 0 : 1)) === 0;
  const bytes = isNeeded ? Math.floor(measured.bytes / commandCopies) : 0;
  if (bytes > 0 || core.disk.allowedBytes > 0) step(core, { kind: "diskAllowance", bytes });
}

/**
 * Call it before the core gets a peer's message. The leader may have accepted the deletion of a range while a quorum had
 * space, and it always accepts the end of a large lease. Applying either would stop this node, which still serves the
 * quorum's reads and elections.
 */
export function protectLastSpace({ core, space }: RaftActorState, message: Message): void {
  if (core === null || core.disk.allowedBytes === 0 || message.kind !== "appendEntriesRequest") return;
  if (message.entries.some((entry) => entry.kind === "command" && mayDeleteMuch(entry.command, space.largeLeases)))
    step(core, { kind: "diskAllowance", bytes: 0 });
}

export function onSpaceNotice(
  state: RaftActorState,
  from: NodeId,
  notice: SpaceNotice,
  effects: RaftActorEffects,
): void {
  const { received } = state.space;
  if (notice.short.length === 0) received.delete(from);
  else if (Object.hasOwn(state.core?.configuration.members ?? {}, from)) {
    received.set(from, { notice, ticksLeft: expiryTicks });
  }
  refreshSpace(state, effects);
}

export function tickSpace(state: RaftActorState, effects: RaftActorEffects): void {
  const { space } = state;
  const isAnyShort = space.own !== "ample" || space.received.size > 0 || space.lastSent !== null;
  if (!isAnyShort) return;
  space.ticksSinceSent += 1;
  for (const [id, entry] of space.received) {
    entry.ticksLeft -= 1;
    if (entry.ticksLeft === 0) space.received.delete(id);
  }
  refreshSpace(state, effects);
}

/** Sends any change to the core, ingress and the peers. */
function refreshSpace(state: RaftActorState, effects: RaftActorEffects): void {
  const { core, space } = state;
  if (core === null) return;
  if (core.disk.freeSpace !== space.own) step(core, { kind: "freeSpace", freeSpace: space.own });
  const { refusing, short } = spaceStatusOf(state, core);
  if (refusing !== space.published.refusing || !isSame(short, space.published.short)) {
    space.published = { kind: "spaceChanged", refusing, short };
    effects.toIngress.push(space.published);
  }
  notifyPeers(state, core, effects);
}

function spaceStatusOf({ space, config }: RaftActorState, core: RaftState): Pick<SpaceChanged, "refusing" | "short"> {
  const { role, leaderId, configuration } = statusOf(core);
  const id = config.identity.nodeId;
  const ownShort: ShortOfSpace[] = space.own === "ample" ? [] : [{ id, freeSpace: space.own }];
  if (role !== "leader") {
    const leaderNotice = leaderId === null ? undefined : space.received.get(leaderId)?.notice;
    const others = (leaderNotice?.short ?? []).filter((member) => member.id !== id);
    return { refusing: leaderNotice?.rejecting ?? false, short: inOrder([...ownShort, ...others]) };
  }
  const others = [...space.received].flatMap(([from, { notice }]) =>
    notice.short.filter((member) => member.id === from),
  );
  const short = inOrder([...ownShort, ...others].filter((member) => Object.hasOwn(configuration.members, member.id)));
  const hasSpace = (voter: NodeId): number => (short.some((member) => member.id === voter) ? 0 : 1);
  return { refusing: space.own !== "ample" || quorumReached(configuration, hasSpace) === 0, short };
}

/** A leader sends the cluster's status to every member. Any other node sends its own to the leader. */
function notifyPeers({ space, config }: RaftActorState, core: RaftState, effects: RaftActorEffects): void {
  const { role, leaderId, term, configuration } = statusOf(core);
  const id = config.identity.nodeId;
  const isLeader = role === "leader";
  const short = isLeader ? space.published.short : space.published.short.filter((member) => member.id === id);
  // Silence means enough space, so only a shortage and its end are reported.
  if (leaderId === null || (short.length === 0 && space.lastSent === null)) return;
  const to = isLeader ? Object.keys(configuration.members).filter((member) => member !== id) : [leaderId];
  const notice: SpaceNotice = { kind: "spaceNotice", rejecting: isLeader && space.published.refusing, short };
  const serialized = JSON.stringify([term, to, notice]);
  if (serialized === space.lastSent && space.ticksSinceSent < repeatTicks) return;
  space.lastSent = short.length === 0 ? null : serialized;
  space.ticksSinceSent = 0;
  for (const peer of to) effects.serviceToPeers.push({ to: peer, message: notice });
}

function inOrder(short: readonly ShortOfSpace[]): readonly ShortOfSpace[] {
  return [...short].sort((a, b) => (a.id < b.id ? -1 : 1));
}

function isSame(one: readonly ShortOfSpace[], other: readonly ShortOfSpace[]): boolean {
  return (
    one.length === other.length &&
    one.every(({ id, freeSpace }, at) => other[at]?.id === id && other[at]?.freeSpace === freeSpace)
  );
}
