/**
 * @module
 * Which change files continue a periodic backup (docs/architecture/auto.md, "The chain").
 */

import { abandonedSuffix, type NamedBackup } from "../../decide/backup-name.ts";
import { comparePositions, type LogPosition } from "../../decide/types.ts";
import { type NamedChanges, parseChangesName } from "./names.ts";

export interface Chain {
  readonly base: NamedBackup;
  /** In the order in which they apply. */
  readonly files: readonly NamedChanges[];
  /** Whether it ends in an abandoned file, so that no founding restores its fold. */
  readonly isAbandoned?: boolean;
}

/** Both lists have the least advanced file first. */
export interface ClusterChanges {
  readonly files: readonly NamedChanges[];
  /** Further files, from before all the cluster's disks were rolled back. */
  readonly abandoned: readonly NamedChanges[];
}

interface Reading {
  /** The names at that time, which show whether it is outdated. */
  readonly names: readonly string[];
  readonly byName: ReadonlyMap<string, NamedChanges>;
  readonly files: readonly NamedChanges[];
  readonly byCluster: Map<string, ClusterChanges>;
}

/** Each step reads the same set several times, and the set may hold thousands of change files. */
const readings = new WeakMap<ReadonlySet<string>, Reading>();

function readingOf(set: ReadonlySet<string>): Reading {
  const names = [...set];
  const last = readings.get(set);
  if (last?.names.length === names.length && last.names.every((name, at) => name === names[at])) return last;
  const byName = new Map<string, NamedChanges>();
  for (const name of names) {
    const file = last?.byName.get(name) ?? parseChangesName(name);
    if (file !== null) byName.set(name, file);
  }
  const reading = { names, byName, files: [...byName.values()].sort(byPosition), byCluster: new Map() };
  readings.set(set, reading);
  return reading;
}

export function changesOf(names: ReadonlySet<string>, clusterId: string): ClusterChanges {
  const { files: all, byCluster } = readingOf(names);
  const known = byCluster.get(clusterId);
  if (known !== undefined) return known;
  const files: NamedChanges[] = [];
  const abandoned: NamedChanges[] = [];
  for (const file of all)
    if (file.clusterId === clusterId) (names.has(file.name + abandonedSuffix) ? abandoned : files).push(file);
  byCluster.set(clusterId, { files, abandoned });
  return { files, abandoned };
}

/** The change files of all clusters. */
export function allChanges(names: ReadonlySet<string>): readonly NamedChanges[] {
  return readingOf(names).files;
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
