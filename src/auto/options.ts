/**
 * @module
 * The options and the result of `auto`. This file's declarations are published, so they use no internal types.
 */

import type { Duration } from "../base/json/duration.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import type { StartOptions } from "../cluster/options/options.ts";
import type { AutoBackups } from "./backups/options.ts";

/**
 * The options of `startNode` without `id` and `begin`, and those that describe the cluster. Some of the former work
 * differently here.
 *
 * `data`: with peers, the default is a temporary directory. With `NODE_ENV=production`, that is a StartError unless the
 * instance restores from backups.
 *
 * `log`: warnings, errors and audited writes go to stderr. After 5 s, so does what `auto` waits for.
 *
 * `tls`, `peerTls`: instances may share one node certificate, which a removal does not revoke.
 *
 * `http` is a free entry of `peers` that belongs to this machine, preferably that of the directory's last run, and
 * `raft` is the next port. While DNS or the function does not list the instance, `http` is the local address of a
 * connection that a listed peer has accepted.
 *
 * A new cluster needs a response at every entry, so an instance with an A and an AAAA record must listen at both:
 * - If it is listed in both families when it starts, it listens on `[::]`. With IPv6 turned off, that serves IPv4 only.
 * - If the second entry appears later, the HTTP port adds that address. A secret's certificate does not name it, so
 *   clients without the secret use the DNS name.
 * - With only `advertiseHttp`, it listens on `[::]` if that resolves only to IPv6, or to an IPv6 address of this
 *   machine, and otherwise on `0.0.0.0`. If the name does not resolve, the peers' addresses decide.
 */
export interface AutoOptions extends Omit<StartOptions, "id" | "begin" | "peers" | "secret" | "backups"> {
  /** Instances with different names never mix. */
  readonly name: string;
  /**
   * The `http` addresses of all instances, including this one and those that are not ready: a list of `host:port`,
   * `"dns:host:port"`, or a function that returns a list. It is read again while the instance runs. Default:
   * `BALSA_PEER`. Without either, the instance runs alone on loopback, which is rejected in production.
   *
   * Replicas that each ran alone would have separate data, so missing peers are a StartError wherever replicas are
   * likely:
   * - with `NODE_ENV=production`, with an `expect` above 1, or outside loopback
   * - on Kubernetes, ECS, Cloud Run, Fly, Render and Heroku
   * - if `BALSA_PEER` is empty beside a secret, or is misspelt in the plural
   *
   * Peers on loopback without a secret serve every local user. With `NODE_ENV=production`, they need a secret or
   * `tokens: "off"`, and so does a list from DNS or a function.
   *
   * `dns:` names go to the system's resolver. If the app has called `dns.setServers`, they go to those servers instead,
   * without search domains.
   */
  readonly peers?: readonly string[] | string | (() => Promise<readonly string[]> | readonly string[]) | undefined;
  /** The fewest voters. A value other than that of the founding is a StartError. Default: 3, or 1 without peers. */
  readonly expect?: 1 | 3 | 5 | undefined;
  /**
   * How long a voter may be silent before it is dropped, as `"30s"` (the default) or in milliseconds. It is fixed at
   * the founding.
   */
  readonly dropAfter?: Duration | number | undefined;
  /** `false` forbids creating a cluster. Default: true. */
  readonly found?: boolean | undefined;
  /** How many instances beside five voters hold a copy of the data, from 0 to 5. Default: 5. */
  readonly standbys?: number | undefined;
  /**
   * Whether a voter hands its vote over when the process ends without a finished `close()`: on `process.exit()`, an
   * uncaught exception, SIGTERM or SIGINT. Default: true.
   */
  readonly handOver?: boolean | undefined;
  /**
   * The time between the platform's stop signal and its kill, as `"10s"` or in milliseconds. With `backups.restore`,
   * waits then end early enough for the final backup, which is retried until the kill. After SIGTERM, it is saved even if
   * the app does not close in time. A voter also waits beyond its 20 s while a successor runs or is listed. Unless the
   * instance runs alone, `close()` and a stop signal without a listener obey each worker's `drain`, until half of this
   * time has passed since the first signal. No default.
   */
  readonly grace?: Duration | number | undefined;
  /**
   * For development servers that reload modules. Repeated calls return the same instance, and a task that a reloaded
   * module registers again replaces the earlier one. With peers, tasks are replaced only if `NODE_ENV` is
   * `development`. Default: false.
   *
   * The earlier task stops as by `stop()`:
   *
   * - A schedule or singleton replaces the earlier task of that name, and starts when that task's run has ended.
   * - A worker, subscription or `register` replaces those of that name from the module's earlier evaluations. A running
   *   item finishes, or returns to the queue without counting an attempt if `run` throws its signal's reason.
   * - `follow`, `discover`, `onChange`, `watch`, `watchRanges`, `StoreCache` and a rate limit store replace the watch
   *   or listener from the module's earlier evaluations. An earlier map shows the new map's content, and an earlier
   *   `watch` never yields again.
   *
   * Balsa recognizes a reload by the call stack: a file in it has changed, or the same top-level statement runs again.
   * That has limits:
   *
   * - A removed or renamed task runs until a restart, as does a worker or subscription that moves to another module.
   *   Changed options of `auto` need a restart too.
   * - Of two schedules or singletons with one name, only the later task keeps running, whichever module registers it.
   * - A loop that registers one name repeatedly, and awaits other work in between, can look like a reload. So can a
   *   function that starts a second worker for a queue later.
   * - A subscription or watch that a request or timer starts is replaced only after an edit of the calling code.
   */
  readonly reload?: boolean | undefined;
  /** What `balsa secret` prints. Of a list, the first signs and all are trusted. */
  readonly secret?: string | readonly string[] | undefined;
  readonly backups?: AutoBackups | undefined;
  /**
   * For tests: the instance runs alone and empty, on free ports, in a directory that is removed when it ends. It reads
   * no variables, and ignores `peers`, `data`, `backups`, `expect`, `found`, `reload` and its `http` and `raft`
   * addresses. With `NODE_ENV=production`, it is a StartError. Default: false. An `etcd` port stays as given.
   *
   * Without it, an instance that runs alone with `NODE_ENV=test` or under `node --test` keeps its data in
   * `.balsa/.test/<name>`, unless `data` is given. Backups of that directory are saved under the name `<name>.test`.
   */
  readonly temporary?: boolean | undefined;
}

/** One of the identical processes that form a cluster. */
export interface AutoInstance extends AsyncDisposable {
  /** A client of the cluster, which follows the members' addresses. Closed with the instance. */
  readonly client: BalsaClient;
  /** Whether this process runs a voting node now. A standby is a `client`. */
  readonly role: "voter" | "client";
  /**
   * Leaves the cluster and stops. A voter that cannot be spared, or is not removed in time, stays a member. It
   * waits 20 s, unless `grace` is set. Tasks get 10 s to stop. With `grace` and peers, a worker's `drain` is obeyed first.
   *
   * @example
   * process.once("SIGTERM", () => server.close(() => void balsa.close()));
   */
  close(): Promise<void>;
}
