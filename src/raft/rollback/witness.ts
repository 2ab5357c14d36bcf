/**
 * @module
 * What each node remembers of the others' disks, so that a disk that was set back to an earlier time is noticed
 * (`inquiry.ts`). An old copy verifies like any other: only others can tell that it once held more.
 *
 * A leader knows how far each member's log reaches, and tells all of them now and then. What is remembered is true for
 * ever, but may be a little old: a copy that is younger than that is not noticed.
 */

import { incarnationOf, levelOf } from "../members/configuration.ts";
import type { WitnessNotice } from "../message.ts";
import { send } from "../outbox.ts";
import type { RaftState } from "../state.ts";
import type { NodeId } from "../types.ts";
import { historyField } from "./history.ts";
import type { Reach, Start, Witnessed } from "./record.ts";

/** The level from which on members speak of this to each other. */
export const witnessLevel = 2;

/** A leader tells what it knows once in so many election timeouts. */
const noticeTimeouts = 3;

/** Do all members speak of this to each other? */
export function areWitnesses({ configuration, hasWitnesses }: RaftState): boolean {
  return hasWitnesses || levelOf(configuration) >= witnessLevel;
}

export function isBehind(one: Reach, other: Reach): boolean {
  return one.term < other.term || (one.term === other.term && one.index < other.index);
}

/** Does a disk that knows of these starts lack one that it once began? Older ones than all of them it need not know. */
export function isStartForgotten(known: Start | null, startsBefore: readonly Start[]): boolean {
  const [oldest] = startsBefore;
  // Without what it remembers, a directory does not know which start this is.
  if (known === null || oldest === undefined || known.number < oldest.number) return false;
  return !startsBefore.some(({ number, token }) => number === known.number && token === known.token);
}

/** What is remembered of that data directory, whether or not the configuration names it yet. */
export function witnessedOf(state: RaftState, nodeId: NodeId, incarnation: string): Witnessed | undefined {
  const known = state.witnessed.get(nodeId);
  return known?.incarnation === incarnation ? known : undefined;
}

/** That directory has held so much, durably. */
export function learnReach(state: RaftState, nodeId: NodeId, incarnation: string, reach: Reach): void {
  if (nodeId === state.id || !isNamed(state, nodeId, incarnation)) return;
  const other = state.witnessed.get(nodeId);
  if (other !== undefined && other.incarnation !== incarnation && mayBeNamedLater(state, other)) return;
  const known = witnessedOf(state, nodeId, incarnation);
  if (known !== undefined && !isBehind(known.reach, reach)) return;
  state.witnessed.set(nodeId, { nodeId, incarnation, start: known?.start ?? null, reach });
  state.isWitnessChanged = true;
}

/** Once a tick: a leader says how far each member is, and what has changed is kept. */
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

/** Has what this node remembers written down; gives the number by which `remembered` answers. */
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

/** Only of the directory that the configuration names is anything learned: one a member. */
function isNamed({ configuration }: RaftState, nodeId: NodeId, incarnation: string): boolean {
  return incarnation !== "" && incarnationOf(configuration, nodeId) === incarnation;
}

/**
 * The state is not synced, and what is remembered is. So after a power cut, the configuration may be older than the memory,
 * until the log or a snapshot has been applied again.
 */
function mayBeNamedLater({ bootScan, installing, log }: RaftState, { nodeId, incarnation }: Witnessed): boolean {
  if (bootScan !== null || installing !== null) return true;
  const steps = log.changes.flatMap(({ index, change }) => (index > log.appliedIndex ? change.steps : []));
  return steps.some(
    (step) => step.kind !== "remove" && step.nodeId === nodeId && step.member.incarnation === incarnation,
  );
}
