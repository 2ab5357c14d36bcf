/**
 * @module
 * Thrifty replication: while writes go on, only the followers that the quorum needs get each append at once.
 *
 * An append costs a follower a synced write and four wake-ups, however small it is. A follower that the last commit did not
 * need is a spare: its entries gather, and go as one append when the owner ends the deferral. To Raft, that is a delayed
 * message. If the spare then answers before another follower, the next commit needs it, and the other one is the spare.
 *
 * While reads are frequent, the rounds that confirm them are deferred in the same way, and dropped if no read waits any more.
 */

import { bytesBetween } from "../log/log-weight.ts";
import type { RaftState } from "../state.ts";
import { mayRide } from "./commit-notice.ts";
import type { Progress } from "./progress.ts";

/** Of entries that gather for one spare: a larger append would be no cheaper. */
const deferredBytesMax = 128 * 1024;
/** So many rounds for reads go to everybody after each tick: to defer few would save less than the timer costs. */
const promptRounds = 4;

/** A follower may be gone: any other may be needed, for the next commit or as the next leader. */
export function forgetSpares(state: RaftState): void {
  for (const progress of state.progress) {
    progress.isSpare = false;
    progress.isReadSpare = false;
  }
}

/** May what is due to the member wait for more? */
export function mayDefer(state: RaftState, progress: Progress): boolean {
  const { log, transferee } = state;
  if (!progress.isSpare || progress.kind !== "replicate" || progress.promptAppends > 0) return false;
  if (transferee !== null || !mayRide(state, progress)) return false;
  if (progress.nextIndex > log.lastIndex || progress.nextIndex < log.tailFirst) return false;
  return bytesBetween(log.weight, progress.nextIndex - 1, log.lastIndex) < deferredBytesMax;
}

/** May the member be left out of the newest round that confirms reads, for now? */
export function mayDeferRound({ reads }: RaftState, progress: Progress): boolean {
  return progress.isReadSpare && reads.round - reads.roundAtTick > promptRounds;
}

/** Does a read wait for a round that the member was not sent? */
export function lacksRound({ id, reads }: RaftState, progress: Progress): boolean {
  return progress.id !== id && progress.sentRound < (reads.confirming.at(-1)?.round ?? 0);
}

/** After a turn: has it left entries or a round for a later one? */
export function hasDeferred(state: RaftState): boolean {
  return state.progress.some((progress) => progress.due !== "no" || lacksRound(state, progress));
}
