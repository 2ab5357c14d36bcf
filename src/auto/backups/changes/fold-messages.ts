/**
 * @module
 * What an instance tells an operator about folding.
 */

import type { BackupsConfig } from "../state.ts";
import type { Chain } from "./chain.ts";
import { foldOf } from "./fold-plan.ts";
import type { NamedChanges } from "./names.ts";

export function describeFiles(files: readonly NamedChanges[]): string {
  const last = files.at(-1)?.name;
  return files.length === 1 ? `the change file ${last}` : `${files.length} change files up to ${last}`;
}

export function describeFold({ location }: BackupsConfig, { base, files }: Chain): string {
  return `${describeFiles(files)} into the backup ${base.name} in ${location}`;
}

export function foldedNotice(config: BackupsConfig, chain: Chain): string {
  return `folded ${describeFold(config, chain)}, and saved the result as ${foldOf(chain)}`;
}

export function damagedError({ location }: BackupsConfig, file: string, reason: string): string {
  return `${file} in ${location} is damaged: ${reason}. The changes that depend on it cannot be restored`;
}

export function mismatchError(config: BackupsConfig, chain: Chain): string {
  return (
    `folding ${describeFold(config, chain)} gives a wrong state hash, so the result is discarded. ` +
    "The files may be from before and after a rollback of the disks"
  );
}

export function unrestoredError({ location }: BackupsConfig, backup: string, files: readonly NamedChanges[]): string {
  return (
    `this cluster starts from ${backup}, and lacks the later writes in ${describeFiles(files)} in ${location}, ` +
    "because a file is missing, is damaged or came too late. The files are kept"
  );
}

export function strandedError({ location }: BackupsConfig, files: readonly NamedChanges[]): string {
  return (
    `this cluster may lack the writes in ${describeFiles(files)} in ${location}. No backup can be made of them, ` +
    "because an earlier file is missing or damaged. They stay until you delete them"
  );
}
