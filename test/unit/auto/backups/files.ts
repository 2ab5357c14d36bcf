/**
 * @module
 * The file names of made-up clusters. A cluster is named by its generation.
 */

import { formatMarker } from "../../../../src/auto/backups/history/markers.ts";
import {
  type BackupFacts,
  formatBackupName,
  type Series,
  seriesOf,
  shortHash,
} from "../../../../src/auto/decide/backup-name.ts";
import type { Parent } from "../../../../src/auto/decide/types.ts";

export const series: Series = seriesOf("app");
export const voters: string[] = ["n1", "n2", "n3"];

export const clusterOf = (generation: number): string => String(generation).padStart(32, "c");
export const by = (node: string): Partial<BackupFacts> => ({
  final: { node: shortHash(node), voters: voters.map(shortHash) },
});

export function backup(generation: number, index: number, more: Partial<BackupFacts> = {}): string {
  const facts = { line: 1, generation, clusterId: clusterOf(generation), term: 2, index, timeMs: 0, final: null };
  return formatBackupName(series, { ...facts, ...more });
}

export function from(generation: number, index: number, more: Partial<Parent> = {}): Parent {
  return { clusterId: clusterOf(generation), term: 2, index, isComplete: false, hasRecord: true, ...more };
}

export function originMarker(
  generation: number,
  parent: Parent | null,
  knownGeneration: number = generation - 1,
): string {
  const origin = { parent, knownGeneration };
  return formatMarker(series, { kind: "origin", generation, clusterId: clusterOf(generation), origin });
}

export function marker(kind: "started" | "withdrawn", generation: number): string {
  return formatMarker(series, { kind, generation, clusterId: clusterOf(generation) });
}

export function alive(generation: number, node: string, count: number): string {
  return formatMarker(series, { kind: "alive", clusterId: clusterOf(generation), node: shortHash(node), count });
}

/** The files of a cluster that has run. */
export function ran(generation: number, parent: Parent | null, knownGeneration?: number): string[] {
  return [originMarker(generation, parent, knownGeneration), marker("started", generation)];
}
