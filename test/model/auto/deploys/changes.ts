/**
 * @module
 * Performs the effects of shipping and folding on the simulated store. A write stands for a key, the index of its entry
 * for its revision, and the set of all writes for the state hash.
 */

import { formatChangesName } from "../../../../src/auto/backups/changes/names.ts";
import type { BackupsInput, FoldOutcome, ShipResult, StoreEffect } from "../../../../src/auto/backups/state.ts";
import type { Series } from "../../../../src/auto/decide/backup-name.ts";
import type { Core } from "./cores.ts";
import { type Contents, damagedText, type Sender, type StoredBackup } from "./store.ts";
import type { Destination, World } from "./world.ts";

export interface ChangesHost {
  readonly world: World;
  readonly destination: Destination;
  readonly series: Series;
  readonly wallMs: () => number;
  /** What a periodic backup of this node's applied state would hold. */
  readonly contentsOf: (core: Core) => Contents;
  readonly step: (input: BackupsInput) => void;
}

type EffectOf<Kind> = Extract<StoreEffect, { kind: Kind }>;

export function ship(host: ChangesHost, sender: Sender, core: Core | null, effect: EffectOf<"ship">): void {
  const { world, destination } = host;
  const { store, plan, witness } = destination;
  const { id, afterIndex: after, afterRevision, facts } = effect;
  const end = (result: ShipResult): void => host.step({ kind: "shipped", id, result });
  if (core === null || core.disk.appliedIndex <= after) return store.later(sender, () => end({ kind: "behind" }));
  const changed = world.cores.writesAfter(core, afterRevision);
  const isCompacted = afterRevision < (world.cores.compactedRevisions.get(core.clusterId) ?? 0);
  const isDropped = isCompacted || changed.length > (plan.historyWrites ?? Infinity);
  witness.readChanges(core, isDropped);
  if (isDropped || afterRevision > world.cores.revisionOf(core))
    return store.later(sender, () => end({ kind: "needsBackup" }));
  const contents = { ...host.contentsOf(core), changed };
  const { revision } = contents;
  const name = formatChangesName(host.series, { ...facts, ...core.appliedEnd, after, revision, timeMs: host.wallMs() });
  store.write(sender, name, contents, (failure) =>
    end(failure === null ? { kind: "written", name, bytes: 1 } : { kind: "failed", failure }),
  );
}

export function fold(host: ChangesHost, sender: Sender, { name, base, changes }: EffectOf<"fold">): void {
  const { store, witness } = host.destination;
  const names = [base, ...changes];
  const replies = new Map<string, StoredBackup | string>();
  const end = (result: FoldOutcome): void => host.step({ kind: "folded", name, result });
  const merge = (): void => {
    const failure = [...replies.values()].find((reply) => typeof reply === "string" && reply !== damagedText);
    if (typeof failure === "string") return end({ kind: "failed", failure });
    const damaged = names.find((file) => replies.get(file) === damagedText);
    if (damaged !== undefined) return end({ kind: "damaged", file: damaged, reason: "its checksum is wrong" });
    const files = names.map((file) => replies.get(file)).filter((reply) => typeof reply === "object");
    const contents = merged(files);
    witness.folded(name, files, contents !== null);
    if (contents === null) return end({ kind: "mismatch" });
    store.write(sender, name, contents, (rejection) =>
      end(rejection === null ? { kind: "written" } : { kind: "failed", failure: rejection }),
    );
  };
  for (const file of names)
    store.read(sender, file, (reply) => replies.set(file, reply).size === names.length && merge());
}

/** Null unless the base and the changes add up to the state that the last file was made from. */
function merged(files: readonly StoredBackup[]): Contents | null {
  const writes = new Set(files.flatMap((file) => file.changed ?? [...file.writes]));
  const last = files.at(-1);
  if (last?.writes.size !== writes.size || [...writes].some((write) => !last.writes.has(write))) return null;
  return { ...last, writes, changed: undefined };
}
