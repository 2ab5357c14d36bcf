/**
 * @module
 * The state of the rollback check that a node runs at startup (`rollback-check.ts`).
 */

import type { Voter } from "../message.ts";
import type { RaftBoot } from "../options.ts";
import type { EntryId, NodeId, Term } from "../types.ts";
import type { DurablePosition } from "./record.ts";

export interface CheckResponse {
  readonly term: Term;
  readonly last: EntryId;
  readonly incarnation: string;
  readonly voters: readonly Voter[];
  /** The value of `waitedTicks` when it arrived. */
  readonly atTick: number;
}

export interface RollbackCheck {
  /** By sender. */
  readonly responses: Map<NodeId, CheckResponse>;
  /** The `waitedTicks` at which other nodes last reported their own rollback, by `voterKey`. */
  readonly othersRolledBack: Map<string, number>;
  /** The node that detected the rollback, and the position that it had recorded; null: no rollback detected. */
  rollback: { readonly by: NodeId; readonly durablePosition: DurablePosition } | null;
  /**
   * The leader whose cluster lacks committed entries of this log (`contradiction.ts`); null: none. The check then never
   * ends.
   */
  contradictedBy: NodeId | null;
  /** The voters that knew of the rollback before this round of requests, by `voterKey`. */
  readonly notified: ReadonlySet<string>;
  /** All voters have responded. Term and vote, and then the peer records, must still become durable. */
  isResolved: boolean;
  /** The id of the peer records write after which this node may vote; 0: none. */
  recordId: number;
  /** Ticks spent waiting for voters since the rollback was detected, or since the current round started. */
  waitedTicks: number;
  /** Whether the node has stopped waiting for voters that the longest log no longer names. */
  isCurrentVotersOnly: boolean;
}

export function createRollbackCheck(): RollbackCheck {
  const none = { responses: new Map(), othersRolledBack: new Map(), rollback: null, notified: new Set<string>() };
  return { ...none, contradictedBy: null, isResolved: false, recordId: 0, waitedTicks: 0, isCurrentVotersOnly: false };
}

/** The check of a starting process. The caller may already know that the log has lost entries. */
export function firstRollbackCheck(id: NodeId, { peerRecords, hardState, lastIndex }: RaftBoot): RollbackCheck {
  const durablePosition = { term: hardState.currentTerm, index: lastIndex };
  return {
    ...createRollbackCheck(),
    rollback: peerRecords?.isRolledBack === true ? { by: id, durablePosition } : null,
  };
}
