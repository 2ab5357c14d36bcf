/**
 * @module
 * Creates a core from what its disk held, and writes the first entry of a new cluster.
 */

import { assert } from "./assert.ts";
import { appendToLog, createLog } from "./log/log.ts";
import { lastTermOf, termAt } from "./log/term-runs.ts";
import { policyClusterVersion } from "./members/configuration.ts";
import type { BootPeerRecords, RaftBoot, RaftOptions } from "./options.ts";
import { createRandom, drawBelow, drawElectionTimeout } from "./random.ts";
import { createLease } from "./reads/lease.ts";
import { noneAcknowledged } from "./replication/acknowledge.ts";
import { noPace } from "./replication/commit-notice.ts";
import { becomeFollower, expectNewLeader } from "./role.ts";
import { firstRollbackCheck } from "./rollback/rollback-check-state.ts";
import { createOutbox, noStall, type RaftState, wireIdsPerSeries } from "./state.ts";
import type { ConfigurationChange, Founding, HardState, Member } from "./types.ts";

/**
 * Creates a follower without a leader. `options.seed` must differ from that of the node's earlier processes, because it
 * also seeds the wire ids that distinguish responses to them.
 */
export function createRaft(options: RaftOptions, boot: RaftBoot): RaftState {
  const { currentTerm, votedFor } = boot.hardState;
  const random = createRandom(options.seed);
  const nextWireId = drawBelow(random, 2 ** 32) * wireIdsPerSeries + drawBelow(random, wireIdsPerSeries);
  const log = createLog(boot);
  assert(lastTermOf(log) <= currentTerm, "a term is durable before its entries are");
  // Without members, the first entry is that of `bootstrap` or `found`, which is always committed.
  const hasUnappliedBootstrap = boot.configuration.voters.length === 0 && log.startIndex === 0 && log.lastIndex > 0;
  if (hasUnappliedBootstrap) log.commitIndex = Math.max(log.commitIndex, 1);
  const change = boot.peerRecords?.committedChange ?? null;
  if (change !== null && termAt(log, change.index) === change.term)
    log.commitIndex = Math.max(log.commitIndex, change.index);
  return {
    id: options.id,
    options,
    random,
    currentTerm,
    votedFor,
    role: "follower",
    leaderId: null,
    configuration: boot.configuration,
    configurationChanged: false,
    wasMember: boot.configuration.members[options.id] !== undefined,
    removalNoticeIndex: 0,
    log,
    snapshot: boot.snapshot,
    snapshotCost: 0,
    clusterVersionLimit: options.clusterVersionLimit ?? options.clusterVersionMax,
    freeSpace: "ample",
    declinedTerm: 0,
    acknowledged: noneAcknowledged(),
    installing: null,
    electionElapsedTicks: 0,
    randomizedTimeoutTicks: drawElectionTimeout(random, options.electionTimeoutTicks),
    heartbeatElapsedTicks: 0,
    earlyTimeoutsLeft: 0,
    votes: new Map(),
    bootScan:
      log.appliedIndex < log.lastIndex
        ? { nextIndex: log.appliedIndex + 1, lastIndex: log.lastIndex, found: [], committed: 0, awaitedFrom: 0 }
        : null,
    progress: [],
    transferee: null,
    pendingConfigurationIndex: 0,
    leavingIndex: 0,
    leaveNoopIndex: 0,
    transferDelayTicks: 0,
    uncommittedBytes: 0,
    electedAt: 0,
    ticksSinceElected: 0,
    pace: noPace(),
    stall: noStall(),
    throttle: null,
    lease: createLease(options, currentTerm),
    // An empty directory has no peers to ask.
    rollbackCheck: boot.peerRecords === undefined || currentTerm === 0 ? null : firstRollbackCheck(options.id, boot),
    ...createRollbackState(boot.peerRecords),
    writes: createWrites(boot.hardState),
    applying: { chunks: [], bytes: 0, changes: [], awaitedFrom: 0, read: [] },
    reads: { local: [], confirming: [], round: 0, roundAtTick: 0, grantedIndex: 0, nextWireId },
    forwarded: [],
    receivedForwards: { term: 0, lastIds: new Map() },
    outbox: createOutbox(),
  };
}

function createWrites(hardState: HardState): RaftState["writes"] {
  return {
    lastWriteId: 0,
    persistedWriteId: 0,
    termWriteId: 0,
    emittedHardState: hardState,
    durableTerm: hardState.currentTerm,
    pending: [],
    held: [],
  };
}

type RollbackState = Pick<
  RaftState,
  | "changeRecordId"
  | "committedChange"
  | "committedTerms"
  | "voteFloor"
  | "supportsPeerRecords"
  | "arePeerRecordsDirty"
  | "lastRecordId"
  | "lateRollbackCheck"
  | "ignoredLeader"
  | "onlyVoterLeaderId"
  | "start"
  | "startsBefore"
  | "peerRecords"
  | "peerRecordTicks"
>;

/** The initial rollback state, from the saved peer records if there are any. */
export function createRollbackState(boot: BootPeerRecords | undefined): RollbackState {
  return {
    changeRecordId: 0,
    committedChange: boot?.committedChange ?? null,
    committedTerms: boot?.committedTerms ?? [],
    ignoredLeader: null,
    onlyVoterLeaderId: null,
    voteFloor: boot?.voteFloor ?? null,
    start: boot?.start ?? { number: 0, token: 0 },
    startsBefore: boot?.startsBefore ?? [],
    peerRecords: new Map(boot?.peers.map((known) => [known.nodeId, known])),
    arePeerRecordsDirty: false,
    lastRecordId: 0,
    peerRecordTicks: 0,
    supportsPeerRecords: false,
    lateRollbackCheck: null,
  };
}

/**
 * Starts term 1 with a configuration entry, which is committed as soon as it is durable because there is no other
 * member. The core must be empty. The node campaigns once the entry is applied.
 *
 * This is the first entry of every log in the cluster. So after a restart, a node that has it but no members yet knows
 * that it is committed.
 */
export function bootstrap(state: RaftState, member: Member): void {
  appendFirstEntry(state, { steps: [{ kind: "addVoter", nodeId: state.id, member }], transition: "auto" });
}

/**
 * Like `bootstrap`, for each of the first voters of a managed cluster. All of them must be given the same founding.
 *
 * Their first entries are then identical, so no leader ever overwrites one, and each may treat it as committed. Every
 * later entry needs a leader, and thus a majority of these voters.
 */
export function found(state: RaftState, { voters, policy: { expect, dropAfterMs } }: Founding): void {
  const steps = [...voters]
    .sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1))
    .map(({ nodeId, httpAddr, raftAddr, incarnation }) => {
      return { kind: "addVoter", nodeId, member: { httpAddr, raftAddr, incarnation, standing: "voter" } } as const;
    });
  assert(
    steps.some(({ nodeId }) => nodeId === state.id),
    "a founder is one of the first voters",
  );
  appendFirstEntry(state, { steps, transition: "auto", level: policyClusterVersion, policy: { expect, dropAfterMs } });
  // There is no leader to wait for.
  expectNewLeader(state);
}

function appendFirstEntry(state: RaftState, change: ConfigurationChange): void {
  const { log } = state;
  assert(log.lastIndex === 0 && state.currentTerm === 0, "only an empty node bootstraps a cluster");
  becomeFollower(state, 1, null);
  appendToLog(log, { kind: "configuration", term: 1, index: 1, time: 0, change });
  log.commitIndex = 1;
}
