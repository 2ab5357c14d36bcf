/**
 * @module
 * The files of a destination that concern one name.
 */

import { isNodeBackupName, seriesOf } from "../../decide/backup-name.ts";

export interface BackupListing {
  /** The files of the instance's series. */
  readonly names: readonly string[];
  /** The files of the name's other series: that of instances with peers for one that runs alone, and the reverse. */
  readonly otherSeries: readonly string[];
  /** The backups that name only a node, such as those of release 0.3, newest first. */
  readonly older: readonly string[];
  /** Those of `older` that the instance's cluster has made. */
  readonly ownOlder: readonly string[];
  /** How many files of the series `names` leaves out (condense.ts). */
  readonly hidden?: number;
  /** Whether the destination is a directory whose disk is more than half full. */
  readonly isShortOfSpace?: boolean;
}

export function sortListing(files: readonly string[], name: string, isAlone: boolean): Omit<BackupListing, "ownOlder"> {
  const filesOf = (prefix: string): string[] => files.filter((file) => file.startsWith(prefix));
  const timeOf = (file: string): string => file.slice(file.lastIndexOf("-"));
  return {
    names: filesOf(`${seriesOf(name, isAlone)}.`),
    otherSeries: filesOf(`${seriesOf(name, !isAlone)}.`),
    older: files.filter(isNodeBackupName).sort((a, b) => timeOf(b).localeCompare(timeOf(a))),
  };
}
