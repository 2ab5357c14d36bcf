/**
 * @module
 * Turns the options into the policy for a destination: which backups an instance restores, and which other clusters it
 * waits for. `decide/gates.ts` applies it. Decisions read only this policy, and whether `restore` is on.
 *
 * A destination turns `restore` on by default, but other environments may share the name and the destination. So the
 * default is cautious about what it restores. An explicit `restore: true` says that all clusters there are this app's.
 */

import type { CheckedBackups } from "../backups/check-options.ts";
import { type Series, seriesOf } from "../decide/backup-name.ts";

/** Without `restore`, an instance restores nothing and waits for no cluster, whatever this says. */
export interface BackupsPolicy {
  /** The prefix of the instance's files. Instances that run alone have a separate series, often shared with laptops. */
  readonly series: Series;
  readonly isAlone: boolean;
  /** `own`: only the backups of a cluster that ran with `restore`, and with one of this instance's secrets. */
  readonly restorable: "own" | "any";
  /** Whether a founding that finds no backup may start empty. */
  readonly mayStartEmpty: boolean;
  /** Which later clusters keep a node from starting. `ownLine`: only those that continue the same data. */
  readonly successors: "ownLine" | "any";
  /**
   * Which two histories need an operator's choice. `restorable`: only if both have run with `restore`, and the cluster to
   * restore continues one of them.
   */
  readonly conflicts: "restorable" | "any";
  /**
   * Whether the instance starts empty beside backups that it may not restore, and from its own disk beside a later
   * cluster. It then warns instead of waiting, since several apps on a developer's machine may share a name.
   */
  readonly bypassesOthers: boolean;
}

export interface PolicyOptions extends Pick<CheckedBackups, "isRestoreImplied" | "required"> {
  readonly name: string;
  readonly isAlone: boolean;
}

export function policyOf({ name, isAlone, isRestoreImplied = false, required = false }: PolicyOptions): BackupsPolicy {
  return {
    series: seriesOf(name, isAlone),
    isAlone,
    restorable: isRestoreImplied ? "own" : "any",
    mayStartEmpty: !required,
    successors: isRestoreImplied ? "ownLine" : "any",
    conflicts: isAlone && isRestoreImplied ? "restorable" : "any",
    bypassesOthers: isAlone && isRestoreImplied && !required,
  };
}
