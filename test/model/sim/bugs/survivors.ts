/**
 * @module
 * Mutants that survive because they are harmless, each with the reason.
 */

export interface KnownSurvivor {
  /** Below `src`, without `.ts`. */
  readonly file: string;
  /** The line, and its replacement, which is empty if the line is deleted. */
  readonly before: string;
  readonly after: string;
  readonly why: string;
}

export const knownSurvivors: readonly KnownSurvivor[] = [
  {
    file: "raft/replication/append-response",
    before: "if (response.readRound <= progress.ackedRound) return;",
    after: "if (response.readRound < progress.ackedRound) return;",
    why: "a round that was counted is counted once more",
  },
  {
    file: "raft/apply",
    before: "if (index <= log.appliedIndex) return;",
    after: "if (index < log.appliedIndex) return;",
    why: "the applied index is set to its current value",
  },
  {
    file: "raft/apply",
    before: "const ready = from + read.length <= end ? read : read.slice(0, end - from);",
    after: "const ready = from + read.length < end ? read : read.slice(0, end - from);",
    why: "the slice is the whole array",
  },
  {
    file: "raft/log/boot-scan",
    before: "scan.committed = Math.min(scan.committed, scan.found.length);",
    after: "",
    why: "entries that a leave no-op proves committed are never overwritten",
  },
  {
    file: "raft/replication/commit",
    before: "return true;",
    after: "return false;",
    why: "appends that are already due are marked as due again",
  },
  {
    file: "raft/replication/commit",
    before: "if (commitIndex <= log.commitIndex) return;",
    after: "if (commitIndex < log.commitIndex) return;",
    why: "the commit index is set to its current value",
  },
  {
    file: "raft/replication/inflights",
    before: "if (inflights.head < inflights.messagesMax) return;",
    after: "if (inflights.head <= inflights.messagesMax) return;",
    why: "one more number is kept before the array is compacted",
  },
  {
    file: "raft/log/log",
    before: "if (log.droppedBytes < droppedBytesMax) return;",
    after: "if (log.droppedBytes <= droppedBytesMax) return;",
    why: "one entry more may be kept before the array is compacted",
  },
  {
    file: "raft/random",
    before: "mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;",
    after: "",
    why: "timeouts are spread a little worse",
  },
  {
    file: "raft/members/removal",
    before: 'if (state.role === "leader" || !assumesMember || notice.appliedIndex < state.log.appliedIndex) return;',
    after: 'if (state.role === "leader" || !assumesMember || notice.appliedIndex <= state.log.appliedIndex) return;',
    why: "two nodes that have applied the same index have the same members",
  },
  {
    file: "raft/replication/snapshot",
    before: 'progress.due = "no";',
    after: "",
    why: "nothing is sent to a paused follower, and the flag is cleared when the step ends",
  },
  {
    file: "raft/log/term-runs",
    before: "if (itemAt(runs, high).firstIndex <= index) return high;",
    after: "if (itemAt(runs, high).firstIndex < index) return high;",
    why: "the search behind this short cut finds it too",
  },
  {
    file: "storage/directory/data-directory",
    before: "await retryWhileBusy(() => rm(temporary, { force: true }));",
    after: "await retryWhileBusy(() => rm(temporary, { force: false }));",
    why: "the temporary file always exists",
  },
  {
    file: "storage/log/segments/segment-change",
    before: "compactTerms(image.terms, end);",
    after: "",
    why: "a few bytes a term stay in memory until the next start",
  },
  {
    file: "storage/snapshot/format",
    before: 'if (typeof value !== "object" || value === null) return false;',
    after: 'if (typeof value !== "object" && value === null) return false;',
    why: "a non-object fails the list checks that follow",
  },
  {
    file: "storage/snapshot/incoming-snapshot",
    before: "if (transfer === null || last || bytes.length === 0) return 0;",
    after: "if (transfer === null || last && bytes.length === 0) return 0;",
    why: "no chunk is empty, and a single-chunk file is longer than any partial copy of it",
  },
  {
    file: "storage/snapshot/snapshot-directory",
    before: "this.#receivedEarlier = [];",
    after: "",
    why: "it is called once per start, and a snapshot that is received again leaves the list anyway",
  },
  {
    file: "storage/state/read/range-reader",
    before: "if (record.modRevision <= this.#query.revision) this.#addItem(items, key, record);",
    after: "if (record.modRevision < this.#query.revision) this.#addItem(items, key, record);",
    why: "the history search ends at its first record",
  },
  {
    file: "storage/log/watermark/mark",
    before: "if (bytes.length < bodyOffset || !bytes.subarray(0, magic.length).equals(magic)) return null;",
    after: "if (bytes.length <= bodyOffset || !bytes.subarray(0, magic.length).equals(magic)) return null;",
    why: "every slot has a body",
  },
];
