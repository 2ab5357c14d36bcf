/**
 * @module
 * Applies a node's entire log to its state, for offline commands that take the raft actor's role.
 *
 * A node applies an entry only once it learns that it is committed. A survivor may hold acknowledged entries and never
 * learn that, so all entries are applied here. An uncommitted entry has an unknown outcome, so it may take effect.
 */

import { assert } from "../../base/errors/assert.ts";
import { applyChange } from "../../raft/members/configuration.ts";
import type { Configuration } from "../../raft/types.ts";
import { decodeEntries } from "../../storage/format/entries.ts";
import type { LogOpened, LogToRaft, RaftToLog } from "../protocol/raft-log.ts";
import type { RaftToStore, StoreOpened, StoreToRaft } from "../protocol/raft-store.ts";
import { bootFrom } from "./boot.ts";

const readBytesMax = 4 * 1024 * 1024;

/** An opened actor. `request` sends messages, and resolves with the next reply of that kind. */
interface OpenedActor<Opened, Received extends { readonly kind: string }, Sent> {
  readonly opened: Opened;
  request<Kind extends Received["kind"]>(
    kind: Kind,
    messages: readonly Sent[],
  ): Promise<Extract<Received, { readonly kind: Kind }>>;
}

type OpenedLogActor = OpenedActor<LogOpened, LogToRaft, RaftToLog>;
type OpenedStoreActor = OpenedActor<StoreOpened, StoreToRaft, RaftToStore>;

/**
 * Applies the rest of the log to the state. Returns the state's configuration and all later ones. Throws a
 * LostDataError if the log and the state are from different points in time.
 */
export async function applyWholeLog(log: OpenedLogActor, store: OpenedStoreActor): Promise<readonly Configuration[]> {
  const { lastIndex } = log.opened;
  let { configuration, appliedIndex } = await installSnapshotIfNeeded(log.opened, store);
  const allConfigurations = [configuration];
  while (appliedIndex < lastIndex) {
    const firstIndex = appliedIndex + 1;
    const read = { kind: "read", from: firstIndex, to: lastIndex + 1, bytesMax: readBytesMax } as const;
    const { entries } = await log.request("entriesRead", [read]);
    assert(entries.length > 0, "the log holds what comes after the state");
    const configurations: Configuration[] = [];
    for (const entry of decodeEntries(entries, firstIndex)) {
      appliedIndex = entry.index;
      if (entry.kind !== "configuration") continue;
      configuration = applyChange(configuration, entry.change);
      configurations.push(configuration);
    }
    await store.request("applied", [{ kind: "apply", firstIndex, entries, configurations, awaited: true }]);
    allConfigurations.push(...configurations);
  }
  return allConfigurations;
}

/** Installs the snapshot that the log starts after, if the state has not reached it. */
async function installSnapshotIfNeeded(
  log: LogOpened,
  store: OpenedStoreActor,
): Promise<{ readonly configuration: Configuration; readonly appliedIndex: number }> {
  const step = bootFrom(log, store.opened);
  if (step.kind === "ready") return step.boot;
  const { snapshot } = step;
  await store.request("snapshotInstalled", [{ kind: "installSnapshot", snapshot }]);
  return { configuration: snapshot.configuration, appliedIndex: snapshot.lastIncludedIndex };
}
