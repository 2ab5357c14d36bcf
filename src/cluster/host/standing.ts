/**
 * @module
 * Reads a node's Raft status from its shared counters, and derives log fields from it.
 */

import { roleNumbers } from "../../actors/protocol/status.ts";
import type { Board } from "../../actors/runtime/shared-counters.ts";
import type { LogLine, NodeStanding } from "../options/options.ts";

const roles: readonly NodeStanding["role"][] = ["follower", "preCandidate", "candidate", "leader"];

export function standingOn(board: Board): NodeStanding {
  const number = board.get("role");
  return {
    role: roles.find((role) => roleNumbers[role] === number) ?? "follower",
    term: board.get("term"),
    commitIndex: board.get("commitIndex"),
    appliedIndex: board.get("appliedIndex"),
    snapshotIndex: board.get("snapshotIndex"),
  };
}

/** The fields for a log line of the main thread. Empty until the node has a term. */
export function standingFields({ term, commitIndex }: NodeStanding): LogLine["fields"] {
  return term === 0 ? {} : { term, index: commitIndex };
}
