/**
 * @module
 * The global truth that no single node knows: every entry ever appended, which entries are committed, the leader of
 * each term, and the sequence of configurations.
 */

import { entryBytes, type RaftLog } from "../../../../src/raft/log/log.ts";
import { termAt } from "../../../../src/raft/log/term-runs.ts";
import { applyChange, clusterVersionOf } from "../../../../src/raft/members/configuration.ts";
import { type Configuration, type Entry, emptyConfiguration } from "../../../../src/raft/types.ts";
import type { World } from "../world.ts";
import { Model } from "./model.ts";

interface KnownEntry {
  readonly entry: Entry;
  readonly previousTerm: number;
  /** When the entry first appeared in a log, which is its leader's. */
  readonly appendedUs: number;
}

interface CommittedEntry {
  readonly term: number;
  /** The term of the leader that committed it. */
  readonly committedIn: number;
}

export class Ledger {
  readonly model: Model;
  readonly #world: World;
  /** By index, with one entry per term. */
  readonly #entries: KnownEntry[][] = [];
  /** By index; nothing at 0. */
  readonly #committed: CommittedEntry[] = [{ term: 0, committedIn: 0 }];
  readonly #leaders = new Map<number, string>();
  /** The size of the largest entry ever appended. */
  largestEntryBytes = 0;
  /** Each with the index from which it applies. */
  readonly configurations: { readonly index: number; readonly configuration: Configuration }[] = [
    { index: 0, configuration: emptyConfiguration },
  ];

  constructor(world: World) {
    this.#world = world;
    this.model = new Model(world);
  }

  get commitIndex(): number {
    return this.#committed.length - 1;
  }

  get configuration(): Configuration {
    return this.configurations.at(-1)?.configuration ?? emptyConfiguration;
  }

  /** The number of terms that had a leader. */
  get elections(): number {
    return this.#leaders.size;
  }

  /** Election Safety (§5.2). */
  onLeader(node: string, term: number): void {
    const known = this.#leaders.get(term);
    const message = (): string => `${known ?? "?"} and ${node} both lead in term ${term}`;
    this.#world.check(known === undefined || known === node, "Election Safety", message);
    this.#leaders.set(term, node);
  }

  /** Leader Completeness (§5.4): the leader of `term` holds every entry committed in earlier terms. */
  checkLeaderLog(node: string, term: number, log: RaftLog): void {
    let index = this.commitIndex;
    while (index > 0 && (this.#committed[index]?.committedIn ?? 0) >= term) index -= 1;
    if (index <= log.startIndex) return;
    const held = termAt(log, index);
    this.#world.check(held === this.#committed[index]?.term, "Leader Completeness", () => {
      return `${node} leads in term ${term}, and its entry ${index} is of term ${held ?? "none"}, the committed one of ${this.#committed[index]?.term ?? 0}`;
    });
  }

  /**
   * Log Matching (§5.3): entries with the same index and term are identical, and their predecessors have the same term.
   */
  noteEntry(node: string, entry: Entry, previousTerm: number): void {
    const sameIndex = (this.#entries[entry.index] ??= []);
    const known = sameIndex.find((one) => one.entry.term === entry.term);
    if (known === undefined) {
      sameIndex.push({ entry, previousTerm, appendedUs: this.#world.now });
      this.largestEntryBytes = Math.max(this.largestEntryBytes, entryBytes(entry));
      return;
    }
    const matches = known.previousTerm === previousTerm && isSameEntry(known.entry, entry);
    this.#world.check(
      matches,
      "Log Matching",
      () =>
        `${node} holds another entry (${entry.index}, ${entry.term}): ${describeEntry(entry)} after term ${previousTerm}, not ${describeEntry(known.entry)} after term ${known.previousTerm}`,
    );
  }

  /** Records newly committed entries, and checks State Machine Safety (§5.4.3). */
  noteCommit(node: string, log: RaftLog, currentTerm: number): void {
    const { commitIndex } = log;
    while (this.commitIndex < commitIndex) this.#commitNext(node, log, currentTerm);
    if (commitIndex < log.startIndex) return;
    const held = termAt(log, commitIndex);
    this.#world.check(held === this.#committed[commitIndex]?.term, "State Machine Safety", () => {
      return `${node} has committed entry ${commitIndex} of term ${held ?? "none"}, others that of term ${this.#committed[commitIndex]?.term ?? 0}`;
    });
  }

  /** The size of the committed entries in (from, to]. */
  bytesBetween(from: number, to: number): number {
    let bytes = 0;
    for (let index = from + 1; index <= to; index += 1) {
      const known = this.#entries[index]?.find(({ entry }) => entry.term === this.#committed[index]?.term);
      if (known !== undefined) bytes += entryBytes(known.entry);
    }
    return bytes;
  }

  committedTerm(index: number): number | undefined {
    return this.#committed[index]?.term;
  }

  #commitNext(node: string, log: RaftLog, committedIn: number): void {
    const index = this.commitIndex + 1;
    const term = termAt(log, index);
    const known = this.#entries[index]?.find(({ entry }) => entry.term === term);
    this.#world.check(known !== undefined && term !== null, "Committed entries are known", () => {
      return `${node} commits entry ${index} of term ${term ?? "none"}, which no log ever held`;
    });
    if (known === undefined || term === null) return;
    this.#committed.push({ term, committedIn });
    if (known.entry.kind === "configuration") {
      const configuration = applyChange(this.configuration, known.entry.change);
      this.#world.check(doQuorumsOverlap(this.configuration, configuration), "Quorums overlap", () => {
        return `entry ${index} goes from ${describeVoters(this.configuration)} to ${describeVoters(configuration)}`;
      });
      this.#note(configuration);
      this.configurations.push({ index, configuration });
    }
    this.model.apply(known.entry, known.appendedUs);
  }

  #note(configuration: Configuration): void {
    const wasJoint = this.configuration.votersOutgoing.length > 0;
    const isJoint = configuration.votersOutgoing.length > 0;
    if (isJoint && !wasJoint) this.#world.coverage.sometimes("a joint configuration was entered");
    if (clusterVersionOf(configuration) > clusterVersionOf(this.configuration)) {
      this.#world.coverage.sometimes("the cluster version was raised");
    }
    if (wasJoint && !isJoint) this.#world.coverage.sometimes("a joint configuration was left");
  }
}

function isSameEntry(one: Entry, other: Entry): boolean {
  if (one.kind !== other.kind || one.time !== other.time) return false;
  if (one.kind === "command" && other.kind === "command") return Buffer.compare(one.command, other.command) === 0;
  if (one.kind === "configuration" && other.kind === "configuration") {
    return JSON.stringify(one.change) === JSON.stringify(other.change);
  }
  return true;
}

function describeEntry(entry: Entry): string {
  const what = entry.kind === "configuration" ? JSON.stringify(entry.change) : entry.kind;
  return `${what} of ${entry.time} ms`;
}

/**
 * Whether the quorums of two consecutive configurations overlap (dissertation §4.1, §4.3). One id with two incarnations
 * counts as two servers.
 */
function doQuorumsOverlap(one: Configuration, other: Configuration): boolean {
  const [before, after] = [serversOf(one), serversOf(other)];
  if (before.voters.length === 0) return after.voters.length === 1 || other.policy !== undefined;
  if (before.votersOutgoing.length > 0)
    return after.votersOutgoing.length > 0 || isSameList(before.voters, after.voters);
  if (after.votersOutgoing.length > 0) return isSameList(before.voters, after.votersOutgoing);
  const kept = after.voters.filter((id) => before.voters.includes(id)).length;
  return before.voters.length + after.voters.length - 2 * kept <= 1;
}

function serversOf({
  voters,
  votersOutgoing,
  members,
}: Configuration): Pick<Configuration, "voters" | "votersOutgoing"> {
  const named = (half: readonly string[]): string[] => half.map((id) => `${id} ${members[id]?.incarnation ?? ""}`);
  return { voters: named(voters), votersOutgoing: named(votersOutgoing) };
}

function isSameList(one: readonly string[], other: readonly string[]): boolean {
  return one.length === other.length && one.every((id) => other.includes(id));
}

function describeVoters({ voters, votersOutgoing }: Configuration): string {
  return votersOutgoing.length === 0 ? `[${voters.join()}]` : `[${voters.join()}]&[${votersOutgoing.join()}]`;
}
