/**
 * @module
 * What a node knows of the question that it asks when it starts (`inquiry.ts`).
 */

import type { Voter } from "../message.ts";
import type { RaftBoot } from "../options.ts";
import type { EntryId, NodeId, Term } from "../types.ts";
import type { Reach } from "./record.ts";

export interface Answer {
  readonly term: Term;
  readonly last: EntryId;
  readonly incarnation: string;
  readonly voters: readonly Voter[];
  /** When it came, by `waitedTicks`. */
  readonly atTick: number;
}

export interface Inquiry {
  /** By who gave them. */
  readonly answers: Map<NodeId, Answer>;
  /** When others last said that their own disks were set back, by their names and by `waitedTicks`. */
  readonly othersSetBack: Map<string, number>;
  /** Who remembers that this disk held more, and what; null: nobody has said so. */
  setBack: { readonly by: NodeId; readonly reach: Reach } | null;
  /** The leader whose cluster lacks committed entries of this log (`contradiction.ts`); null: none. The inquiry then never ends. */
  contradictedBy: NodeId | null;
  /** Voters that knew of the loss before they were asked for these answers, by name. */
  readonly told: ReadonlySet<string>;
  /** Have all voters answered? Term and vote, and then the memory of it, have yet to be durable. */
  isForgiven: boolean;
  /** The number of the memory that is being written, after which this node may vote; 0: none. */
  recordId: number;
  /** For the voters that have yet to answer, since the disk was found to be set back, or since they were asked again. */
  waitedTicks: number;
  /** Is it over with waiting for those that the longest log does not name any more? */
  isForPresent: boolean;
}

export function createInquiry(): Inquiry {
  const none = { answers: new Map(), othersSetBack: new Map(), setBack: null, told: new Set<string>() };
  return { ...none, contradictedBy: null, isForgiven: false, recordId: 0, waitedTicks: 0, isForPresent: false };
}

/** Of a process that begins. Its owner may know already that the log has lost what it held. */
export function firstInquiry(id: NodeId, { witness, hardState, lastIndex }: RaftBoot): Inquiry {
  const reach = { term: hardState.currentTerm, index: lastIndex };
  return { ...createInquiry(), setBack: witness?.isSetBack === true ? { by: id, reach } : null };
}
