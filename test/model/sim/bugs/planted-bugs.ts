/**
 * @module
 * Bugs that other systems had, each a change to one line of production code. They are planted in a copy of the sources,
 * so the product has no switch for them. The simulator must find every one.
 */

export interface PlantedBug {
  readonly name: string;
  /** Below `src`, without `.ts`. */
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly text: string;
  readonly replacement: string;
}

const core: readonly PlantedBug[] = [
  {
    name: "an overdue key is deleted by a clock that no majority confirms",
    file: "actors/raft/step/wall-clock",
    text: 'result !== "won" || keys.length === 0',
    replacement: "keys.length === 0",
  },
  {
    name: "a write does not wait for the deletion of its overdue key",
    file: "actors/ingress/writes/proposals",
    text: "queued.held = true;",
    replacement: "",
  },
  {
    name: "an entry of an old term is committed by counting",
    file: "raft/replication/commit",
    text: "if (index <= log.commitIndex || termAt(log, index) !== state.currentTerm)",
    replacement: "if (index <= log.commitIndex)",
  },
  {
    name: "a vote is sent before it is durable",
    file: "raft/election/vote",
    text: 'sendAfterWrite(state, { kind: "requestVoteResponse", from: id, to: request.from, term, voteGranted, committed });',
    replacement:
      'state.outbox.messages.push({ kind: "requestVoteResponse", from: id, to: request.from, term, voteGranted, committed });',
  },
  {
    name: "a replaced node's messages count for its successor",
    file: "raft/members/incarnation",
    text: "return known === incarnation;",
    replacement: "return true;",
  },
  {
    name: "a message leaves before its term is durable",
    file: "raft/log/writes",
    text: "hold(state, outbox.messages, writes.termWriteId, ready);",
    replacement: "hold(state, outbox.messages, 0, ready);",
  },
  {
    name: "entries are acknowledged before they are durable",
    file: "raft/log/writes",
    text: "hold(state, outbox.afterWrite, writes.lastWriteId, ready);",
    replacement: "hold(state, outbox.afterWrite, writes.termWriteId, ready);",
  },
  {
    name: "a late disk acknowledgement counts for another term's entry at the same index",
    file: "raft/log/writes",
    text: "write.coveredIndex = Math.min(write.coveredIndex, index - 1);",
    replacement: "write.coveredIndex = Math.min(write.coveredIndex, write.lastIndex);",
  },
  {
    name: "term and index are compared as two conditions",
    file: "raft/election/vote",
    text: "return a.term > b.term || (a.term === b.term && a.index >= b.index);",
    replacement: "return a.term >= b.term && a.index >= b.index;",
  },
  {
    name: "a shorter log is elected",
    file: "raft/election/vote",
    text: "return a.term > b.term || (a.term === b.term && a.index >= b.index);",
    replacement: "return a.term >= b.term;",
  },
  {
    name: "a node votes twice in a term",
    file: "raft/election/vote",
    text: "(state.votedFor === null && state.leaderId === null)",
    replacement: "state.leaderId === null",
  },
  {
    name: "votes of an earlier term are counted",
    file: "raft/term",
    text: "if (message.term < state.currentTerm) {",
    replacement: 'if (message.term < state.currentTerm && message.kind !== "requestVoteResponse") {',
  },
  {
    name: "a late, shorter append truncates what matches",
    file: "raft/replication/append-entries",
    text: "index > log.lastIndex || termAt(log, index) !== term",
    replacement: "index > 0",
  },
  {
    name: "the term of the previous entry is not compared",
    file: "raft/replication/append-entries",
    text: "if (termAt(log, prevLogIndex) !== prevLogTerm)",
    replacement: "if (termAt(log, prevLogIndex) === null)",
  },
  {
    name: "a heartbeat exposes a commit index beyond the match",
    file: "raft/replication/heartbeat-request",
    text: "const leaderCommit = Math.min(progress.matchIndex, log.commitIndex);",
    replacement: "const leaderCommit = log.commitIndex;",
  },
  {
    name: "a heartbeat exposes a commit index beyond the match of a follower that receives a snapshot",
    file: "raft/replication/heartbeat-request",
    text: "const leaderCommit = Math.min(progress.matchIndex, log.commitIndex);",
    replacement:
      'const leaderCommit = progress.kind === "snapshot" ? log.commitIndex : Math.min(progress.matchIndex, log.commitIndex);',
  },
  {
    name: "matchIndex decreases on reordered responses",
    file: "raft/replication/progress",
    text: "if (matchIndex <= progress.matchIndex)",
    replacement: "if (matchIndex === progress.matchIndex)",
  },
  {
    name: "a leader counts its own entries before they are durable",
    file: "raft/step",
    text: "advanceMatch(own, state.log.persistedIndex)",
    replacement: "advanceMatch(own, state.log.lastIndex)",
  },
  {
    name: "entries are applied ahead of the own log",
    file: "raft/log/log",
    text: "return Math.min(log.commitIndex, log.persistedIndex);",
    replacement: "return log.commitIndex;",
  },
  {
    name: "cluster time restarts with each leader",
    file: "raft/replication/append-own",
    text: "return state.timers.electedAt + Math.max(0, state.timers.ticksSinceElected) * state.options.tickMs;",
    replacement: "return Math.max(0, state.timers.ticksSinceElected) * state.options.tickMs;",
  },
  {
    name: "uncommitted bytes leak from their counter",
    file: "raft/apply",
    text: "state.leadership.uncommittedBytes = Math.max(0, state.leadership.uncommittedBytes - bytes);",
    replacement: "state.leadership.uncommittedBytes = Math.max(0, state.leadership.uncommittedBytes);",
  },
  {
    name: "a forward that arrives twice is appended twice",
    file: "raft/proposal",
    text: "if (proposalId <= (lastIds.get(series) ?? -1))",
    replacement: "if (proposalId < 0)",
  },
];

const laggards: readonly PlantedBug[] = [
  {
    name: "a lagging member acknowledges however far its state is behind",
    file: "raft/replication/acknowledge",
    text: "> options.unappliedBytesMax",
    replacement: "> Number.POSITIVE_INFINITY",
  },
  {
    name: "a lagging member accepts no append that starts below its commit index",
    file: "raft/replication/append-entries",
    text: "if (known <= 0 || entries.length <= known)",
    replacement: "if (known < Number.POSITIVE_INFINITY)",
  },
  {
    name: "a lagging member gets one snapshot after another",
    file: "raft/replication/snapshot",
    text: "const reached = member.matchIndex >= log.startIndex ? member.matchIndex : member.nextIndex - 1;",
    replacement: "const reached = member.matchIndex;",
  },
];

const members: readonly PlantedBug[] = [
  {
    name: "a majority is counted over the union of joint halves",
    file: "raft/members/quorum",
    text: ": Math.min(incoming, majorityReached(halves.votersOutgoing, acknowledged));",
    replacement: ": majorityReached([...new Set([...halves.voters, ...halves.votersOutgoing])], acknowledged);",
  },
  {
    name: "a second change begins before the first is applied",
    file: "raft/members/membership",
    text: "return state.leadership.pendingConfigurationIndex > state.log.appliedIndex || !hasCommittedInTerm(state);",
    replacement: "return !hasCommittedInTerm(state);",
  },
  {
    name: "a change begins before an entry of its term is committed",
    file: "raft/members/membership",
    text: "return state.leadership.pendingConfigurationIndex > state.log.appliedIndex || !hasCommittedInTerm(state);",
    replacement: "return state.leadership.pendingConfigurationIndex > state.log.appliedIndex;",
  },
  {
    name: "old membership after a snapshot",
    file: "raft/replication/snapshot",
    text: "switchConfiguration(state, snapshot.configuration);",
    replacement: "switchConfiguration(state, state.configuration);",
  },
  {
    name: "another node's commit index is adopted unchecked",
    file: "raft/election/vote",
    text: "if (termAt(state.log, committed.index) === committed.term)",
    replacement: "if (committed.index <= state.log.lastIndex)",
  },
  {
    name: "a transfer to a dead target never ends",
    file: "raft/tick",
    text: "state.leadership.transferee = null;",
    replacement: "state.timers.heartbeatElapsedTicks += 0;",
  },
  {
    name: "a leader's entries are accepted while a snapshot is installed",
    file: "raft/replication/append-entries",
    text: "if (state.installing !== null) return null;",
    replacement: "",
  },
];

const reads: readonly PlantedBug[] = [
  {
    name: "ReadIndex before an entry of the leader's own term is committed",
    file: "raft/reads/read-index",
    text: "if (reads.confirming.at(-1)?.round !== 0 || !hasCommittedInTerm(state))",
    replacement: "if (reads.confirming.at(-1)?.round !== 0)",
  },
  {
    name: "ReadIndex is granted by a confirmation that started before the request",
    file: "raft/reads/read-index",
    text: "state.reads.confirming.push({ from, wireId, readIndex, round: 0 });",
    replacement:
      "state.reads.confirming.push({ from, wireId, readIndex, round: state.reads.confirming.at(-1)?.round ?? 0 });",
  },
  {
    name: "a read is served before the state has reached its index",
    file: "actors/ingress/read-index",
    text: "this.#granted.push({ readIndex: message.readIndex, reads: round.reads });",
    replacement: "this.#granted.push({ readIndex: 0, reads: round.reads });",
  },
  {
    name: "value and revision come from two read views",
    file: "storage/state/read/row-state-view",
    text: "return keyRead(this.#floor, record);",
    replacement: 'return keyRead(this.#cells.get("revisionApplied"), record);',
  },
  {
    name: "a cached row is served after its revision",
    file: "storage/state/read/row-state-view",
    text: "this.#cache.invalidate();",
    replacement: "",
  },
];

const actors: readonly PlantedBug[] = [
  {
    name: "a write is proposed again while its term lasts",
    file: "actors/ingress/writes/proposals",
    text: "if (batch.term !== 0 && batch.term < appliedTerm)",
    replacement: "if (batch.term !== 0 && batch.term <= appliedTerm)",
  },
  {
    name: "an unknown outcome is reported as not applied",
    file: "actors/ingress/writes/outcome",
    text: "if (write.batch !== null || write.inDoubt)",
    replacement: "if ((write.batch !== null && write.batch.term !== 0) || write.inDoubt)",
  },
  {
    name: "writes that a snapshot overtook are proposed again",
    file: "actors/store/step",
    text: "overtakenTerm: snapshot.lastIncludedTerm,",
    replacement: "overtakenTerm: 0,",
  },
  {
    name: "a generation is published as applied before its readers have opened it",
    file: "actors/store/step",
    text: 'state.installation = { kind: "entering", snapshot, generation };',
    replacement:
      'state.installation = { kind: "entering", snapshot, generation }; state.outbox.applied = generation.meta;',
  },
  {
    name: "a pending batch is hidden from readers",
    file: "actors/store/execute-effects",
    text: 'counters.set("pendingBatch", effects.pending.number);',
    replacement: "",
  },
  {
    name: "a pending batch is lost with its process",
    file: "storage/state/verify/verify",
    text: "await storage.write(batch.rows);",
    replacement: ";",
  },
];

const disk: readonly PlantedBug[] = [
  {
    name: "acknowledged before sync",
    file: "storage/log/segments/segment-writer",
    text: "await files.write(segmentName(last.number), last.end, bytes);",
    replacement: "void files.write(segmentName(last.number), last.end, bytes);",
  },
  {
    name: "a killed process's writes are trusted before they are synced",
    file: "storage/log/segments/segment-log",
    text: "await this.#files.write(segmentName(last.number), lastWrite.position, bytes);",
    replacement: "",
  },
  {
    name: "a sweep removes a live entry",
    file: "storage/log/segments/segment-log",
    text: "afterIndex <= this.#durableStartIndex",
    replacement: "afterIndex <= this.#durableStartIndex + 2",
  },
  {
    name: "a record that is overwritten in part keeps its end, not its front",
    file: "storage/log/segments/segment-change",
    text: ".entries.slice(0, fromIndex - first);",
    replacement: ".entries.slice(first - fromIndex);",
  },
];

const leaseReads: readonly PlantedBug[] = [
  {
    name: "a leader's lease relies on unacknowledged heartbeats",
    file: "raft/reads/lease",
    text: "lease.rounds.findLast(({ round }) => round <= ackedRound);",
    replacement: "lease.rounds.at(-1);",
  },
  {
    name: "a leader's lease outlasts the vote hold that it relies on",
    file: "raft/reads/lease",
    text: "const leaseFraction = 0.9;",
    replacement: "const leaseFraction = 4;",
  },
];

const model: readonly PlantedBug[] = [
  {
    name: "a write that is sent again is executed again",
    file: "kv/machine/machine",
    text: "if (saved !== undefined) return saved;",
    replacement: "if (saved !== undefined && saved.revision === execution.revision - 1) return saved;",
  },
  {
    name: "a write that comes too late for its session is executed",
    file: "kv/machine/write-session",
    text: 'return "forgotten";',
    replacement: "return undefined;",
  },
  {
    name: "snapshots lack the idempotency records",
    file: "storage/snapshot/format",
    text: "return rowKey[0] !== rowPrefixes.batch && rowKey[0] !== rowPrefixes.meta;",
    replacement:
      "return ![rowPrefixes.batch, rowPrefixes.meta, rowPrefixes.idempotency, rowPrefixes.idempotencyQueue].includes(rowKey[0]);",
  },
  {
    name: "half of a rejected transaction is applied",
    file: "kv/machine/execute",
    text: "const rejection = validateLeasedPuts(execution, puts);",
    replacement: `const rejection = validateLeasedPuts(execution, puts);
    const changes = draft.changes.filter((change) => change.kind === "delete" || change.record.leaseId === 0);
    if (rejection !== null)
      return function* () {
        return { ...(yield* stageDraft(execution, { ...draft, changes }, result)), result: rejection };
      };`,
  },
  {
    name: "a lease may end by the time that the last leader gave it",
    file: "kv/machine/lease-time",
    text: "return Math.max(endTime, termStartTime + leftMs);",
    replacement: "return endTime;",
  },
  {
    name: "a key's ttl counts on while a member would restart it",
    file: "kv/machine/lease-time",
    text: "lastRestartTime ?? termStartTime",
    replacement: "lastRestartTime ?? 0",
  },
  {
    name: "every leader restarts a key's ttl",
    file: "kv/machine/lease-time",
    text: "lastRestartTime ?? termStartTime",
    replacement: "termStartTime",
  },
  {
    name: "a lease ends although it was kept alive meanwhile",
    file: "kv/machine/lease-end",
    text: "return lease.renewal === renewal && time >= dueTimeOf(lease, clock);",
    replacement: "return true;",
  },
  {
    name: "a lease lacks the tick in which it was renewed",
    file: "actors/raft/step/on-tick",
    text: "Math.max(0, clusterTime(core) - state.config.options.tickMs);",
    replacement: "clusterTime(core);",
  },
  {
    name: "a watch that resumes in the middle of a command loses the rest of it",
    file: "storage/state/read/changes-reader",
    text: "return one.revision > other.revision || (one.revision === other.revision && one.ordinal > other.ordinal);",
    replacement: "return one.revision > other.revision;",
  },
];

export const plantedBugs: readonly PlantedBug[] = [
  ...core,
  ...laggards,
  ...members,
  ...reads,
  ...actors,
  ...disk,
  ...leaseReads,
  ...model,
];
