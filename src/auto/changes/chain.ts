/**
 * @module
 * Which change files continue a periodic backup (docs/architecture/continuous-backup.md).
 */

import { abandonedSuffix, type NamedBackup } from "../decide/backup-name.ts";
import { comparePositions, type LogPosition } from "../decide/types.ts";
import { changesSuffix, type NamedChanges, parseChangesName } from "./names.ts";

export interface Chain {
  readonly base: NamedBackup;
  /** In the order in which they apply. */
  readonly files: readonly NamedChanges[];
}

/** Both lists have the least advanced file first. */
export interface ClusterChanges {
  readonly files: NamedChanges[];
  /** Further files, from before all the cluster's disks were rolled back. */
  readonly abandoned: NamedChanges[];
}

/** Every step reads the same set of names, which may hold thousands of change files. */
const parsed = new WeakMap<ReadonlySet<string>, ReadonlyMap<string, NamedChanges | null>>();

export function changesOf(names: ReadonlySet<string>, clusterId: string): ClusterChanges {
  const changes: ClusterChanges = { files: [], abandoned: [] };
  for (const file of allChanges(names))
    if (file.clusterId === clusterId)
      (names.has(file.name + abandonedSuffix) ? changes.abandoned : changes.files).push(file);
  return { files: changes.files.sort(byPosition), abandoned: changes.abandoned.sort(byPosition) };
}

/** The change files of all clusters, in no particular order. */
export function allChanges(names: ReadonlySet<string>): NamedChanges[] {
  const known = parsed.get(names);
  const files = new Map<string, NamedChanges | null>();
  for (const name of names)
    if (name.endsWith(changesSuffix)) files.set(name, known?.get(name) ?? parseChangesName(name));
  parsed.set(names, files);
  return [...files.values()].filter((file) => file !== null);
}

/** Each file of the chain is the one that reaches furthest from the end so far. So the order of `files` does not matter. */
export function chainFrom(base: NamedBackup, files: readonly NamedChanges[]): Chain {
  const waiting = files.filter(({ clusterId }) => clusterId === base.clusterId).sort((a, b) => b.after - a.after);
  const chain: NamedChanges[] = [];
  let end: LogPosition = base;
  for (;;) {
    // A file that starts early enough and is not taken now ends before the next end, or in an earlier term.
    let best: NamedChanges | undefined;
    for (let file = waiting.at(-1); file !== undefined && file.after <= end.index; file = waiting.at(-1)) {
      waiting.pop();
      if (file.index > end.index && file.term >= end.term && (best === undefined || byPosition(file, best) > 0))
        best = file;
    }
    if (best === undefined) return { base, files: chain };
    chain.push(best);
    end = best;
  }
}

/** The last state that the chain reaches. */
export function endOf({ base, files }: Chain): NamedBackup {
  return files.at(-1) ?? base;
}

function byPosition(a: NamedChanges, b: NamedChanges): number {
  return comparePositions(a, b) || Number(a.name > b.name) - Number(a.name < b.name);
}
