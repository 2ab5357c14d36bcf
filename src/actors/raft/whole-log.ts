/**
 * @module
 * Applies a node's entire log to its state, for offline commands that take the raft actor's role.
 *
 * A node applies an entry only once it learns that it is committed. A survivor may hold acknowledged entries and never
 * learn that, so all entries are applied here. An uncommitted entry has an unknown outcome, so it may take effect.
 */

import { assert } from "../../base/errors/assert.ts";
import { changed } from "../../raft/members/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import { decodeEntries } from "../../storage/format/entries.ts";
import type { LogOpened, LogToRaft, RaftToLog } from "../protocol/raft-log.ts";
import type { RaftToStore, StoreOpened, StoreToRaft } from "../protocol/raft-store.ts";
import { bootFrom } from "./boot.ts";

const readBytesMax = 4 * 1024 * 1024;

/** An opened actor. `ask` sends messages, and resolves with the next reply of that kind. */
interface Asked<Opened, Received extends { readonly kind: string }, Sent> {
  readonly opened: Opened;
  ask<Kind extends Received["kind"]>(
    kind: Kind,
    messages: readonly Sent[],
  ): Promise<Extract<Received, { readonly kind: Kind }>>;
}

type AskedLog = Asked<LogOpened, LogToRaft, RaftToLog>;
type AskedStore = Asked<StoreOpened, StoreToRaft, RaftToStore>;

/**
 * Applies the rest of the log to the state. Returns the state's configuration and all later ones. Throws a
 * LostDataError if the log and the state are from different points in time.
 */
export async function applyWholeLog(log: AskedLog, store: AskedStore): Promise<readonly Configuration[]> {
  const { lastIndex } = log.opened;
  let { configuration, appliedIndex } = await beginAfterSnapshot(log.opened, store);
  const known = [configuration];
  while (appliedIndex < lastIndex) {
    const firstIndex = appliedIndex + 1;
    const read = { kind: "read", from: firstIndex, to: lastIndex + 1, bytesMax: readBytesMax } as const;
    const { entries } = await log.ask("entriesRead", [read]);
    assert(entries.length > 0, "the log holds what comes after the state");
    const configurations: Configuration[] = [];
    for (const entry of decodeEntries(entries, firstIndex)) {
      appliedIndex = entry.index;
      if (entry.kind !== "configuration") continue;
      configuration = changed(configuration, entry.change);
      configurations.push(configuration);
    }
    await store.ask("applied", [{ kind: "apply", firstIndex, entries, configurations, awaited: true }]);
    known.push(...configurations);
  }
  return known;
}

/** Installs the snapshot that the log starts after, if the state has not reached it. */
async function beginAfterSnapshot(
  log: LogOpened,
  store: AskedStore,
): Promise<{ readonly configuration: Configuration; readonly appliedIndex: number }> {
  const step = bootFrom(log, store.opened);
  if (step.kind === "ready") return step.boot;
  const { snapshot } = step;
  await store.ask("snapshotInstalled", [{ kind: "installSnapshot", snapshot }]);
  return { configuration: snapshot.configuration, appliedIndex: snapshot.lastIncludedIndex };
}
