/**
 * @module
 * Creates a core from what its disk held, and bootstraps the first node of a cluster.
 */

import { assert } from "./assert.ts";
import { appendToLog, createLog } from "./log/log.ts";
import { lastTermOf, termAt } from "./log/term-runs.ts";
import type { BootWitness, RaftBoot, RaftOptions } from "./options.ts";
import { createRandom, drawBelow, drawElectionTimeout } from "./random.ts";
import { createLease } from "./reads/lease.ts";
import { noneAcknowledged } from "./replication/acknowledge.ts";
import { noPace } from "./replication/commit-notice.ts";
import { becomeFollower } from "./role.ts";
import { firstInquiry } from "./rollback/inquiry-state.ts";
import { createOutbox, noStall, type RaftState, wireIdsOfSeries } from "./state.ts";
import type { Member } from "./types.ts";

/**
 * A follower that knows of no leader. `options.seed` must differ from that of the node's earlier processes:
 * it also begins the numbers by which answers to those are told apart.
 */
export function createRaft(options: RaftOptions, boot: RaftBoot): RaftState {
  const { currentTerm, votedFor } = boot.hardState;
  const random = createRandom(options.seed);
  const nextWireId = drawBelow(random, 2 ** 32) * wireIdsOfSeries + drawBelow(random, wireIdsOfSeries);
  const log = createLog(boot);
  assert(lastTermOf(log) <= currentTerm, "a term is durable before its entries are");
  // Whoever has no members yet has the founder's entry first, which is committed by itself (see bootstrap).
  const foundedOnly = boot.configuration.voters.length === 0 && log.startIndex === 0 && log.lastIndex > 0;
  if (foundedOnly) log.commitIndex = Math.max(log.commitIndex, 1);
  const change = boot.witness?.committedChange ?? null;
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
    room: "ample",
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
    farewellIndex: 0,
    uncommittedBytes: 0,
    electedAt: 0,
    ticksSinceElected: 0,
    pace: noPace(),
    stall: noStall(),
    throttle: null,
    lease: createLease(options, currentTerm),
    // A directory that holds nothing knows nobody to ask.
    inquiry: boot.witness === undefined || currentTerm === 0 ? null : firstInquiry(options.id, boot),
    ...createWitness(boot.witness),
    writes: {
      lastWriteId: 0,
      persistedWriteId: 0,
      termWriteId: 0,
      emittedHardState: boot.hardState,
      durableTerm: currentTerm,
      pending: [],
      held: [],
    },
    applying: { chunks: [], bytes: 0, changes: [], awaitedFrom: 0, read: [] },
    reads: { local: [], confirming: [], round: 0, roundAtTick: 0, grantedIndex: 0, nextWireId },
    forwarded: [],
    takenForwards: { term: 0, lastIds: new Map() },
    outbox: createOutbox(),
  };
}

type WitnessState = Pick<
  RaftState,
  | "changeRecordId"
  | "committedChange"
  | "committedTerms"
  | "floor"
  | "hasWitnesses"
  | "isWitnessChanged"
  | "lastRecordId"
  | "lateInquiry"
  | "rival"
  | "loneLeaderId"
  | "start"
  | "startsBefore"
  | "witnessed"
  | "witnessTicks"
>;

/** What was kept beside the log, or nothing. */
export function createWitness(boot: BootWitness | undefined): WitnessState {
  return {
    changeRecordId: 0,
    committedChange: boot?.committedChange ?? null,
    committedTerms: boot?.committedTerms ?? [],
    rival: null,
    loneLeaderId: null,
    floor: boot?.floor ?? null,
    start: boot?.start ?? { number: 0, token: 0 },
    startsBefore: boot?.startsBefore ?? [],
    witnessed: new Map(boot?.witnessed.map((known) => [known.nodeId, known])),
    isWitnessChanged: false,
    lastRecordId: 0,
    witnessTicks: 0,
    hasWitnesses: false,
    lateInquiry: null,
  };
}

/**
 * Begins term 1 with a configuration entry, committed as soon as it is durable, since nobody else could
 * object. Only on a core that has never held anything. It campaigns when the entry is applied.
 *
 * The entry is the first of every log of this cluster. So a node that has it, and has no members yet, knows after a restart
 * that it is committed.
 */
export function bootstrap(state: RaftState, member: Member): void {
  const { log } = state;
  assert(log.lastIndex === 0 && state.currentTerm === 0, "only an empty node founds a cluster");
  becomeFollower(state, 1, null);
  const change = { steps: [{ kind: "addVoter", nodeId: state.id, member }], transition: "auto" } as const;
  appendToLog(log, { kind: "configuration", term: 1, index: 1, time: 0, change });
  log.commitIndex = 1;
}
