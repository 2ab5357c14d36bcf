/**
 * @module
 * What a node is started with, and what its owner can ask of it.
 */

import type { ActorName, LinkCuts, LogFields } from "../../actors/runtime/context.ts";
import type { CredentialFiles } from "../../base/tls/credentials.ts";
import type { TlsMode } from "../../base/tls/mode.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";

/** Something for the operator's eyes. */
export interface LogLine {
  readonly level: "debug" | "info" | "warn" | "error";
  /** `main` or the actor that says it. */
  readonly actor: string;
  readonly message: string;
  readonly fields: LogFields;
}

/**
 * How a node begins on a directory that has not begun before. On one that has, `bootstrap` and `join` mean
 * `continue`, so that a unit file may keep its flag; `continue` on an empty one is a StartError.
 */
export type Begin =
  | { readonly kind: "bootstrap" }
  /** `url` is the HTTP address of any member. */
  | { readonly kind: "join"; readonly url: string; readonly learner: boolean }
  | { readonly kind: "continue" };

/** The backups that a node makes on a schedule. */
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

/** The value of a key; null or undefined when there is none. Text is UTF-8. */
export type LoadCached = (
  key: string,
) => Uint8Array | string | null | undefined | Promise<Uint8Array | string | null | undefined>;

export interface CacheOptions {
  readonly load: LoadCached;
  /** Of keys and values in memory; default 64 MiB. */
  readonly bytesMax?: number;
  /** How long a value is fresh; default: until it is forgotten. */
  readonly ttlMs?: number;
  /** How long after that it may be served while it is loaded anew; default 0. */
  readonly staleWhileRevalidateMs?: number;
  /** How long a load may take; default 5 000. */
  readonly timeoutMs?: number;
}

/** By the names of the groups. */
export type ProgramCaches = Readonly<Record<string, LoadCached | CacheOptions>>;

/** Paths of PEM files, which are taken up anew when they are replaced, or what such files hold. */
export interface TlsOptions extends CredentialFiles {
  /** `both` takes plain connections as well, on the same port. Default: `required`. */
  readonly mode?: TlsMode;
}

/** Nodes are known by their certificates, so each needs the authorities of the others'. */
export interface PeerTlsOptions extends TlsOptions {
  readonly ca: NonNullable<CredentialFiles["ca"]>;
}

/** Complete; `completeOptions` fills in what a program leaves out. Addresses are `host:port`; port 0 takes any. */
export interface NodeOptions {
  readonly id: string;
  readonly http: string;
  readonly raft: string;
  /** The node's own directory; made when it is not there. */
  readonly data: string;
  readonly begin: Begin;
  /** URLs of nodes: asked whether they know a cluster before a new one is begun, and where they are when all have moved. */
  readonly peers?: readonly string[];
  /** Whether a node whose log is damaged or lost lets its cluster take it in anew; otherwise it does not start. */
  readonly heal: boolean;
  /** What others are told, where it differs from what is listened on. */
  readonly advertiseHttp?: string;
  readonly advertiseRaft?: string;
  /** Allows addresses outside loopback, without encryption or authentication. */
  readonly insecure: boolean;
  /** TLS on the port for clients; without it there is none. */
  readonly tls?: TlsOptions;
  /** TLS between nodes, in both directions. */
  readonly peerTls?: PeerTlsOptions;
  readonly allowedHosts: readonly string[];
  readonly corsOrigins: readonly string[];
  /**
   * Whether requests have tokens. `accepted`: one without is served as if there were none, and a wrong one is refused.
   * Left out, `off`.
   */
  readonly tokens?: "off" | "accepted" | "required";
  /** An admin's token, sent to other nodes to join and for cache groups. Not needed with a certificate (`peerTls`). */
  readonly nodeToken?: string;
  /** What cache groups may load from: URLs of folders, as `http://127.0.0.1:3000/images/`. */
  readonly cacheOrigins?: readonly string[];
  /** Cache groups whose values this program gives, by name: a function of the key, or one with its bounds. */
  readonly caches?: ProgramCaches;
  readonly valueBytesMax: number;
  readonly tickMs: number;
  readonly electionTimeoutTicks: number;
  /** `level=lease` is answered by the leader's lease; every node of a cluster must have it, and the same election timeout. */
  readonly leaseReads: boolean;
  readonly historyBytesMax: number;
  /** A snapshot is due when the log exceeds this, and half the last snapshot. Left out: 64 MiB, more for a larger state. */
  readonly snapshotLogBytes?: number;
  /** Requests that take so long are logged with the time of each stage; 0 logs none. */
  readonly slowRequestMs: number;
  /** Backups of the cluster that this node makes by itself; none when it is left out. */
  readonly backups?: BackupPlan;
  readonly log: (line: LogLine) => void;
  /**
   * Aborted while the node starts, it ends the start, which rejects with the signal's reason and leaves nothing behind;
   * later, it closes the node. Without it, a start fails after a minute when no node answers where it is to join.
   */
  readonly signal?: AbortSignal;
}

/**
 * Options of a node inside a program. The defaults are those of `balsa serve`, except that `id` is `n1`, both addresses
 * are any free port of 127.0.0.1, and nothing is logged.
 *
 * Without `data`, the node starts a cluster of its own in a temporary directory, which is removed when the node ends.
 * With `data`, `begin` has to say how an empty directory begins.
 */
export type StartOptions = Partial<NodeOptions>;

/** Where a node stands, as it shows itself: known at once, also while its actors stand still; of an ended node, the last. */
export interface NodeStanding {
  readonly role: "follower" | "preCandidate" | "candidate" | "leader";
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The last index that the newest snapshot holds; 0 without one. */
  readonly snapshotIndex: number;
}

export interface BalsaNode extends AsyncDisposable {
  readonly id: string;
  /** Where this machine reaches it, whatever others are told. */
  readonly httpUrl: string;
  /** `host:port` at which it listens for other nodes. */
  readonly raftAddr: string;
  /** The node's directory. */
  readonly data: string;
  /** Resolves when the node has closed in order, rejects naming the actor when it ended unexpectedly. */
  readonly closed: Promise<void>;
  readonly standing: NodeStanding;
  /** Talks to this node alone; closed with it. */
  readonly client: BalsaClient;
  /** Resolves once `/readyz` is 200; rejects when the node ends before. */
  ready(): Promise<void>;
  /** Hands leadership over, finishes what runs, closes. The directory is free when it resolves. */
  close(): Promise<void>;
  /**
   * Fault switch: ends the node as `kill -9` would, nothing flushed and nobody told; with an actor's name, ends that
   * thread, and the node with it as after any failure. `closed` rejects. The directory is free when it resolves.
   */
  crash(actor?: ActorName): Promise<void>;
  /** Fault switch: blocks the actor's thread solid. Resolves when it is about to be blocked, or has ended. */
  stall(actor: ActorName, milliseconds: number): Promise<void>;
  /**
   * Fault switch: what of this node's links to its peers is cut, in place of what was cut before. HTTP is not touched.
   * In force when it resolves.
   */
  setCuts(cuts: LinkCuts): Promise<void>;
}
