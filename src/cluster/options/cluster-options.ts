/**
 * @module
 * The options and the interface of an in-process cluster.
 */

import { type LogLine } from "../../base/logger.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import type { BalsaNode, NodeOptions } from "./options.ts";

/** The options that `startCluster` chooses for each node. It rejects them. */
export const perNodeOptions = [
  "id",
  "http",
  "raft",
  "begin",
  "advertiseHttp",
  "advertiseRaft",
  "advertiseEtcd",
  "nodeToken",
] as const;

type OfEachNode = (typeof perNodeOptions)[number] | "data" | "peerTls" | "log";

/**
 * Also accepts any node option that all nodes share, such as `tickMs`. It rejects `data` and `peerTls`, and chooses
 * `id`, `begin`, `nodeToken` and the addresses itself.
 */
export interface ClusterOptions extends Partial<Omit<NodeOptions, OfEachNode>> {
  /** The number of nodes, 1 to 9. They are named `n1`, `n2`, … Default: 3. */
  readonly nodes?: number;
  /**
   * Opens a port for etcd's clients on each node (`etcdUrl`). `true` selects free ports. An address is that of `n1`, and
   * the other nodes take the following ports. Default: none.
   */
  readonly etcd?: string | boolean;
  /** Receives the log lines of all nodes. Default: nothing is logged. */
  readonly log?: (nodeId: string, line: LogLine) => void;
  /**
   * Aborting during startup makes `startCluster` clean up and reject with the signal's reason. Aborting later closes
   * the cluster.
   */
  readonly signal?: AbortSignal;
}

/**
 * Nodes on free ports of 127.0.0.1, in a temporary directory that is removed when the cluster closes.
 *
 * They share this process's libuv thread pool. `UV_THREADPOOL_SIZE=16` in the environment gives it the size that
 * `balsa serve` uses.
 */
export interface Cluster extends AsyncDisposable {
  /** The latest instance of each node, in the order of addition. Includes crashed nodes. */
  readonly nodes: readonly BalsaNode[];
  /** A client for all current nodes, with failover. Closed with the cluster. */
  readonly client: BalsaClient;
  /**
   * Returns the node with this id. Throws a RangeError if there is none.
   *
   * @example
   * await cluster.node("n2").crash();
   */
  node(id: string): BalsaNode;
  /**
   * Resolves with the leader once a majority of the nodes is in its term, and not cut off from it. Rejects with
   * `NO_LEADER` after 30 s.
   *
   * @example
   * const leader = await cluster.leader();
   * console.log(leader.id, leader.standing.term);
   */
  leader(): Promise<BalsaNode>;
  /**
   * Starts another node. Resolves once it is a voter and ready.
   *
   * @example
   * const node = await cluster.add();
   */
  add(): Promise<BalsaNode>;
  /**
   * Removes a member, stops its node and deletes its directory. Rejects with a BalsaError if the cluster rejects the
   * change.
   *
   * @example
   * await cluster.remove("n3");
   */
  remove(id: string): Promise<void>;
  /**
   * Transfers leadership. Resolves once that node is the leader, or rejects with a BalsaError.
   *
   * @example
   * await cluster.transfer("n2");
   */
  transfer(id: string): Promise<void>;
  /**
   * Restarts a node with the same directory and addresses, closing it first if it is running. Resolves with the new
   * instance once it listens. Its `ready()` resolves once it serves requests.
   *
   * @example
   * const node = await cluster.restart("n2");
   * await node.ready();
   */
  restart(id: string): Promise<BalsaNode>;
  /**
   * Lets nodes communicate only within their group, until `heal` or the next partition. Unlisted nodes form one more
   * group. In effect on all nodes when this resolves, and applies to nodes that start later.
   *
   * @example
   * await cluster.partition(["n1"], ["n2", "n3"]);
   */
  partition(...groups: readonly (readonly string[])[]): Promise<void>;
  /**
   * Cuts one direction of one link, in addition to existing cuts.
   *
   * @example
   * await cluster.cut({ from: "n1", to: "n2" });
   */
  cut(link: { readonly from: string; readonly to: string }): Promise<void>;
  /**
   * Restores all links. In effect when this resolves.
   *
   * @example
   * await cluster.partition(["n1"]);
   * await cluster.heal();
   */
  heal(): Promise<void>;
  /**
   * Stops all nodes and deletes their data.
   *
   * @example
   * const cluster = await startCluster();
   * await cluster.close();
   */
  close(): Promise<void>;
}
