/**
 * @module
 * Peer records: what each node stores about the other members' disks, so that a rollback is detected
 * (`rollback-check.ts`). An old copy passes every local check, so only other nodes can tell that the disk once held
 * more.
 *
 * A leader knows the end of each member's log, and sends these positions to all members periodically. A record never
 * becomes false, but may be slightly old. A copy that is newer than the record is not detected.
 *
 * Inodes and birth times would reveal such a copy, but they also change when a directory moves to another disk. The
 * records are in `witness.json`, which is written every three election timeouts while there are writes.
 */

import { clusterVersionOf, incarnationOf } from "../members/configuration.ts";
import type { PeerRecordsNotice } from "../message.ts";
import { send } from "../outbox.ts";
import type { RaftState } from "../state.ts";
import type { NodeId } from "../types.ts";
import { historyField } from "./history.ts";
import type { DurablePosition, PeerRecord, ProcessStart } from "./record.ts";

/** The first cluster version in which members exchange peer records. */
export const peerRecordsClusterVersion = 2;

/** A leader sends a notice once per this many election timeouts. */
const noticeTimeouts = 3;

/** Whether all members support peer records. */
export function usesPeerRecords({ configuration, rollback }: RaftState): boolean {
  return rollback.supportsPeerRecords || clusterVersionOf(configuration) >= peerRecordsClusterVersion;
}

export function isBehind(one: DurablePosition, other: DurablePosition): boolean {
  return one.term < other.term || (one.term === other.term && one.index < other.index);
}

/**
 * Whether a start that a peer has recorded is missing from `startsBefore`. Starts older than the whole list do not
 * count.
 */
export function isStartMissing(recorded: ProcessStart | null, startsBefore: readonly ProcessStart[]): boolean {
  const [oldest] = startsBefore;
  // A directory that has lost its records cannot know its start number.
  if (recorded === null || oldest === undefined || recorded.number < oldest.number) return false;
  return !startsBefore.some(({ number, token }) => number === recorded.number && token === recorded.token);
}

/** The record of that data directory, even if the configuration does not name it yet. */
export function peerRecordOf(state: RaftState, nodeId: NodeId, incarnation: string): PeerRecord | undefined {
  const recorded = state.rollback.peerRecords.get(nodeId);
  return recorded?.incarnation === incarnation ? recorded : undefined;
}

/** Records that the directory has durably reached this position. */
export function recordPosition(
  state: RaftState,
  nodeId: NodeId,
  incarnation: string,
  durablePosition: DurablePosition,
): void {
  if (nodeId === state.id || !isConfiguredIncarnation(state, nodeId, incarnation)) return;
  const other = state.rollback.peerRecords.get(nodeId);
  if (other !== undefined && other.incarnation !== incarnation && mayBeConfiguredLater(state, other)) return;
  const recorded = peerRecordOf(state, nodeId, incarnation);
  if (recorded !== undefined && !isBehind(recorded.durablePosition, durablePosition)) return;
  state.rollback.peerRecords.set(nodeId, { nodeId, incarnation, start: recorded?.start ?? null, durablePosition });
  state.rollback.arePeerRecordsDirty = true;
}

/** Once per tick. Periodically, a leader sends each member's position, and changed records are saved. */
export function tickPeerRecords(state: RaftState): void {
  state.rollback.peerRecordTicks += 1;
  if (state.rollback.peerRecordTicks < noticeTimeouts * state.options.electionTimeoutTicks) return;
  state.rollback.peerRecordTicks = 0;
  if (!usesPeerRecords(state)) return;
  if (state.role === "leader") broadcastPositions(state);
  if (state.rollback.arePeerRecordsDirty) savePeerRecords(state);
}

export function onPeerRecordsNotice(state: RaftState, { term, durablePositions }: PeerRecordsNotice): void {
  for (const { nodeId, incarnation, index } of durablePositions)
    recordPosition(state, nodeId, incarnation, { term, index });
  if (state.rollback.arePeerRecordsDirty) savePeerRecords(state);
}

/** Requests a write of the peer records. Returns the id that `peerRecordsSaved` will carry. */
export function savePeerRecords(state: RaftState, isResolved: boolean = false): number {
  const { members } = state.configuration;
  for (const [nodeId, recorded] of state.rollback.peerRecords)
    if (members[nodeId] === undefined && !mayBeConfiguredLater(state, recorded))
      state.rollback.peerRecords.delete(nodeId);
  state.rollback.arePeerRecordsDirty = false;
  state.rollback.lastRecordId += 1;
  const { start, startsBefore, voteFloor, committedChange, committedTerms, check } = state.rollback;
  const isRolledBack = !isResolved && check !== null && check.detected !== null && check.recordId === 0;
  const peers = [...state.rollback.peerRecords.values()];
  const record = { start, startsBefore, voteFloor, isRolledBack, committedChange, committedTerms, peers };
  state.outbox.savePeerRecords = { id: state.rollback.lastRecordId, record };
  return state.rollback.lastRecordId;
}

function broadcastPositions(state: RaftState): void {
  const { id, currentTerm: term, configuration, progress } = state;
  const durablePositions = progress
    .map((member) => ({
      nodeId: member.id,
      incarnation: incarnationOf(configuration, member.id),
      index: member.matchIndex,
    }))
    .filter(({ incarnation, index }) => incarnation !== "" && index > 0);
  for (const { nodeId, incarnation, index } of durablePositions)
    recordPosition(state, nodeId, incarnation, { term, index });
  const notice = { kind: "peerRecordsNotice", from: id, term, durablePositions, ...historyField(state) } as const;
  for (const { id: to } of progress) if (to !== id) send(state, { ...notice, to });
}

/** Only the incarnation in the configuration is recorded, so there is one record per member. */
function isConfiguredIncarnation({ configuration }: RaftState, nodeId: NodeId, incarnation: string): boolean {
  return incarnation !== "" && incarnationOf(configuration, nodeId) === incarnation;
}

/**
 * Peer records are synced, and the state is not. So after a power loss, the configuration may be older than the records
 * until the log or a snapshot has been applied again.
 */
function mayBeConfiguredLater(
  { membership, installing, log }: RaftState,
  { nodeId, incarnation }: PeerRecord,
): boolean {
  if (membership.bootScan !== null || installing !== null) return true;
  const steps = log.changes.flatMap(({ index, change }) => (index > log.appliedIndex ? change.steps : []));
  return steps.some(
    (step) => step.kind !== "remove" && step.nodeId === nodeId && step.member.incarnation === incarnation,
  );
}
