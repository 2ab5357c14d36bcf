/**
 * @module
 * What main gives each actor when it starts: plain data, complete, defaults already filled in.
 */

import type { PortTls } from "../../base/tls/mode.ts";
import type { RaftOptions } from "../../raft/options.ts";
import type { NodeId } from "../../raft/types.ts";

/** Whether requests have tokens. `accepted`: one without is served as if there were none. */
export type TokenMode = "off" | "accepted" | "required";

/** Who this node is; read from its data directory by main. */
export interface Identity {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /** Random, one per data directory. */
  readonly incarnation: string;
}

export interface Addresses {
  /** `host:port` to listen on; port 0 takes any. */
  readonly httpListen: string;
  readonly raftListen: string;
  /** What others are told. */
  readonly httpAdvertise: string;
  readonly raftAdvertise: string;
}

export interface LogConfig {
  readonly identity: Identity;
  /** Real paths: of all that the node has on disk, of its log there, and of the watermark. */
  readonly dataDirectory: string;
  readonly directory: string;
  readonly watermarkFile: string;
}

export interface StoreConfig {
  readonly identity: Identity;
  /** Real paths: `state/` with its generations, and `snapshots/`. */
  readonly stateDirectory: string;
  readonly snapshotDirectory: string;
  /** Real path: `log/`, which is another actor's. Only the room on its disk is of interest here. */
  readonly logDirectory: string;
  /** A URL: what the threads of the pool start from. */
  readonly jobEntry: string;
  /** Random, one per process: tells the commands that this process proposed (below 2^48). */
  readonly origin: number;
  readonly historyBytesMax: number;
}

export interface RaftConfig {
  readonly identity: Identity;
  readonly addresses: Addresses;
  /** Between nodes. */
  readonly peerTls: PortTls;
  readonly options: RaftOptions;
  /** Whether this node starts a cluster of its own when its log is empty. */
  readonly bootstrap: boolean;
  /** A snapshot is due when the log exceeds this, or half the last snapshot. */
  readonly snapshotLogBytes: number;
  /** Whether the log has to exceed its allowance, too (src/storage/disk/log-allowance.ts). */
  readonly usesLogAllowance: boolean;
  readonly peerQueueBytesMax: number;
  readonly frameBytesMax: number;
  /** Accepted from peers, and from those that have not said yet who they are. */
  readonly peerConnectionsMax: number;
  readonly peerStrangersMax: number;
}

/** A cache group whose values a function of the program gives. */
export interface ProgramCache {
  readonly name: string;
  readonly bytesMax: number;
  /** Left out: values are fresh until they are forgotten. */
  readonly ttlMs?: number;
  /** How long after that a value may be served while it is loaded anew. */
  readonly staleMs: number;
  readonly timeoutMs: number;
}

export interface IngressConfig {
  readonly identity: Identity;
  readonly addresses: Addresses;
  /** Of the port for clients. */
  readonly httpTls: PortTls;
  /** Between nodes, whose requests come to the port for clients as well. */
  readonly peerTls: PortTls;
  readonly origin: number;
  readonly version: string;
  readonly startedAtMs: number;
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
  readonly bodyBytesMax: number;
  readonly headerBytesMax: number;
  readonly connectionsMax: number;
  readonly refusedConnectionsMax: number;
  readonly watchesMax: number;
  readonly pendingRequestsMax: number;
  readonly proposalsInFlightMax: number;
  readonly allowedHosts: readonly string[];
  readonly corsOrigins: readonly string[];
  /** Whether requests may or must have a token. */
  readonly tokens: TokenMode;
  /** What cache groups may load from: URLs of folders, in the form in which they are compared. */
  readonly cacheOrigins: readonly string[];
  readonly programCaches: readonly ProgramCache[];
  /** SHA-256 of what the owner of this process sends as its token. */
  readonly localTokenHash: Uint8Array;
  /** Whether that is a program, which can make the cluster's first token while the node requires one. */
  readonly hasProgram: boolean;
  /** The token with which this node's caches authenticate to other members. */
  readonly nodeToken?: string;
  /** The file that `nodeToken` is from. It is read again when a member rejects the token. */
  readonly nodeTokenFile?: string | undefined;
  /** To owners of cached keys and to origins. */
  readonly cacheConnectionsMax: number;
  /** A node whose state is older than this has lost touch with its leader, and may have missed a revocation. */
  readonly stateAgeMsMax: number;
  readonly defaultTimeoutMs: number;
  /** Requests that take so long are logged; 0 logs none. */
  readonly slowRequestMs: number;
  readonly leaseReads: boolean;
  /** As in the ingress actor's limits. */
  readonly peersAwaited: number;
}
