/**
 * @module
 * The log of a directory that is made from a backup: written by the log actor, as for a follower that installs a snapshot.
 */

import type { LogConfig } from "../../actors/protocol/config.ts";
import type { SnapshotMetadata } from "../../raft/types.ts";
import { withLogHere } from "./inline-log.ts";

/** Makes a log that starts after the snapshot, in its term. Durable when it resolves; throws a StorageError. */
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
