/**
 * @module
 * Where and how `auto` keeps backups. This file's declarations are published, so they use no internal types.
 */

/**
 * A flat set of named files that outlasts the instances, such as a bucket. Names consist of letters, digits, `.`, `_`
 * and `-`. Several instances use a store at once. Every method should stop when its `signal` aborts.
 */
export interface BackupStore {
  /** Where the files are, for messages: `s3://bucket/prefix`. */
  readonly location?: string | undefined;
  /** The names of all complete files, including those just written. It must throw if it cannot tell. */
  list(signal: AbortSignal): AsyncIterable<string>;
  /** The bytes of a file. The caller may stop early. */
  read(name: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Resolves once the file is durable. If `chunks` throws, it rejects, and no file may appear. Files can be empty. */
  write(name: string, chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;
  /** Succeeds if the file does not exist. */
  delete(name: string, signal: AbortSignal): Promise<void>;
}

/**
 * The backups of a cluster of `auto`. Give either `directory` or `store`. A call takes the fields that it leaves out
 * from the variables of `balsa serve`, such as `BALSA_BACKUP_DIR`. For an instance that runs alone without `data`,
 * `restore`, `continuous` and `tokens` default to false.
 *
 * A `store` replaces `BALSA_BACKUP_DIR`, and a relative `directory` is resolved when `auto` is called. An unknown field
 * is a StartError. So is `restore: true` without a destination, unless the instance runs alone and lacks `required`: it
 * then saves no backups, and says so.
 */
export interface AutoBackups {
  /** A directory, which is created if missing, or `s3://bucket/prefix`, which needs `@aws-sdk/client-s3`. */
  readonly directory?: string | undefined;
  readonly store?: BackupStore | undefined;
  /**
   * Milliseconds from one backup to the next, at least 1 000. Voters that share a destination together save one backup
   * per interval. Default: a day, and with `restore` also each minute with changes, or less often (with a warning) if
   * saving takes over 5 % of the time. With `continuous`, a backup is also due after 600 change files, or once they
   * outweigh both the last backup and 16 MiB.
   */
  readonly everyMs?: number | undefined;
  /**
   * For how many intervals of `everyMs` the destination retains a backup. The last backups of as many earlier clusters
   * stay too, if they saved an interval's first backup or ran for 10 minutes, so a crash loop displaces none. Default: 7.
   */
  readonly keep?: number | undefined;
  /**
   * With `restore` and without `everyMs`: how many bytes the extra backups of the last day may take, which let you go back
   * to a recent state. 0 keeps none. A directory keeps them only while half of its disk is free. Default: 1 GiB.
   */
  readonly recentBytes?: number | undefined;
  /** Whether periodic backups include the cluster's tokens: names, permissions and hashes. Default: `continuous`. */
  readonly tokens?: boolean | undefined;
  /**
   * Whether a new cluster starts from the most advanced backup. A voter that stops while it is still a member then
   * saves a final backup. Default: on, but only for the backups of a cluster that ran with `restore` and with this
   * instance's secret. `true` restores any cluster of this name. A node on its own disk then also waits for any later
   * cluster, and not only for one that continues the same data.
   */
  readonly restore?: boolean | undefined;
  /**
   * With `restore`: whether a new cluster that finds no backup waits for one, instead of starting empty. Set it after the
   * first deploy. Default: false.
   */
  readonly required?: boolean | undefined;
  /**
   * With `restore`: whether the leader also uploads the changes of each second. A kill of all instances then loses about
   * a second of writes, instead of a minute. Give all instances the same value. Default: `restore`.
   */
  readonly continuous?: boolean | undefined;
}
