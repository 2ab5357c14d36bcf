/**
 * @module
 * Publishes this node's Raft status in the shared counters.
 */

import { roleNumbers } from "../../protocol/status.ts";
import type { Board } from "../../runtime/shared-counters.ts";
import type { RaftActorState } from "../state.ts";

export function showOnBoard(
  { core, freshness, comparison, space }: RaftActorState,
  board: Board,
  peerQueueBytes: number,
): void {
  if (core === null) return;
  const { log } = core;
  if (board.get("term") !== core.currentTerm) board.add("termsSeen", 1);
  if (core.role !== "leader" || board.get("role") === roleNumbers.leader) board.set("role", roleNumbers[core.role]);
  else {
    board.add("elections", 1);
    board.set("role", roleNumbers.leader);
  }
  board.set("term", core.currentTerm);
  board.set("leaderKnown", core.leaderId === null ? 0 : 1);
  board.set("commitIndex", log.commitIndex);
  board.set("lastLogIndex", log.lastIndex);
  board.set("persistedIndex", log.persistedIndex);
  board.set("emittedIndex", log.emittedIndex);
  board.set("installingSnapshot", core.installing === null ? 0 : 1);
  board.set("checkingRollback", (core.inquiry?.setBack ?? null) === null ? 0 : 1);
  board.set("snapshotIndex", core.snapshot.lastIncludedIndex);
  board.set("freshAtMs", Math.floor(freshness.freshAtMs));
  board.set("peerQueueBytes", peerQueueBytes);
  board.set("stateMismatches", comparison.alarms.length);
  board.set("storageFull", space.shown.refusing ? 1 : 0);
  // Set last: it signals to other threads that the cells above are valid.
  board.set("raftStarted", 1);
}

/** Records the gaps between heartbeats, sent and received. They show whether heartbeats ever wait. */
export class HeartbeatGauge {
  readonly #board: Board;
  #sentAtMs: number | null = null;
  #heardAtMs: number | null = null;

  constructor(board: Board) {
    this.#board = board;
  }

  onSent(nowMs: number): void {
    if (this.#sentAtMs !== null) {
      this.#board.record("heartbeatGap", (nowMs - this.#sentAtMs) * 1000);
    }
    this.#sentAtMs = nowMs;
  }

  onHeard(nowMs: number): void {
    if (this.#heardAtMs !== null) {
      this.#board.record("heartbeatHeardGap", (nowMs - this.#heardAtMs) * 1000);
    }
    this.#heardAtMs = nowMs;
  }

  /** Resets the gauge, so that the first heartbeat of a later leadership records no gap. */
  onNotLeading(): void {
    this.#sentAtMs = null;
  }
}
