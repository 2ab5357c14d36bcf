/**
 * @module
 * A leader whose own disk or state machine stands still while its followers go on: it must not go on
 * heartbeating over a dead disk. It hands over to the best successor, else steps down.
 */

import { beginTransfer } from "../members/transfer.ts";
import { note } from "../outbox.ts";
import { becomeFollower } from "../role.ts";
import { noStall, type RaftState } from "../state.ts";
import { bestSuccessor, furthestFollower, isApplyBehind } from "./commit.ts";

/** Election timeouts that the standstill may last. */
const timeoutsMax = 2;

/** On a leader, once a tick. When all stand still, as on a disk shared by all, nothing is gained by a change. */
export function tickStall(state: RaftState): void {
  const { stall, log, options } = state;
  const isPersistStalled = log.persistedIndex < log.lastIndex && log.persistedIndex === stall.persistedIndex;
  const isApplyStalled = isApplyBehind(state) && log.appliedIndex === stall.appliedIndex && !stall.isApplying;
  stall.isApplying = false;
  if (!isPersistStalled && !isApplyStalled) {
    state.stall = {
      ...noStall(),
      persistedIndex: log.persistedIndex,
      appliedIndex: log.appliedIndex,
      followerMatchIndex: furthestFollower(state)?.matchIndex ?? 0,
    };
    return;
  }
  stall.stalledTicks += 1;
  if (stall.stalledTicks < timeoutsMax * options.electionTimeoutTicks) return;
  const successor = bestSuccessor(state);
  if (successor === null || successor.matchIndex <= stall.followerMatchIndex) return;
  if (stall.transferTried) {
    note(state, "leads no more: its disk or its state stands still, and nobody has taken over");
    return becomeFollower(state, state.currentTerm, null);
  }
  note(state, `wants ${successor.id} to lead: its own disk or state stands still`);
  beginTransfer(state, successor.id);
  // One election timeout more for the transfer.
  stall.transferTried = true;
  stall.stalledTicks -= options.electionTimeoutTicks;
}
