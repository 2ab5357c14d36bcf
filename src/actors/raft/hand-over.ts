/**
 * @module
 * A leader that is about to stop hands leadership to the voter whose log reaches furthest (dissertation §3.10).
 */

import { furthestFollower } from "../../raft/replication/commit.ts";
import type { RaftState } from "../../raft/state.ts";
import { step } from "../../raft/step.ts";

export function handOver(core: RaftState): void {
  const successor = core.role === "leader" ? furthestFollower(core) : null;
  if (successor !== null) step(core, { kind: "transferLeadership", transferee: successor.id });
}
