/**
 * @module
 * Peer records: what each node stores about the other members' disks, so that a rollback is detected
 * (`rollback-check.ts`). An old copy passes every local check, so only other nodes can tell that the disk once held
 * more.
 *
 * A leader knows the end of each member's log, and sends these positions to all members periodically. A record never
 * becomes false, but may be slightly old. A copy that is newer than the record is not detected.
 */

import { incarnationOf, levelOf } from "../members/configuration.ts";
import type { WitnessNotice } from "../message.ts";
import { send } from "../outbox.ts";
import type { RaftState } from "../state.ts";
import type { NodeId } from "../types.ts";
import { historyField } from "./history.ts";
import type { Reach, Start, Witnessed } from "./record.ts";

/** The first cluster version in which members exchange peer records. */
export const witnessLevel = 2;

/** A leader sends a notice once per this many election timeouts. */
const noticeTimeouts = 3;

/** Whether all members support peer records. */
export function areWitnesses({ configuration, hasWitnesses }: RaftState): boolean {
  return hasWitnesses || levelOf(configuration) >= witnessLevel;
}

export function isBehind(one: Reach, other: Reach): boolean {
  return one.term < other.term || (one.term === other.term && one.index < other.index);
}

/**
 * Whether a start that a peer has recorded is missing from `startsBefore`. Starts older than the whole list do not
 * count.
 */
export function isStartForgotten(known: Start | null, startsBefore: readonly Start[]): boolean {
  const [oldest] = startsBefore;
  // A directory that has lost its records cannot know its start number.
  if (known === null || oldest === undefined || known.number < oldest.number) return false;
  return !startsBefore.some(({ number, token }) => number === known.number && token === known.token);
}

/** The record of that data directory, even if the configuration does not name it yet. */
export function witnessedOf(state: RaftState, nodeId: NodeId, incarnation: string): Witnessed | undefined {
  const known = state.witnessed.get(nodeId);
  return known?.incarnation === incarnation ? known : undefined;
}

/** Records that the directory has durably reached this position. */
export function learnReach(state: RaftState, nodeId: NodeId, incarnation: string, reach: Reach): void {
  if (nodeId === state.id || !isNamed(state, nodeId, incarnation)) return;
  const other = state.witnessed.get(nodeId);
  if (other !== undefined && other.incarnation !== incarnation && mayBeNamedLater(state, other)) return;
  const known = witnessedOf(state, nodeId, incarnation);
  if (known !== undefined && !isBehind(known.reach, reach)) return;
  state.witnessed.set(nodeId, { nodeId, incarnation, start: known?.start ?? null, reach });
  state.isWitnessChanged = true;
}

/** Once per tick. Periodically, a leader sends each member's position, and changed records are saved. */
export function tickWitness(state: RaftState): void {
  state.witnessTicks += 1;
  if (state.witnessTicks < noticeTimeouts * state.options.electionTimeoutTicks) return;
  state.witnessTicks = 0;
  if (!areWitnesses(state)) return;
  if (state.role === "leader") tellReaches(state);
  if (state.isWitnessChanged) remember(state);
}

export function onWitnessNotice(state: RaftState, { term, reaches }: WitnessNotice): void {
  for (const { nodeId, incarnation, index } of reaches) learnReach(state, nodeId, incarnation, { term, index });
  if (state.isWitnessChanged) remember(state);
}

/** Requests a write of the peer records. Returns the id that `peerRecordsSaved` will carry. */
export function remember(state: RaftState, isForgiven: boolean = false): number {
  const { members } = state.configuration;
  for (const [nodeId, known] of state.witnessed)
    if (members[nodeId] === undefined && !mayBeNamedLater(state, known)) state.witnessed.delete(nodeId);
  state.isWitnessChanged = false;
  state.lastRecordId += 1;
  const { start, startsBefore, floor, committedChange, committedTerms, inquiry } = state;
  const isSetBack = !isForgiven && inquiry !== null && inquiry.setBack !== null && inquiry.recordId === 0;
  const witnessed = [...state.witnessed.values()];
  const record = { start, startsBefore, floor, isSetBack, committedChange, committedTerms, witnessed };
  state.outbox.remember = { id: state.lastRecordId, record };
  return state.lastRecordId;
}

function tellReaches(state: RaftState): void {
  const { id, currentTerm: term, configuration, progress } = state;
  const reaches = progress
    .map((member) => ({
      nodeId: member.id,
      incarnation: incarnationOf(configuration, member.id),
      index: member.matchIndex,
    }))
    .filter(({ incarnation, index }) => incarnation !== "" && index > 0);
  for (const { nodeId, incarnation, index } of reaches) learnReach(state, nodeId, incarnation, { term, index });
  const notice = { kind: "witnessNotice", from: id, term, reaches, ...historyField(state) } as const;
  for (const { id: to } of progress) if (to !== id) send(state, { ...notice, to });
}

/** Only the incarnation in the configuration is recorded, so there is one record per member. */
function isNamed({ configuration }: RaftState, nodeId: NodeId, incarnation: string): boolean {
  return incarnation !== "" && incarnationOf(configuration, nodeId) === incarnation;
}

/**
 * Peer records are synced, and the state is not. So after a power loss, the configuration may be older than the records
 * until the log or a snapshot has been applied again.
 */
function mayBeNamedLater({ bootScan, installing, log }: RaftState, { nodeId, incarnation }: Witnessed): boolean {
  if (bootScan !== null || installing !== null) return true;
  const steps = log.changes.flatMap(({ index, change }) => (index > log.appliedIndex ? change.steps : []));
  return steps.some(
    (step) => step.kind !== "remove" && step.nodeId === nodeId && step.member.incarnation === incarnation,
  );
}
