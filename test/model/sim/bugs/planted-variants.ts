/**
 * @module
 * Subtler variants of the planted bugs: the same bug on another line, or under one more condition (named after the
 * colon), so that no other test detects it.
 */

import type { PlantedBug } from "./planted-bugs.ts";

const core: readonly PlantedBug[] = [
  {
    name: "an entry of an old term is committed by counting: in a joint configuration",
    file: "raft/replication/commit",
    text: "if (index <= log.commitIndex || termAt(log, index) !== state.currentTerm)",
    replacement:
      "if (index <= log.commitIndex || (termAt(log, index) !== state.currentTerm && !configuration.votersOutgoing.length))",
  },
  {
    name: "a vote is counted before it is durable: its own, once an earlier write is",
    file: "raft/log/writes",
    text: "writes.durableTerm = write.currentTerm;",
    replacement: "writes.durableTerm = state.currentTerm;",
  },
  {
    name: "a shorter log is elected: what voters are still writing does not count",
    file: "raft/election/vote",
    text: "return isUpToDate(last, lastEntryId(state.log)) && meetsVoteFloor(state, last);",
    replacement:
      "const { persistedIndex: index } = state.log;\n    return isUpToDate(last, { term: termAt(state.log, index), index }) && meetsVoteFloor(state, last);",
  },
  {
    name: "a forward that arrives twice is appended twice: when another came in between",
    file: "raft/proposal",
    text: "if (proposalId <= (lastIds.get(series) ?? -1))",
    replacement: "if (proposalId === lastIds.get(series))",
  },
  {
    name: "an unknown outcome is reported as not applied: a rejection settles the newest forward, whichever it names",
    file: "raft/proposal",
    text: "const position = state.forwarded.findLastIndex(({ wireId }) => wireId === message.proposalId);",
    replacement: "const position = state.forwarded.length - 1;",
  },
  {
    name: "a second snapshot arrives while one is installed: both are started",
    file: "raft/replication/snapshot",
    text: "if (state.installing !== null) return;\n  const { log } = state;",
    replacement: "const { log } = state;",
  },
  {
    name: "cluster time restarts: from the last snapshot, after a restart",
    file: "raft/log/log",
    text: "lastTime: boot.lastTime,",
    replacement: "lastTime: boot.snapshot.lastIncludedTime,",
  },
  {
    name: "cluster time restarts: at an election, when no entry is in memory",
    file: "raft/role",
    text: "state.timers.electedAt = log.lastTime;",
    replacement: "state.timers.electedAt = log.tail.at(-1)?.time ?? 0;",
  },
  {
    name: "matchIndex decreases: for a follower that receives a snapshot",
    file: "raft/replication/progress",
    text: "progress.pendingSnapshot = lastIncludedIndex;",
    replacement: "progress.pendingSnapshot = lastIncludedIndex;\n    progress.matchIndex = 0;",
  },
  {
    name: "cluster time runs ahead: by what a leader had counted before it was deposed",
    file: "raft/role",
    text: "state.timers.ticksSinceElected = log.lastTime === 0 ? 0 : -gainedTicksMax;",
    replacement: "",
  },
];

const members: readonly PlantedBug[] = [
  {
    name: "a second change begins before the first is applied: once that is committed",
    file: "raft/members/membership",
    text: "return state.leadership.pendingConfigurationIndex > state.log.appliedIndex || !hasCommittedInTerm(state);",
    replacement:
      "return state.leadership.pendingConfigurationIndex > state.log.commitIndex || !hasCommittedInTerm(state);",
  },
  {
    name: "a second change begins before the first is applied: by a new leader",
    file: "raft/role",
    text: "state.leadership.pendingConfigurationIndex = log.lastIndex;",
    replacement: "state.leadership.pendingConfigurationIndex = log.commitIndex;",
  },
  {
    name: "matchIndex decreases: for all members, when a joint configuration is entered",
    file: "raft/members/membership",
    text: "if (existing !== undefined && isSameServer(",
    replacement: "if (existing !== undefined && !isJoint(configuration) && isSameServer(",
  },
  {
    name: "a second change begins before the first is applied: the promotion of a learner",
    file: "raft/members/membership",
    text: "if (step !== null && !isChangePending(state))",
    replacement: "if (step !== null && hasCommittedInTerm(state))",
  },
  {
    name: "old membership after a snapshot: in what goes to the state with the next change",
    file: "actors/raft/step/from-store",
    text: "state.emittedConfiguration = snapshot.configuration;",
    replacement: "",
  },
  {
    name: "old membership after a restart: in what goes to the state with the next change",
    file: "actors/raft/step/start-core",
    text: "state.emittedConfiguration = next.boot.configuration;",
    replacement: "",
  },
  {
    name: "old membership after a restart: in what goes to the state with changes that are replayed together",
    file: "actors/raft/step/apply-effects",
    text: "state.emittedConfiguration = applyChange(state.emittedConfiguration, entry.change);",
    replacement: "state.emittedConfiguration = applyChange(startedCore(state).configuration, entry.change);",
  },
];

const actors: readonly PlantedBug[] = [
  {
    name: "a state is swapped under a reader: rows read for one batch serve the next",
    file: "actors/store/batch",
    text: "state.readAhead.clear();",
    replacement: "",
  },
];

export const plantedVariants: readonly PlantedBug[] = [...core, ...members, ...actors];
