/**
 * @module
 * The file names of `auto`'s backups. They hold all that restoring and pruning decide by, so neither opens a file.
 *
 *     <series>.<line>.<generation>.<cluster id>.<term>.<index>.<time>[.final-<node>-<voters>].balsa
 */

import { createHash } from "node:crypto";
import { comparePositions, type Lineage } from "./types.ts";

/** The start of a file name, as opposed to the `name` that it stands for. */
export type Series = string & { readonly brand: "series" };

export interface BackupFacts extends Pick<Lineage, "line" | "generation"> {
  readonly clusterId: string;
  /** The last log entry that the backup includes. */
  readonly term: number;
  readonly index: number;
  /** By the wall clock. It never orders backups that differ in content. */
  readonly timeMs: number;
  /** For a final backup: the tags of the node that saved it, and of the voters as of its last entry. */
  readonly final: { readonly node: string; readonly voters: readonly string[] } | null;
}

export interface NamedBackup extends BackupFacts {
  readonly name: string;
}

/** Follows a backup's name, as the name of an empty file: the backup came too late for a restore. */
export const lateSuffix = ".late";
/** Likewise: its node has run after this final backup. */
export const resumedSuffix = ".resumed";
/** Likewise: its cluster has gone on from older disks, and so lacks the backup's last writes. */
export const abandonedSuffix = ".abandoned";

const pattern =
  /^[\w-]+\.(\d{1,15})\.(\d{1,15})\.([0-9a-f]{32})\.(\d{1,16})\.(\d{1,16})\.(\d{8}T\d{9}Z)(?:\.final-([0-9a-f]{8})-((?:[0-9a-f]{8})+))?\.balsa$/;

/** A short stand-in for a text of any length. */
export function shortHash(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 8);
}

/**
 * What the file names of one `name` start with. The tag separates names that differ only in other characters, or in case.
 * An instance that runs alone has a series of its own, which no instance with peers restores.
 */
export function seriesOf(name: string, isAlone = false): Series {
  return `${name.replaceAll(/[^A-Za-z0-9]+/g, "_").slice(0, 32)}-${shortHash(name)}${isAlone ? "-alone" : ""}` as Series;
}

export function formatBackupName(series: Series, facts: BackupFacts): string {
  const { line, generation, clusterId, term, index, timeMs, final } = facts;
  const time = new Date(timeMs).toISOString().replaceAll(/[-:.]/g, "");
  const kind = final === null ? [] : [`final-${final.node}-${final.voters.join("")}`];
  return [series, line, generation, clusterId, term, index, time, ...kind, "balsa"].join(".");
}

/** Null for any other file. */
export function parseBackupName(name: string): NamedBackup | null {
  if (!name.endsWith(".balsa")) return null;
  const [, line, generation, clusterId, term, index, time = "", node, voters = ""] = pattern.exec(name) ?? [];
  const timeMs = Date.parse(time.replace(/(....)(..)(..)T(..)(..)(..)/, "$1-$2-$3T$4:$5:$6."));
  if (clusterId === undefined || Number.isNaN(timeMs)) return null;
  const final = node === undefined ? null : { node, voters: voters.match(/.{8}/g) ?? [] };
  return {
    name,
    clusterId,
    timeMs,
    final,
    line: Number(line),
    generation: Number(generation),
    term: Number(term),
    index: Number(index),
  };
}

/** Whether a node of release 0.3, or one without `auto`, could have given this name to a scheduled backup. */
export function isNodeBackupName(name: string): boolean {
  return /-\d{8}T\d{6}Z\.balsa$/.test(name);
}

/**
 * The backups among the names, the most advanced first. All backups of a cluster get its highest generation, because an
 * instance that has lost its record no longer knows it.
 */
export function rankBackups(names: Iterable<string>): NamedBackup[] {
  const backups = [...new Set(names)].flatMap((name) => parseBackupName(name) ?? []);
  const rising = backups.toSorted((a, b) => a.generation - b.generation);
  const lineages = new Map(rising.map(({ clusterId, line, generation }) => [clusterId, { line, generation }]));
  return backups.map((backup) => Object.assign(backup, lineages.get(backup.clusterId))).sort(byRank);
}

/** Positive if `a` is more advanced than `b`. */
export function compareProgress(a: BackupFacts, b: BackupFacts): number {
  return a.generation - b.generation || comparePositions(a, b);
}

/** If two backups have the same position, a final backup sorts first, because it includes the tokens. */
function byRank(a: NamedBackup, b: NamedBackup): number {
  const finals = Number(b.final !== null) - Number(a.final !== null);
  return compareProgress(b, a) || finals || (a.name < b.name ? 1 : -1);
}
