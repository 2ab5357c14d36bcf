/**
 * @module
 * A leader that is about to stop hands leadership to the best successor (dissertation §3.10).
 */

import { bestSuccessor } from "../../../raft/replication/commit.ts";
import type { RaftState } from "../../../raft/state.ts";
import { step } from "../../../raft/step.ts";

export function handOver(core: RaftState): void {
  const successor = core.role === "leader" ? bestSuccessor(core) : null;
  if (successor !== null) step(core, { kind: "transferLeadership", transferee: successor.id });
}
