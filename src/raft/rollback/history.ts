/**
 * @module
 * The committed history of a log, in a form that is small enough to compare with another node's.
 *
 * Raft identifies an entry by term and index (§5.3, Log Matching), because a term has one leader. If a quorum forgets a term,
 * through an old copy that no running node notices, the term is used twice, and different entries get the same id. So each
 * term that commits is recorded with the process that led it. The records also outlast compaction.
 *
 * Every record is a fact about committed entries. While Raft's guarantees hold, no two can conflict, however old they are.
 *
 * Two histories conflict if they name different processes for one term, or two committed entries that no log can hold
 * together. Delays and lag can cause neither. A starting node does not count responses with a conflicting history. So a
 * minority cannot get elected by its longer log and make the majority stop.
 */

import { committedEntryId, type RaftLog } from "../log/log.ts";
import { termAt } from "../log/term-runs.ts";
import { clusterVersionOf } from "../members/configuration.ts";
import type { RaftState } from "../state.ts";
import type { EntryId, Term } from "../types.ts";
import { votersOf } from "./known-voters.ts";
import type { CommittedTerm, History } from "./record.ts";

/** The first cluster version in which members exchange their histories. */
const historyClusterVersion = 5;

/** The number of terms that are kept, the newest ones. */
export const historyTermsMax = 64;

/** The optional `history` field of a message: absent until all members can read it. */
export function historyField(state: RaftState): { readonly history?: History } {
  if (!hasHistory(state)) return {};
  const committed = committedEntryId(state.log);
  return {
    history: {
      token: state.rollback.start.token,
      committed,
      terms: heldTerms(state),
      isAlone: leadsAsOnlyVoter(state),
    },
  };
}

/** No other node can be elected while the only voter leads. */
export function leadsAsOnlyVoter(state: RaftState): boolean {
  return state.role === "leader" && votersOf(state).length === 1;
}

export function hasHistory({ configuration }: RaftState): boolean {
  return clusterVersionOf(configuration) >= historyClusterVersion;
}

/** Records a leader's term once it has committed an entry. True if the record is new. */
export function recordOwnTerm(state: RaftState): boolean {
  const { log, currentTerm: term } = state;
  const { start, committedTerms } = state.rollback;
  const newest = committedTerms.at(-1);
  if (newest?.term === term && newest.token === start.token) return false;
  const run = log.runs.at(-1);
  if (run?.term !== term || run.firstIndex > log.commitIndex) return false;
  const { firstIndex } = run;
  return addTerms(state, [{ term, token: start.token, firstIndex, previousTerm: termAt(log, firstIndex - 1) ?? 0 }]);
}

/**
 * Adds a leader's records. Older records of terms that this log does not hold are dropped: they may come from a history that
 * was lost. True if anything has changed.
 */
export function addTerms(state: RaftState, terms: readonly CommittedTerm[]): boolean {
  const before = state.rollback.committedTerms;
  const byTerm = new Map([...heldTerms(state), ...terms].map((record) => [record.term, record]));
  const after = [...byTerm.values()].sort((one, other) => one.term - other.term).slice(-historyTermsMax);
  state.rollback.committedTerms = after;
  const isKnown = ({ term, token }: CommittedTerm, at: number): boolean =>
    before[at]?.term === term && before[at].token === token;
  return after.length !== before.length || !after.every(isKnown);
}

/** Whether this log and the sender's cannot both hold all committed entries. `ledTerm`: the term that the sender leads, if any. */
export function conflictsWith(state: RaftState, other: History, ledTerm: Term | null): boolean {
  const own = heldTerms(state);
  const tokens = new Map(other.terms.map(({ term, token }) => [term, token]));
  if (ledTerm !== null) tokens.set(ledTerm, other.token);
  if (own.some(({ term, token }) => (tokens.get(term) ?? token) !== token)) return true;
  const others = entriesOf(other.committed, other.terms);
  return entriesOf(committedEntryId(state.log), own).some((one) => others.some((entry) => areExclusive(one, entry)));
}

/** Whether no log can hold both entries: terms never decrease along a log. */
export function areExclusive(one: EntryId, other: EntryId): boolean {
  return (one.index <= other.index && one.term > other.term) || (other.index <= one.index && other.term > one.term);
}

/** A node may learn of a term before it has any of its entries. */
function heldTerms({ log, rollback }: RaftState): readonly CommittedTerm[] {
  return rollback.committedTerms.filter((record) => holds(log, record));
}

function holds(log: RaftLog, { term, firstIndex }: CommittedTerm): boolean {
  return firstIndex < log.startIndex || termAt(log, firstIndex) === term;
}

function entriesOf(committed: EntryId, terms: readonly CommittedTerm[]): readonly EntryId[] {
  const boundaries = terms.flatMap(({ term, firstIndex, previousTerm }) => [
    { term: previousTerm, index: firstIndex - 1 },
    { term, index: firstIndex },
  ]);
  return [...boundaries, committed];
}
