/**
 * @module
 * Creates a core from what its disk held, and writes the first entry of a new cluster.
 */

import { assert } from "./assert.ts";
import { appendToLog, createLog } from "./log/log.ts";
import { lastTermOf, termAt } from "./log/term-runs.ts";
import { policyClusterVersion } from "./members/configuration.ts";
import type { RaftBoot, RaftOptions } from "./options.ts";
import { createRandom, drawBelow, drawElectionTimeout } from "./random.ts";
import { createLease } from "./reads/lease.ts";
import { noneAcknowledged } from "./replication/acknowledge.ts";
import { becomeFollower, expectNewLeader } from "./role.ts";
import { createRollbackState } from "./rollback/state.ts";
import { createOutbox, noLeadership, type RaftState, wireIdsPerSeries } from "./state.ts";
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
    currentTerm,
    votedFor,
    log,
    progress: [],
    id: options.id,
    role: "follower",
    leaderId: null,
    votes: new Map(),
    timers: {
      electionElapsedTicks: 0,
      randomizedTimeoutTicks: drawElectionTimeout(random, options.electionTimeoutTicks),
      heartbeatElapsedTicks: 0,
      earlyTimeoutsLeft: 0,
      electedAt: 0,
      ticksSinceElected: 0,
      recordsTime: false,
    },
    configuration: boot.configuration,
    membership: {
      wasMember: boot.configuration.members[options.id] !== undefined,
      removalNoticeIndex: 0,
      leaveNoopIndex: 0,
      bootScan:
        log.appliedIndex < log.lastIndex
          ? { nextIndex: log.appliedIndex + 1, lastIndex: log.lastIndex, found: [], committed: 0, awaitedFrom: 0 }
          : null,
      clusterVersionLimit: options.clusterVersionLimit ?? options.clusterVersionMax,
      transferDelayTicks: 0,
    },
    snapshot: boot.snapshot,
    installing: null,
    snapshotCost: 0,
    newestSnapshotCost: 0,
    newcomersWait: false,
    changesPerEntry: 0,
    reads: { local: [], confirming: [], round: 0, roundAtTick: 0, grantedIndex: 0, nextWireId },
    lease: createLease(options, currentTerm),
    forwarded: [],
    receivedForwards: { term: 0, lastIds: new Map() },
    leadership: noLeadership(),
    acknowledged: noneAcknowledged(),
    disk: { freeSpace: "ample", allowedBytes: 0, declinedTerm: 0 },
    rollback: createRollbackState(options.id, boot),
    options,
    random,
    writes: createWrites(boot.hardState),
    applying: { chunks: [], bytes: 0, changes: [], awaitedFrom: 0, read: [] },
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
