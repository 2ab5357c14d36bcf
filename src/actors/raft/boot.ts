/**
 * @module
 * Derives the core's initial state from what the log and the store found on disk. The two must agree before any message
 * is sent.
 */

import { LostDataError } from "../../base/errors/balsa-error.ts";
import { findMismatch } from "../../raft/log/log-extent.ts";
import type { RaftBoot } from "../../raft/options.ts";
import { emptyConfiguration, type SnapshotMetadata } from "../../raft/types.ts";
import type { LogOpened } from "../protocol/raft-log.ts";
import type { StoreOpened } from "../protocol/raft-store.ts";

const noSnapshot: SnapshotMetadata = {
  lastIncludedIndex: 0,
  lastIncludedTerm: 0,
  lastIncludedTime: 0,
  configuration: emptyConfiguration,
};

export type BootStep =
  /** The log starts after a snapshot that the state has not reached: it must be installed first. */
  | { readonly kind: "install"; readonly snapshot: SnapshotMetadata }
  | { readonly kind: "ready"; readonly boot: RaftBoot };

/** Throws a LostDataError if the state has applied an entry that the log lacks. */
export function bootFrom(log: LogOpened, store: StoreOpened): BootStep {
  const snapshot = log.snapshot ?? noSnapshot;
  const mismatch = findMismatch(log, { index: store.appliedIndex, term: store.appliedTerm });
  if (mismatch !== null) throw new LostDataError(mismatch);
  // Entries that the log no longer holds can only come from the snapshot.
  if (store.appliedIndex < log.logStart.index) return { kind: "install", snapshot };
  return {
    kind: "ready",
    boot: {
      hardState: log.hardState,
      snapshot,
      logStart: log.logStart,
      termRuns: log.termRuns,
      lastIndex: log.lastIndex,
      lastTime: log.lastTime,
      logBytes: log.bytes ?? 0,
      appliedIndex: store.appliedIndex,
      configuration: store.configuration,
      ...(log.peerRecords === undefined ? {} : { peerRecords: log.peerRecords }),
    },
  };
}

/** Whether this node has never stored anything. Only then may it bootstrap a cluster. */
export function isPristine(log: LogOpened): boolean {
  return log.lastIndex === 0 && log.snapshot === null && log.hardState.currentTerm === 0;
}
