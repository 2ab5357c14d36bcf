/**
 * @module
 * One step of the raft actor. It processes all inputs of one event-loop iteration: peers first, then proposals, a tick
 * last. Then it sends one append, one batch of messages per peer, and one frame per channel.
 */

import { unreachable } from "../../../base/errors/assert.ts";
import { collect } from "../../../raft/collect.ts";
import { acceptsContact } from "../../../raft/election/contact.ts";
import type { PeerContact } from "../../../raft/input.ts";
import { isMemberIncarnation } from "../../../raft/members/incarnation.ts";
import { bestSuccessor } from "../../../raft/replication/commit.ts";
import { hasDeferred } from "../../../raft/replication/thrift.ts";
import { awaitedVoters } from "../../../raft/rollback/awaited.ts";
import type { RaftState } from "../../../raft/state.ts";
import { statusOf } from "../../../raft/status.ts";
import { step } from "../../../raft/step.ts";
import { type FromPeer, noEffects, type RaftActorEffects, type RaftActorInput, type StepSample } from "../input.ts";
import { isBarred, onBarredMessage } from "../revoked-peers.ts";
import type { RaftActorState } from "../state.ts";
import { applyEffects } from "./apply-effects.ts";
import { logAllowanceDuringCopy, onSnapshotEstimate, prepareCatchUp, tickHistory } from "./catch-up.ts";
import { onLeadershipChanged } from "./comparison.ts";
import { onIngress } from "./from-ingress.ts";
import { onLog, onLogAllowance } from "./from-log.ts";
import { onService } from "./from-peer.ts";
import { onAppliedIndex, onStore } from "./from-store.ts";
import { reportToLeader, sendAwaitNotice } from "./health.ts";
import { recordLeaderIncarnation } from "./known-incarnation.ts";
import { confirmFreshness, onActorTick } from "./on-tick.ts";
import { removeOldSnapshots, takeSnapshotWhenShrunk } from "./snapshot-files.ts";
import { protectLastSpace } from "./space.ts";
import { bootWhenOpened } from "./start-core.ts";
import { onLeaseCount, recordTimeBeforeStop } from "./time-record.ts";
import { addClockToReads, reportClock, tickWallClock } from "./wall-clock.ts";

/**
 * Processes the inputs and returns the effects.
 *
 * At most one tick counts, however many are among the inputs: after a pause, messages in the sockets come before
 * timeouts. `nowMs` is sampled after all inputs have arrived, so the leader's lease is never checked against a time
 * before a read arrived.
 */
export function stepRaftActor(
  state: RaftActorState,
  inputs: readonly RaftActorInput[],
  sample: StepSample,
): RaftActorEffects {
  const effects = noEffects();
  applySample(state, sample, effects);
  const seen = processInputs(state, inputs, sample, effects);
  if (state.core !== null) finishStep(state, state.core, seen, sample, effects);
  if (seen.hasTick || effects.toIngress.length > 0) sendAccepted(state, effects);
  return effects;
}

/** What was among the inputs of a step. */
interface Seen {
  readonly hasTick: boolean;
  readonly hasHeartbeat: boolean;
  readonly isDeferralOver: boolean;
}

/** Takes in the time, and the progress that the store has published. */
function applySample(state: RaftActorState, sample: StepSample, effects: RaftActorEffects): void {
  const { core } = state;
  onAppliedIndex(state, sample.appliedIndex, sample.keyChanges);
  if (core !== null) {
    if (sample.applySteps !== state.applySteps) step(core, { kind: "applying" });
    onLeaseCount(core, sample.leases);
  }
  state.applySteps = sample.applySteps;
  onLogAllowance(state, logAllowanceDuringCopy(state, sample.logAllowanceBytes), effects);
  if (core !== null && state.config.options.voteHoldMs > 0) step(core, { kind: "clock", nowMs: sample.nowMs });
}

/** An input may start the core. */
function processInputs(
  state: RaftActorState,
  inputs: readonly RaftActorInput[],
  sample: StepSample,
  effects: RaftActorEffects,
): Seen {
  let hasTick = false;
  let isDeferralOver = false;
  for (const input of inputs) {
    if (input.kind === "tick") hasTick = true;
    else if (input.kind === "deferralOver") isDeferralOver = true;
    else if (input.kind !== "fromIngress") onInput(state, input, effects, sample);
  }
  for (const input of inputs) if (input.kind === "fromIngress") onIngress(state, input.message, effects, sample);
  const { nowMs, leases } = sample;
  const hasHeartbeat = inputs.some(isHeartbeat);
  if (hasTick) onActorTick(state, effects, { nowMs, leases, hasHeartbeat });
  else if (hasHeartbeat) confirmFreshness(state, nowMs, hasHeartbeat);
  return { hasTick, hasHeartbeat, isDeferralOver };
}

/** Does the periodic work, collects the core's effects, and publishes what has changed. */
function finishStep(
  state: RaftActorState,
  core: RaftState,
  { hasTick, hasHeartbeat, isDeferralOver }: Seen,
  sample: StepSample,
  effects: RaftActorEffects,
): void {
  const { nowMs, wallMs, stateAwaited, history } = sample;
  if (hasHeartbeat) {
    reportToLeader(state, core, effects);
    reportClock(state, core, effects, { nowMs, wallMs });
  }
  if (hasTick) {
    tickWallClock(state, core, effects, { nowMs, wallMs });
    if (history !== undefined) tickHistory(state, core, history, effects);
  }
  onSnapshotEstimate(state, sample.snapshotCost ?? 0, sample.changesPerEntry ?? 0);
  if (stateAwaited) sendAwaitNotice(state, core, effects, nowMs);

  // A tick flushes everything, so nothing deferred waits longer than a tick for a commit that does not come.
  const options = hasTick
    ? { deferrable: false, thrifty: false }
    : { deferrable: !stateAwaited, thrifty: !isDeferralOver };
  applyEffects(state, collect(core, options), effects);
  addClockToReads(state, core, effects, sample);
  prepareCatchUp(state, core, effects);
  if (hasTick) {
    takeSnapshotWhenShrunk(state, core, sample, effects);
    removeOldSnapshots(state, effects);
  }
  effects.startsDeferral = !state.isDeferring && hasDeferred(core);
  state.isDeferring = effects.startsDeferral || (state.isDeferring && !isDeferralOver);

  publishStatus(state, core, effects);
  confirmConfiguration(state, core, effects);
}

/**
 * An accepted proposal is usually applied right away, and its results imply the acceptance. A separate message would
 * wake ingress once more per batch. So acceptances are sent ahead of the next message, or on a tick.
 */
function sendAccepted(state: RaftActorState, effects: RaftActorEffects): void {
  if (state.accepted.length === 0) return;
  effects.toIngress.unshift(...state.accepted);
  state.accepted = [];
}

function isHeartbeat(input: RaftActorInput): boolean {
  return input.kind === "fromPeer" && input.message.kind === "heartbeatRequest";
}

function onInput(
  state: RaftActorState,
  input: Exclude<RaftActorInput, { kind: "tick" | "deferralOver" | "fromIngress" }>,
  effects: RaftActorEffects,
  sample: StepSample,
): void {
  const { nowMs } = sample;
  switch (input.kind) {
    case "fromLog":
      return onLog(state, input.message, effects);
    case "fromStore":
      return onStore(state, input.message, effects);
    case "serviceFromPeer":
      if (!acceptsService(state, input)) return;
      return onService(state, input.from, input.message, effects, sample);
    case "fromPeer":
      if (isBarred(state, input.message.from)) return onBarredMessage(state, input.message, effects, nowMs);
      protectLastSpace(state, input.message);
      return onPeer(state, input, nowMs);
    case "peerContact":
      return onContact(state, input, nowMs);
    case "peerUnreachable":
    case "peerDisconnected":
    case "clusterVersionLimit":
      if (state.core !== null) step(state.core, input);
      return;
    case "snapshotSent":
      return onSnapshotSent(state, input);
    case "addressed":
      state.advertised = input.advertised;
      return bootWhenOpened(state, effects);
    case "stallChanged":
      state.health.isStalled = input.isStalled;
      return;
    case "exiting":
      if (state.core !== null) recordTimeBeforeStop(state, state.core);
      return;
    case "cpuMeasured":
      state.catchUp.cpuShare = input.share;
      return;
    case "handOver":
      if (state.core === null) return;
      recordTimeBeforeStop(state, state.core);
      return transferToBestSuccessor(state.core);
    default:
      unreachable(input);
  }
}

function acceptsService(
  state: RaftActorState,
  { from, incarnation, message }: Extract<RaftActorInput, { kind: "serviceFromPeer" }>,
): boolean {
  if (state.core === null || isBarred(state, from)) return false;
  // These two serve a node whose configuration, including its incarnations, is out of date.
  if (message.kind === "membersRequest" || message.kind === "membersResponse") return true;
  return isMemberIncarnation(state.core, from, incarnation);
}

/** Only these show that the sender receives from the leader. A member that does not still requests reads and votes. */
const responseKinds = new Set<FromPeer["message"]["kind"]>([
  "heartbeatResponse",
  "appendEntriesMatched",
  "appendEntriesRejected",
]);

function onPeer(state: RaftActorState, input: FromPeer, nowMs: number): void {
  const { core, lastResponseMs, packed } = state;
  if (core === null) return;
  const { message, entries, incarnation, clusterVersionMax } = input;
  const { from } = message;
  // Members only, so that the map stays small.
  if (
    responseKinds.has(message.kind) &&
    Object.hasOwn(core.configuration.members, from) &&
    isMemberIncarnation(core, from, incarnation)
  )
    lastResponseMs.set(from, nowMs);
  if (message.kind === "appendEntriesRequest" && entries !== undefined) packed.adopt(message.entries, entries);
  step(core, { kind: "receive", message, incarnation, clusterVersionMax });
  recordLeaderIncarnation(state, input);
}

/** Contact also counts for a member's health, so that a thin link is not reported as unreachable. */
function onContact(state: RaftActorState, contact: PeerContact, nowMs: number): void {
  const { core, lastResponseMs } = state;
  if (core === null || isBarred(state, contact.peer)) return;
  if (core.role === "leader" && acceptsContact(core, contact)) lastResponseMs.set(contact.peer, nowMs - contact.ageMs);
  step(core, contact);
}

/** Only the newest transfer to a peer counts: a superseded one also reports its end, possibly later. */
function onSnapshotSent(
  state: RaftActorState,
  { to, transfer, delivered }: Extract<RaftActorInput, { kind: "snapshotSent" }>,
): void {
  if (state.core === null || state.transfers.get(to) !== transfer) return;
  state.transfers.delete(to);
  step(state.core, { kind: "snapshotSent", to, delivered });
}

/** A leader that is about to stop transfers leadership to the best successor (dissertation §3.10). */
export function transferToBestSuccessor(core: RaftState): void {
  const successor = core.role === "leader" ? bestSuccessor(core) : null;
  if (successor !== null) step(core, { kind: "transferLeadership", transferee: successor.id });
}

// Notifies ingress, the store and the peer links when leadership or membership changes.

function publishStatus(state: RaftActorState, core: RaftState, effects: RaftActorEffects): void {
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
function confirmConfiguration(state: RaftActorState, { log }: RaftState, effects: RaftActorEffects): void {
  if (state.configurationAwaitedAt === null || log.appliedIndex < state.configurationAwaitedAt) return;
  state.configurationAwaitedAt = null;
  effects.toIngress.push({ kind: "configurationPublished", appliedIndex: log.appliedIndex });
}
