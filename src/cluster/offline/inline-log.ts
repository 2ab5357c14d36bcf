/**
 * @module
 * Runs the log actor on the calling thread, for commands that create or examine the directory of a stopped node.
 */

import { MessageChannel } from "node:worker_threads";
import { startLog } from "../../actors/log/start.ts";
import type { LogConfig } from "../../actors/protocol/config.ts";
import type { LogOpened, LogToRaft, RaftToLog } from "../../actors/protocol/raft-log.ts";
import { Edge } from "../../actors/runtime/channel.ts";
import type { ActorContext } from "../../actors/runtime/context.ts";
import { Board, createBoardMemory } from "../../actors/runtime/shared-counters.ts";
import type { SnapshotMetadata } from "../../raft/types.ts";
import { Conversation } from "./conversation.ts";

export interface LogHere extends Pick<Conversation<LogToRaft, RaftToLog>, "request"> {
  readonly opened: LogOpened;
}

/** Opens the log, runs `work`, and closes the log. Propagates errors from opening it. */
export async function withLogHere<Result>(config: LogConfig, work: (log: LogHere) => Promise<Result>): Promise<Result> {
  const board = new Board(createBoardMemory());
  const channel = new MessageChannel();
  const raft = new Conversation<LogToRaft, RaftToLog>(new Edge(channel.port1, board, { own: "raft", peer: "log" }));
  const context: ActorContext<LogConfig> = {
    name: "log",
    config,
    board,
    edge: () => new Edge(channel.port2, board, { own: "log", peer: "raft" }),
    supervisor: { keep: done, release: done, listening: () => undefined, log: () => undefined },
    fail: (cause) => raft.fail(cause),
  };
  try {
    const opening = raft.next("opened");
    const log = await startLog(context);
    try {
      const opened = await opening;
      return await work({ opened, ask: (kind, messages) => raft.ask(kind, messages) });
    } finally {
      await log.stop();
    }
  } finally {
    raft.close();
  }
}

async function done(): Promise<void> {}

/**
 * Creates a log that starts after the snapshot, in the snapshot's term. Durable when it resolves. Throws a
 * StorageError.
 */
export async function beginLogAfter(snapshot: SnapshotMetadata, config: LogConfig): Promise<void> {
  await withLogHere(config, async (log) => {
    const hardState = { currentTerm: snapshot.lastIncludedTerm, votedFor: null };
    const nothing = { firstIndex: 1, entries: new Uint8Array(0), term: 0, lastIndex: 0 };
    await log.ask("resetDone", [
      { kind: "append", writeId: 1, hardState, ...nothing },
      { kind: "reset", snapshot },
    ]);
  });
}
