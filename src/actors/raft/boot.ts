/**
 * @module
 * Derives the core's initial state from what the log and the store found on disk. The two must agree before any message
 * is sent.
 */

import { LostDataError } from "../../base/errors/balsa-error.ts";
import type { RaftBoot } from "../../raft/options.ts";
import { emptyConfiguration, type LogIndex, type SnapshotMetadata, type Term } from "../../raft/types.ts";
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

/**
 * Throws a LostDataError if the state has applied an entry that the log lacks.
 *
 * No crash can cause that. An entry is applied only once it is durable in the log. The state installs a snapshot only
 * once the log starts after it. And a log never replaces committed entries. So this state was applied from another log.
 *
 * The log may then also lack later entries that this node acknowledged, and votes that it granted. Starting a new log
 * after the state would keep the state correct, but silently break those promises.
 */
export function bootFrom(log: LogOpened, store: StoreOpened): BootStep {
  const snapshot = log.snapshot ?? noSnapshot;
  if (store.appliedIndex > log.lastIndex) {
    throw new LostDataError(
      `the state has applied entry ${store.appliedIndex}, but the log ends at ${log.lastIndex}: ` +
        "they are from different points in time; restore both from one backup, or replace this member",
    );
  }
  // Entries that the log no longer holds can only come from the snapshot.
  if (store.appliedIndex < log.logStart.index) return { kind: "install", snapshot };
  const term = termAt(log, store.appliedIndex);
  if (term !== store.appliedTerm) {
    throw new LostDataError(
      `the state has applied entry ${store.appliedIndex} of term ${store.appliedTerm}, but in the log it is of term ` +
        `${term}: they are from different points in time; restore both from one backup, or replace this member`,
    );
  }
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

/** The term of an entry in the log, or of the log's start. */
function termAt({ logStart, termRuns }: LogOpened, index: LogIndex): Term {
  if (index === logStart.index) return logStart.term;
  return termRuns.findLast(({ firstIndex }) => firstIndex <= index)?.term ?? logStart.term;
}

/** Whether this node has never stored anything. Only then may it bootstrap a cluster. */
export function isPristine(log: LogOpened): boolean {
  return log.lastIndex === 0 && log.snapshot === null && log.hardState.currentTerm === 0;
}
