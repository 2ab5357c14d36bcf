/**
 * @module
 * A follower whose disk has no room left: it takes no more commands, says truthfully where its log ends, and goes on
 * from there by itself once there is room.
 *
 * What the leader has sent already fills its window once. After that it only asks where the follower stands, and a
 * follower that answered each time would have all of it sent anew.
 */

import type { AppendEntriesRequest } from "../message.ts";
import type { RaftState } from "../state.ts";
import type { Entry, Room } from "../types.ts";
import { termAt } from "./term-runs.ts";

export function onRoom(state: RaftState, room: Room): void {
  state.room = room;
  state.declinedTerm = 0;
}

/** What is taken of these entries: without room only what is here already, and a new leader's first word. */
export function takenOf(state: RaftState, entries: readonly Entry[]): readonly Entry[] {
  if (state.room !== "none") return entries;
  const { log } = state;
  const declined = entries.findIndex(({ kind, index, term }) => kind === "command" && termAt(log, index) !== term);
  if (declined === -1) return entries;
  state.declinedTerm = state.currentTerm;
  return entries.slice(0, declined);
}

/** Does this follow on what was declined? Its leader knows where this log ends. */
export function followsDeclined({ declinedTerm, currentTerm, log }: RaftState, request: AppendEntriesRequest): boolean {
  return declinedTerm === currentTerm && request.prevLogIndex > log.lastIndex;
}
