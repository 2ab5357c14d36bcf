/**
 * @module
 * The options and the interface of a node.
 */

import type { ActorName, LinkCuts } from "../../actors/runtime/public-types.ts";
import { type LogLine } from "../../base/logger.ts";
import type { ClusterSecret } from "../../base/tls/cluster-secret.ts";
import type { CredentialFiles } from "../../base/tls/credentials.ts";
import type { TlsMode } from "../../base/tls/mode.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";

/**
 * How a node starts on an empty directory. On an initialized directory, `bootstrap` and `join` mean `continue`, so a
 * unit file can keep its flag. `continue` on an empty directory is a StartError.
 */
export type Begin =
  | { readonly kind: "bootstrap" }
  /** `url` is the HTTP address of any member. If that fails, each of `fallbackUrls` is tried in turn. */
  | {
      readonly kind: "join";
      readonly url: string;
      readonly learner: boolean;
      readonly fallbackUrls?: readonly string[] | undefined;
    }
  | { readonly kind: "continue" };

/** The backups that a node makes on a schedule. */
export interface BackupPlan {
  /** Where the backups are written. Created if missing. */
  readonly directory: string;
  /** Milliseconds from one backup to the next. At least 1 000. */
  readonly everyMs: number;
  /** How many of this node's backups to retain. */
  readonly keep: number;
  /** Whether they include the cluster's tokens: names, permissions and hashes, no secrets. Default false. */
  readonly tokens?: boolean;
}

/** The defaults of `balsa serve`. */
export const backupDefaults: Omit<BackupPlan, "directory"> = { everyMs: 24 * 60 * 60 * 1000, keep: 7 };

/** File names have a resolution of one second. */
export const backupEveryMsMin = 1_000;

/**
 * Loads the value of a key. Returns null or undefined if there is none. A string is stored as UTF-8.
 *
 * @example
 * const load: LoadCached = (key) => `Hello, ${key}`;
 * const node = await startNode({ caches: { greetings: load } });
 */
export type LoadCached = (
  key: string,
) => Uint8Array | string | null | undefined | Promise<Uint8Array | string | null | undefined>;

export interface CacheOptions {
  readonly load: LoadCached;
  /** The memory limit for keys and values. Default: 64 MiB. */
  readonly bytesMax?: number;
  /** How long a value is fresh. Default: until it is invalidated. */
  readonly ttlMs?: number;
  /** How long an expired value may be served while it is reloaded. Default: 0. */
  readonly staleWhileRevalidateMs?: number;
  /** How long a load may take. Default: 5 000. */
  readonly timeoutMs?: number;
}

/** Loaders by group name. */
export type ProgramCaches = Readonly<Record<string, LoadCached | CacheOptions>>;

/** Each credential is PEM content, or the path of a PEM file that is reloaded when it is replaced. */
export interface NodeTlsOptions extends CredentialFiles {
  /** `both` also accepts plaintext connections on the same port. Default: `required`. */
  readonly mode?: TlsMode;
}

/** Nodes authenticate each other by certificate, so `ca` is required. */
export interface PeerTlsOptions extends NodeTlsOptions {
  readonly ca: NonNullable<CredentialFiles["ca"]>;
}

/**
 * All options, after `completeOptions` has added the defaults. Addresses are `host:port`, and port 0 selects a free
 * port.
 */
export interface NodeOptions {
  /** 1 to 64 of `A-Z a-z 0-9 . _ -`. Default: `n1`. */
  readonly id: string;
  /** The listen address for clients. */
  readonly http: string;
  /** The listen address for other nodes. */
  readonly raft: string;
  /**
   * The listen address for etcd's clients: gRPC and the JSON gateway, with the TLS and tokens of `http`. `true` selects
   * a free port of 127.0.0.1. Default: none.
   *
   * Besides the limits in docs/guides/etcd.md, the port has these:
   *
   * - Any message may have 512 KiB more than a request that writes, and twice that size as JSON.
   * - A nested transaction has 128 compares, or operations in a branch, minus the longest list of each enclosing
   *   transaction.
   * - A lease's TTL is at most 9 · 10⁹ s.
   * - Of what a transaction that writes returns, 16 MiB may come from past revisions. The values that its puts keep
   *   with `ignore_value` may have 16 MiB.
   * - A connection is closed if it cancels over 10 000 calls at once, or 1 000 a second.
   *
   * A message must arrive within 30 s. A stream pauses at 256 KiB of unsent responses, and a watch then continues from
   * the history. A node resets:
   *
   * - the calls that have waited longest for their clients, once 256 MiB are unsent;
   * - a large read that is unread for 10 s while others wait;
   * - a stream that leaves a revision above 256 KiB unread for 30 s;
   * - an ended call that is unread for 120 s.
   */
  readonly etcd?: string | boolean;
  /**
   * The CAs of etcd's clients: the path of a PEM file, or its content. The port of `etcd` then requires a certificate
   * of one of them, which grants all its calls, and nothing on other ports. Needs `tls` or `secret`. Default: none.
   */
  readonly etcdClientCa?: string | Uint8Array | undefined;
  /**
   * The node's data directory. Created if missing. `data: undefined` is rejected beside `begin` and with
   * `NODE_ENV=production`, since an unset variable would lose the store.
   */
  readonly data: string;
  readonly begin: Begin;
  /**
   * URLs of other nodes. They are checked for an existing cluster before a bootstrap, and queried for their addresses
   * if all members have moved.
   */
  readonly peers?: readonly string[];
  /** Whether a node with a damaged or lost log resyncs from its cluster. If false, it fails to start. Default: true. */
  readonly heal: boolean;
  /** The address that clients and other nodes use for HTTP, if it differs from `http`. */
  readonly advertiseHttp?: string;
  /** The address that other nodes use for Raft, if it differs from `raft`. */
  readonly advertiseRaft?: string;
  /** The address that etcd's clients find in the member list, if it differs from `etcd`. */
  readonly advertiseEtcd?: string;
  /** Allows addresses outside loopback, without encryption or authentication. Default: false. */
  readonly insecure: boolean;
  /**
   * The cluster's secret, from `balsa secret`. Both ports then require TLS and authentication, without `tls`, `peerTls`
   * and `tokens`. In a list, the first secret signs and all are trusted.
   */
  readonly secret?: ClusterSecret | undefined;
  /** TLS for the client port. Default: none. */
  readonly tls?: NodeTlsOptions;
  /** Mutual TLS between nodes. */
  readonly peerTls?: PeerTlsOptions;
  /** Further names that the `Host` header may have. */
  readonly allowedHosts: readonly string[];
  /** The web origins that may send requests. */
  readonly corsOrigins: readonly string[];
  /** Whether the node serves the web console at `/ui`. Default: true. */
  readonly ui?: boolean | undefined;
  /**
   * Whether requests need a token. With `accepted`, a request without a token is served as with `off`, and one with an
   * invalid token is rejected. Default: `off`.
   */
  readonly tokens?: "off" | "accepted" | "required";
  /** An admin's token, sent to other nodes to join and for cache groups. Not needed with a certificate (`peerTls`). */
  readonly nodeToken?: string;
  /**
   * Each write that this node receives for keys with one of these prefixes is passed to `log`, with its caller and
   * without values. Set it on all nodes. Default: none.
   */
  readonly auditPrefixes?: readonly string[] | undefined;
  /** The base URLs from which cache groups may load, such as `http://127.0.0.1:3000/images/`. Each ends in `/`. */
  readonly cacheOrigins?: readonly string[];
  /**
   * Cache groups whose values this program loads, by name. Each is a load function, or an object with `load` and
   * limits.
   */
  readonly caches?: ProgramCaches;
  /** The largest value, up to 8 MiB. Default: 1 MiB, or 1.5 MiB with `etcd`. */
  readonly valueBytesMax: number;
  /** Raft's unit of time, from 10 to 10 000. Default: 100. */
  readonly tickMs: number;
  /** The shortest election timeout, from 3 to 1 000. Default: 10. */
  readonly electionTimeoutTicks: number;
  /**
   * Serves `level=lease` reads from the leader's lease. All nodes of a cluster need the same setting and election
   * timeout. Default: false.
   */
  readonly leaseReads: boolean;
  /** The space for old versions of keys. Default: 256 MiB, less on a small disk. */
  readonly historyBytesMax?: number;
  /**
   * A snapshot is due when the log exceeds both this size and half the last snapshot. Default: 64 MiB, more for a
   * larger state.
   */
  readonly snapshotLogBytes?: number;
  /** Requests that take this long are logged with the duration of each stage. 0 disables this. Default: 1 000. */
  readonly slowRequestMs: number;
  /**
   * Whether the node's threads load the modules of the process's `--require` and `--import`. Default: the variable
   * `BALSA_PRELOADS`, or true. The threads skip tsx if it is the only preload on the command line and in the file of
   * `--config-file`.
   */
  readonly preloads?: boolean | undefined;
  /** Scheduled backups of the cluster, written by this node. Default: none. */
  readonly backups?: BackupPlan;
  /** Receives each `{ level, actor, message, fields }`. Default: nothing is logged. */
  readonly log: (line: LogLine) => void;
  /**
   * Aborting during startup makes `startNode` clean up and reject with the signal's reason. Aborting later closes the
   * node. Without a signal, startup fails after a minute if no node responds at the join URL. An aborted start removes
   * only a temporary directory.
   */
  readonly signal?: AbortSignal;
}

/**
 * The options of an embedded node. The defaults are those of `balsa serve`, except that `id` is `n1`, both addresses
 * are free ports of 127.0.0.1, and nothing is logged.
 *
 * Without `data`, the node bootstraps its own cluster in a temporary directory, which is removed when the node stops.
 * With `data`, an empty directory requires `begin`. A temporary directory is also removed on exit, but stays if a
 * signal kills the process.
 *
 * Paths work as on the command line. A number may be given as text, and an option that is `undefined` is absent.
 */
export type StartOptions = Partial<NodeOptions>;

/**
 * A node's Raft status. It is read from shared memory, so it is available even while actors are stalled. A stopped node
 * keeps its last status.
 */
export interface NodeStanding {
  readonly role: "follower" | "preCandidate" | "candidate" | "leader";
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The last index in the newest snapshot, or 0 without a snapshot. */
  readonly snapshotIndex: number;
}

/** A node that runs in this process. */
export interface BalsaNode extends AsyncDisposable {
  readonly id: string;
  /** The URL at which this machine reaches the node, regardless of the advertised address. */
  readonly httpUrl: string;
  /** The URL at which this machine reaches the port for etcd's clients. Undefined without the option `etcd`. */
  readonly etcdUrl?: string | undefined;
  /** `host:port` at which it listens for other nodes. */
  readonly raftAddr: string;
  /** The node's directory. */
  readonly data: string;
  /** Resolves after a graceful shutdown. Rejects after a failure, naming the actor that failed. */
  readonly closed: Promise<void>;
  /** The node's current role, term and indexes. */
  readonly standing: NodeStanding;
  /** A client for this node only. Closed with the node. */
  readonly client: BalsaClient;
  /**
   * Resolves once `/readyz` returns 200. Rejects if the node stops first.
   *
   * @example
   * const node = await startNode();
   * await node.ready();
   * await node.client.put("greeting", "hello");
   */
  ready(): Promise<void>;
  /**
   * Shuts down gracefully: finishes requests in flight and transfers leadership. The directory is unlocked when this
   * resolves.
   *
   * @example
   * process.once("SIGTERM", () => server.close(() => void node.close()));
   */
  close(): Promise<void>;
  /**
   * Fault injection: stops the node like `kill -9`, without flushing or notifying peers. With an actor's name, it kills
   * that thread, and the node stops as after any failure. `closed` rejects. The directory is unlocked when this
   * resolves.
   *
   * @example
   * const leader = await cluster.leader();
   * await leader.crash();
   */
  crash(actor?: ActorName): Promise<void>;
  /**
   * Fault injection: blocks an actor's thread. Resolves just before the thread blocks, or if it has stopped.
   *
   * @example
   * await node.stall("log", 500); // Like a disk that hangs for 500 ms.
   */
  stall(actor: ActorName, milliseconds: number): Promise<void>;
  /**
   * Fault injection: cuts these links to and from peers, and restores all others. HTTP is not affected. In effect when
   * this resolves.
   *
   * @example
   * await node.setCuts({ to: ["n2"], from: [] }); // Drops messages to n2.
   * await node.setCuts({ to: [], from: [] }); // Restores the link.
   */
  setCuts(cuts: LinkCuts): Promise<void>;
}
