/**
 * @module
 * What a node is told of the backups that it makes by itself.
 */

export interface BackupPlan {
  /** Made when it is not there. */
  readonly directory: string;
  /** Milliseconds from one backup to the next. */
  readonly everyMs: number;
  /** How many of this node's stay there. */
  readonly keep: number;
  /** Whether they include the cluster's tokens: names, permissions and hashes, no secrets. Default false. */
  readonly tokens?: boolean;
}

/** For `balsa serve`. */
export const backupDefaults: Omit<BackupPlan, "directory"> = { everyMs: 24 * 60 * 60 * 1000, keep: 7 };

/** Names of files have seconds. */
export const backupEveryMsMin = 1_000;
