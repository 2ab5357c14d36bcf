/**
 * @module
 * The names of change files (docs/reference/formats.md). Up to the time, they are those of periodic backups.
 *
 *     <series>.<line>.<generation>.<cluster id>.<term>.<index>.<time>.<after>-<revision>.changes
 */

import {
  abandonedSuffix,
  type BackupFacts,
  formatBackupName,
  parseBackupName,
  type Series,
} from "../../decide/backup-name.ts";

/** The file advances any state of its cluster from the log index `after` up to its own position. */
export interface ChangesFacts extends Omit<BackupFacts, "final"> {
  readonly after: number;
  readonly revision: number;
}

export interface NamedChanges extends ChangesFacts {
  readonly name: string;
  readonly final: null;
}

export const changesSuffix = ".changes";
const backupSuffix = ".balsa";
const endPattern = /\.(\d{1,16})-(\d{1,16})\.changes$/;

export function formatChangesName(series: Series, facts: ChangesFacts): string {
  const start = formatBackupName(series, { ...facts, final: null }).slice(0, -backupSuffix.length);
  return `${start}.${facts.after}-${facts.revision}${changesSuffix}`;
}

/** Null for any other file. */
export function parseChangesName(name: string): NamedChanges | null {
  if (!name.endsWith(changesSuffix)) return null;
  const [, after, revision] = endPattern.exec(name) ?? [];
  const fold = after === undefined ? null : parseBackupName(name.replace(endPattern, backupSuffix));
  if (fold === null || fold.final !== null || Number(after) >= fold.index) return null;
  return { ...fold, name, final: null, after: Number(after), revision: Number(revision) };
}

/**
 * The name of the periodic backup that results from folding a chain which ends in this file. Its time is 1 ms after the
 * file's. Releases before 0.15 use the file's own time for a fold with less content, and founders that load one name
 * must get the same content.
 */
export function foldNameOf(file: Pick<NamedChanges, "name">): string {
  const plain = plainFoldNameOf(file);
  const facts = parseBackupName(plain);
  const [series] = plain.split(".", 1);
  return facts === null ? plain : formatBackupName(series as Series, { ...facts, timeMs: facts.timeMs + 1 });
}

/** The names that such a fold has in any release. */
export function foldNamesOf(file: Pick<NamedChanges, "name">): readonly string[] {
  return [foldNameOf(file), plainFoldNameOf(file)];
}

/** With the file's own time: the name of an abandoned fold, and of every fold before release 0.15. */
export function plainFoldNameOf({ name }: Pick<NamedChanges, "name">): string {
  return name.replace(endPattern, backupSuffix);
}

/** Whether this is a change file, or the marker of one. */
export function isAboutChanges(name: string): boolean {
  return name.endsWith(changesSuffix) || name.endsWith(changesSuffix + abandonedSuffix);
}
