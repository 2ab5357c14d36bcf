/**
 * @module
 * The folders that each experiment tests, and its duration. A release chooses its experiments by these.
 */

export interface Scope {
  /** The experiment's name. */
  readonly name: string;
  /** Its duration on two slow cores. Correct it by the line `== took` of a run. */
  readonly seconds: number;
  /** The folders in which a fault is most likely to fail it, from the project's root. */
  readonly folders: readonly string[];
}

function scope(name: string, seconds: number, ...folders: readonly string[]): Scope {
  return { name, seconds, folders };
}

/** The experiments on consensus, which every release runs in this order, with their durations. */
export const essentials: Readonly<Record<string, number>> = {
  linearizable: 90,
  failover: 100,
  heal: 135,
  membership: 60,
  partitions: 150,
  stalls: 110,
  "exactly-once": 75,
};

/** All others but `soak` and `upgrade`, which every release runs too. */
export const scopes: readonly Scope[] = [
  scope("quickstart", 20, "src/cli", "src/cluster/launch"),
  scope("isolation", 50, "src/actors/runtime", "src/actors/ingress", "src/actors/transport", "workers"),
  scope("restart", 40, "src/storage", "src/actors/log", "src/actors/store"),
  scope("overload", 110, "src/server/http", "src/server/listener", "src/server/parse", "src/actors/ingress"),
  scope("watch", 75, "src/server/service", "src/server/http", "src/actors/store"),
  scope("watchers", 60, "src/server/service", "src/actors/store"),
  scope("network", 600, "src/actors/transport", "src/client/transport", "src/client/call", "src/base/dns"),
  scope("leases", 80, "src/kv", "src/actors/store"),
  scope("ranges", 150, "src/kv/ranges", "src/storage/state"),
  scope("clients", 30, "src/server/http", "src/base/http"),
  scope("steady", 450, "src/kv", "src/actors/store", "src/storage/state", "src/raft/replication"),
  scope("etcd", 80, "src/etcd"),
  scope("backup", 70, "src/storage/backup", "src/cluster/backup", "src/cluster/offline"),
  scope("cache", 50, "src/server/cache", "src/server/peers", "src/base/cache"),
  scope("auth", 50, "src/server/service/auth", "src/server/listener", "src/base/tls"),
  scope("auto", 1070, "src/auto", "src/cluster/join", "src/raft/members"),
  scope("catch-up", 340, "src/auto/hand-over", "src/storage/snapshot", "src/raft/replication"),
  scope("kills", 550, "src/auto/backups"),
  scope("lines", 120, "src/client/recipes/queue", "src/kv/queue"),
  scope("groups", 260, "src/client/recipes/queue", "src/kv/queue"),
  scope("workflows", 150, "src/workflow", "src/client/recipes/queue"),
  scope("large-backups", 700, "src/auto/backups", "src/storage/backup"),
  scope("apps", 330, "src/client", "src/kv/queue", "src/server/recipes"),
  scope("limits", 240, "src/client/recipes", "src/adapters", "src/storage/disk"),
  scope("deploy", 300, "scripts/deploy"),
  scope("small", 876, "src/cluster/host", "src/actors/runtime", "src/storage/state"),
  scope("windows", 200, "src/storage/disk", "src/storage/directory", "src/auto/restart", "src/cli"),
];

/**
 * Sums the output of `git diff --numstat -z --no-renames` over the folders. Markdown does not count, and a binary file
 * counts as one line.
 */
export function changedLines(numstat: string, folders: readonly string[]): number {
  let lines = 0;
  for (const entry of numstat.split("\0")) {
    const [added, deleted, path = ""] = entry.split("\t");
    if (!path.endsWith(".md") && folders.some((folder) => path.startsWith(`${folder}/`)))
      lines += added === "-" ? 1 : Number(added) + Number(deleted);
  }
  return lines;
}
