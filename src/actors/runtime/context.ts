/**
 * @module
 * What an actor receives when its thread starts.
 */

import type { ChangesRequest, ChangesResult } from "../../base/changes-request.ts";
import type { LogFields, LogLevel } from "../../base/logger.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import type { TlsPortName } from "../../base/tls/mode.ts";
import type { ActorChannel } from "./channel.ts";
import type { ActorName, LinkCuts } from "./public-types.ts";
import type { SharedCounters } from "./shared-counters.ts";

export type { ActorName, LinkCuts };

/** A listener is named after its actor, except the second one of ingress. */
export type ListenerName = ActorName | "etcd";

export const actorNames: readonly ActorName[] = ["log", "store", "raft", "ingress"];

/** The pairs of actors that exchange messages, each over its own channel. */
export const actorChannels: readonly (readonly [ActorName, ActorName])[] = [
  ["ingress", "raft"],
  ["raft", "log"],
  ["raft", "store"],
  ["store", "ingress"],
];

/** `host:port` each. */
export interface AdvertisedAddresses {
  readonly httpAdvertise: string;
  readonly raftAdvertise: string;
}

/** A peer's id, and the `host:port` that it advertises for its Raft listener. */
export interface PeerAddress {
  readonly id: string;
  readonly raftAddr: string;
}

export type { LogFields };

export interface ActorContext<Config> {
  readonly name: ActorName;
  readonly config: Config;
  readonly counters: SharedCounters;
  /**
   * Opens the data channel to that actor, or from ingress to main. Each call creates a new object, so call it once per
   * peer.
   */
  channel<Received, Sent>(peer: ActorName | "main"): ActorChannel<Received, Sent>;
  readonly supervisor: Supervisor;
  /** Frees dead buffers. Channels call it for each frame, so only long work without frames must call it. */
  readonly onWork?: (() => void) | undefined;
  /** Stops the node with an error that names this actor. Nothing is sent afterwards. */
  fail(cause: unknown): void;
}

/**
 * An actor's calls to the main thread, over the control plane. If main stops during a call, it never settles, and the
 * thread ends too.
 */
export interface Supervisor {
  /** Opens main's handle on a LevelDB directory, before this thread does, so that it outlives this thread's. */
  acquire(realPath: string): Promise<void>;
  release(realPath: string): Promise<void>;
  /** Reports the port that this actor's listener is bound to. Ingress names its second listener. */
  listening(port: number, listener?: "etcd"): void;
  /** Ingress only. Passes a request for a recovery to the instance of `auto`. */
  recover?(order: RecoveryOrder): void;
  /** Tells the instance of `auto` that this node or a peer may have changed. */
  wake?(): void;
  log(level: LogLevel, message: string, fields?: LogFields): void;
}

/** The main thread's interface to a started actor. */
export interface RunningActor {
  /** Finishes the work in flight, and closes everything that the actor owns. Only ingress waits for requests. */
  stop(requestsMsMax?: number): Promise<void>;
  /**
   * Ingress only. Cuts the clients' connections while the thread exits, which a failure may do within a microtask. See
   * `terminate.ts`.
   */
  onThreadExit?(): void;
  /** Called when the thread has become idle after a load, before its garbage is collected. */
  dropCaches?(): void;
  /** Raft actor only. Records the cluster time, as `stop` does. */
  prepareExit?(): Promise<void>;
  /** Raft actor only. Fault injection: replaces the previous cuts. */
  setCuts?(cuts: LinkCuts): void;
  /** Ingress and raft only. Sets this node's advertised addresses, once both of its listeners are bound. */
  setAddresses?(advertised: AdvertisedAddresses): void;
  /**
   * Replaces the TLS credentials of a port: one that the actor listens on, or the peer port if the actor calls other
   * nodes.
   */
  setCredentials?(port: TlsPortName, credentials: Credentials): void;
  /** Raft actor only. Supplies the addresses of peers that cannot advertise them in a handshake. */
  expectPeers?(peers: readonly PeerAddress[]): void;
  /** Ingress and raft only. Replaces what the node knows about the instance of `auto` that runs it. */
  setInstance?(report: InstanceReport): void;
  /** Ingress only. The first part of `stop`: afterwards, it acknowledges nothing. */
  drain?(requestsMsMax?: number): Promise<void>;
  /** Ingress only. Encodes a change file, also after `drain`. Rejects once it has stopped. */
  readChanges?(request: ChangesRequest): Promise<ChangesResult>;
}

export interface InstanceReport {
  /** The body of `GET /cluster/instance`. */
  readonly status: object;
  /** What `auto` waits for before it resolves; null once it has. */
  readonly waitsFor: string | null;
  /** The text of the alarm about two clusters of one name; null without one. */
  readonly alarm: string | null;
  /** The text of the alarm about a backup with writes that the cluster may lack; null without one. */
  readonly backupAlarm: string | null;
  /** The highest cluster version that all listed instances support. */
  readonly clusterVersionLimit: number;
  /** Further IP addresses at which the HTTP port listens. */
  readonly extraIps?: readonly string[];
}

export type StartActor<Config> = (context: ActorContext<Config>) => Promise<RunningActor>;

/** The parameters of `POST /cluster/recover`. */
export interface RecoveryOrder {
  /** The listed addresses that need not respond. */
  readonly dead: readonly string[];
  /** The cluster to give up, if the instance holds no data. */
  readonly forget: string | undefined;
}
