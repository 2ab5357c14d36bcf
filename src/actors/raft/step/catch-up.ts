/**
 * @module
 * The actor's part in a member's catch-up (`src/raft/replication/catch-up.ts`). It reports what snapshots cost, and has
 * the store shorten the history or take the snapshot that members wait for.
 *
 * The history is shortened only while a leaving voter waits for a large copy, and only if every member reports the oldest
 * revision that its readers need. A report outlasts its process, whose readers may continue elsewhere. Reports go to all
 * members, since a deploy also changes the leader.
 */

import { clusterVersionOf, isVoter } from "../../../raft/members/configuration.ts";
import { isSuccessorAwaited } from "../../../raft/members/membership.ts";
import { isCompactionAwaited, isSnapshotAwaited } from "../../../raft/replication/catch-up.ts";
import { hasCommittedInTerm } from "../../../raft/replication/commit.ts";
import type { Progress } from "../../../raft/replication/progress.ts";
import type { RaftState } from "../../../raft/state.ts";
import { step } from "../../../raft/step.ts";
import type { NodeId } from "../../../raft/types.ts";
import { shortHistoryBytes } from "../../protocol/raft-store.ts";
import { type ReadersReport, readersReportClusterVersion } from "../../transport/wire/readers-report.ts";
import type { HistorySample, RaftActorEffects } from "../input.ts";
import type { RaftActorState } from "../state.ts";

/** A member that installs a snapshot needs space for the file, and for a second state. */
const spareBytesPerCost = 2;
const repeatTicks = 5;
const reportMs = 60_000;
/** The store renews its estimate of a snapshot's cost within this time. */
const restMs = 3_000;
const copyMs = 20_000;
/** A copy of up to this cost ends within the 20 s that a leaving voter waits, also with small rows on slow cores. */
const timelyCost = 80 * 1024 * 1024;

/** `estimate` is the store's. Reports no cost while a disk is too small: snapshots then go only where the log cannot. */
export function onSnapshotCost(state: RaftActorState, estimate: number): void {
  const { core, space, spare, catchUp } = state;
  if (core === null) return;
  const { shortening } = catchUp;
  const current = shortening?.kind === "done" ? Math.min(estimate, shortening.cost) : estimate;
  trackCosts(state, core, current);
  const cost = space.own === "ample" && spare.leastBytes >= spareBytesPerCost * current ? current : 0;
  const { newestCost } = catchUp;
  const newcomersWait = mustNewcomersWait(state);
  if (cost !== core.snapshotCost || newestCost !== core.newestSnapshotCost || newcomersWait !== core.newcomersWait)
    step(core, { kind: "snapshotCost", cost, newestCost, newcomersWait });
}

/** The newest snapshot is at most as large as the state has been since that snapshot was started. */
function trackCosts({ catchUp, snapshotInFlight, snapshotBytes }: RaftActorState, core: RaftState, cost: number): void {
  if (catchUp.newestIndex !== core.snapshot.lastIncludedIndex) catchUp.newestCost = catchUp.startedCost;
  catchUp.newestIndex = core.snapshot.lastIncludedIndex;
  catchUp.newestCost = Math.max(catchUp.newestCost, cost, cost === 0 ? 0 : snapshotBytes);
  if (!snapshotInFlight) catchUp.startedCost = cost;
  catchUp.cost = cost;
}

/** Whether a snapshot is being made that has the long history, so that newcomers must not share it. */
function isSnapshotOutdated({ catchUp, snapshotInFlight }: RaftActorState, cost: number): boolean {
  return snapshotInFlight && catchUp.startedCost > 2 * cost;
}

function mustNewcomersWait(state: RaftActorState): boolean {
  const { shortening, keptRevision, historyBytes, cost } = state.catchUp;
  if (shortening?.kind === "done") return isSnapshotOutdated(state, cost);
  return shortening !== null || (keptRevision !== null && historyBytes > shortHistoryBytes);
}

/** All members that wait share one compaction and one snapshot, also one that is already being made. */
export function prepareCatchUp(state: RaftActorState, core: RaftState, effects: RaftActorEffects): void {
  const { catchUp } = state;
  const { keptRevision, cost, historyBytes } = catchUp;
  if (catchUp.shortening === null && keptRevision !== null && isCompactionAwaited(core)) {
    catchUp.shortening = { kind: "running", keptRevision, costWithoutHistory: Math.max(1, cost - historyBytes) };
    effects.toStore.push({ kind: "shortenHistory", keptRevision });
  }
  if (state.snapshotInFlight || !isSnapshotAwaited(core)) return;
  state.snapshotInFlight = true;
  effects.toStore.push({ kind: "takeSnapshot" });
}

/**
 * A shorter history lowers the log's allowance. Every member would then take a snapshot in the middle of the compaction,
 * which delays the newcomer. So with plenty of disk space, the allowance falls only later.
 */
export function logAllowanceDuringCopy(state: RaftActorState, bytes: number): number {
  return defersCleanup(state) ? Math.max(bytes, state.logAllowanceBytes) : bytes;
}

/** Only the leader's chunks delay a newcomer's snapshot. Followers may share its processors, and most leave soon. */
function deferTrimDuringCopy(state: RaftActorState, effects: RaftActorEffects): void {
  const isDeferred = defersCleanup(state);
  if (isDeferred !== state.catchUp.isTrimDeferred) effects.toStore.push({ kind: "deferTrim", isDeferred });
  state.catchUp.isTrimDeferred = isDeferred;
}

function defersCleanup({ catchUp, spare }: RaftActorState): boolean {
  return catchUp.copyMs > 0 && spare.ownBytes === Number.POSITIVE_INFINITY;
}

export function onHistoryShortened(state: RaftActorState, historyBytes: number, effects: RaftActorEffects): void {
  const { catchUp } = state;
  if (catchUp.shortening?.kind !== "running") return;
  catchUp.shortening = { kind: "done", cost: catchUp.shortening.costWithoutHistory + historyBytes, restMs };
  if (isSnapshotOutdated(state, catchUp.shortening.cost)) effects.toStore.push({ kind: "abandonSnapshot" });
}

export function onReadersReport({ catchUp, core }: RaftActorState, from: NodeId, report: ReadersReport): void {
  if (!Object.hasOwn(core?.configuration.members ?? {}, from)) return;
  catchUp.reports.set(`${from} ${report.process}`, { from, revision: report.revision, remainingMs: reportMs });
}

/** Called once per tick, on a node that may shorten the history. */
export function tickHistory(
  state: RaftActorState,
  core: RaftState,
  history: HistorySample,
  effects: RaftActorEffects,
): void {
  const { catchUp, config } = state;
  for (const [key, report] of catchUp.reports) {
    report.remainingMs -= config.options.tickMs;
    if (report.remainingMs <= 0) catchUp.reports.delete(key);
  }
  const { learners } = core.configuration;
  const hasNewcomer = learners.some((id) => !catchUp.learners.includes(id));
  catchUp.copyMs = hasNewcomer ? copyMs : Math.max(0, catchUp.copyMs - config.options.tickMs);
  catchUp.learners = learners;
  deferTrimDuringCopy(state, effects);
  catchUp.historyBytes = history.bytes;
  catchUp.keptRevision = mayComeTooLate(state, core) ? keptRevisionOf(state, core, history.neededRevision) : null;
  reviseShortening(state, effects);
  catchUp.ticksSinceSent += 1;
  // Members trim at their own pace, so reports start well before any of them could need one.
  if (catchUp.ticksSinceSent < repeatTicks || history.bytes < shortHistoryBytes / 2) return;
  if (clusterVersionOf(core.configuration) < readersReportClusterVersion) return;
  catchUp.ticksSinceSent = 0;
  const message = {
    kind: "readersReport",
    process: `${config.options.seed}`,
    revision: history.neededRevision,
  } as const;
  for (const to of Object.keys(core.configuration.members))
    if (to !== core.id) effects.serviceToPeers.push({ to, message });
}

/** A compaction lowers the cost as it runs, so only the end of the voter's wait stops it. */
function mayComeTooLate({ catchUp }: RaftActorState, core: RaftState): boolean {
  return (catchUp.shortening !== null || catchUp.cost > timelyCost) && isSuccessorAwaited(core);
}

/** The oldest revision that any reader needs. Null unless this node leads, and knows that of every member. */
function keptRevisionOf({ catchUp }: RaftActorState, core: RaftState, ownRevision: number): number | null {
  if (core.role !== "leader" || !hasCommittedInTerm(core)) return null;
  const reports = [...catchUp.reports.values()];
  const isKnown = (member: Progress): boolean =>
    member.id === core.id || hasNoState(core, member) || reports.some(({ from }) => from === member.id);
  return core.progress.every(isKnown) ? Math.min(ownRevision, ...reports.map(({ revision }) => revision)) : null;
}

function hasNoState({ configuration, options }: RaftState, { id, matchIndex, silentTicks }: Progress): boolean {
  return !isVoter(configuration, id) && matchIndex === 0 && silentTicks < options.electionTimeoutTicks;
}

/** A reader of an older revision may appear while the store compacts. */
function reviseShortening({ catchUp, config, snapshotInFlight }: RaftActorState, effects: RaftActorEffects): void {
  const { shortening, keptRevision } = catchUp;
  if (shortening?.kind === "done") {
    shortening.restMs -= config.options.tickMs;
    if (shortening.restMs <= 0 && !snapshotInFlight) catchUp.shortening = null;
  } else if (shortening !== null && (keptRevision ?? 0) < shortening.keptRevision) {
    shortening.keptRevision = keptRevision ?? 0;
    effects.toStore.push({ kind: "shortenHistory", keptRevision: shortening.keptRevision });
  }
}
