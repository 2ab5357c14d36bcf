/**
 * @module
 * An in-process cluster, with network fault injection between its nodes.
 *
 * `startCluster` gives each node its own threads. A cut link drops messages at both ends and keeps connections, as a
 * network that drops packets does.
 *
 * `crash()` terminates the threads, and loses what `kill -9` would lose. The process survives, because main holds its
 * own handle on the state's LevelDB.
 */

import { setMaxListeners } from "node:events";
import { join } from "node:path";
import { realClock } from "../base/async/clock.ts";
import { sleep } from "../base/async/timer.ts";
import { BalsaError, StartError } from "../base/errors/balsa-error.ts";
import { isErrorCode } from "../base/errors/codes.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import { checkArguments, warnOfCallback } from "../client/check/arguments.ts";
import { makeLocalClient, newLocalToken } from "./host/local-access.ts";
import type { FindPort } from "./host/local-transport.ts";
import { removeDirectory, temporaryDirectory } from "./host/temporary-directory.ts";
import { NodeLinks } from "./node-links.ts";
import { etcdListenOf, followingAddress } from "./options/addresses.ts";
import { checkGroups, checkLink, checkNodeId } from "./options/check-arguments.ts";
import { checkClusterOptions } from "./options/check-options.ts";
import type { Cluster, ClusterOptions } from "./options/cluster-options.ts";
import { describeValue } from "./options/expectation.ts";
import { programSyntax } from "./options/option-names.ts";
import type { BalsaNode, StartOptions } from "./options/options.ts";
import type { RunningNode } from "./running-node.ts";
import { startNodeIn } from "./start-node-in.ts";

const leaderWaitMsMax = 30_000;
const leaderPollMs = 5;
const memberChangeMsMax = 60_000;

/**
 * Starts a cluster in this process. Resolves once all nodes are voters and ready. Cleans up if it rejects.
 *
 * @example
 * const cluster = await startCluster({ nodes: 3 });
 * await cluster.client.put("greeting", "hello");
 * await cluster.close();
 */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  checkArguments(arguments, 1, "await startCluster(options)");
  const { nodes: count = 3, log, signal, ...shared } = checkClusterOptions(options);
  if (!(Number.isInteger(count) && count >= 1 && count <= 9)) {
    throw new RangeError(`a cluster has 1 to 9 nodes, not ${describeValue(count)}`);
  }
  signal?.throwIfAborted();
  const cluster = new RunningCluster(shared, log, await temporaryDirectory(), count);
  const close = (): void => void cluster.close();
  signal?.addEventListener("abort", close, { once: true });
  cluster.closed.addEventListener("abort", () => signal?.removeEventListener("abort", close), { once: true });
  try {
    signal?.throwIfAborted(); // No listener was attached while the directory was created.
    await cluster.add();
    await Promise.all(Array.from({ length: count - 1 }, () => cluster.add()));
    signal?.throwIfAborted();
  } catch (cause) {
    await cluster.close();
    signal?.throwIfAborted();
    throw cause;
  }
  return cluster;
}

class RunningCluster implements Cluster {
  readonly #shared: StartOptions;
  readonly #log: ClusterOptions["log"];
  readonly #directory: string;
  /** The initial number of nodes. They share the process's file descriptor limit. */
  readonly #size: number;
  /** The latest instance of each node. */
  readonly #nodes = new Map<string, RunningNode>();
  readonly #links = new NodeLinks();
  /** Stopped instances, whose status is frozen. */
  readonly #stopped = new WeakSet<RunningNode>();
  readonly #starting = new Set<Promise<RunningNode>>();
  /**
   * The local token of all nodes. They join each other with it, and it grants the program's clients every permission.
   */
  readonly #token = newLocalToken();
  readonly #closed = new AbortController();
  #closing: Promise<void> | null = null;
  #added = 0;
  #clients: BalsaClient[] = [];
  /** The endpoints of the newest client, joined by commas. */
  #clientEndpoints = "";

  constructor(shared: StartOptions, log: ClusterOptions["log"], directory: string, size: number) {
    this.#shared = shared;
    this.#log = log;
    this.#directory = directory;
    this.#size = size;
    setMaxListeners(0, this.#closed.signal); // Each starting node adds a listener.
  }

  /** Aborted when the cluster starts closing. */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  get nodes(): readonly RunningNode[] {
    // Nodes that are added together may start in any order.
    return [...this.#nodes.values()].sort((one, other) => Number(one.id.slice(1)) - Number(other.id.slice(1)));
  }

  get client(): BalsaClient {
    const endpoints = this.nodes.map((node) => node.httpUrl);
    const newest = this.#clients.at(-1);
    if (newest !== undefined && this.#clientEndpoints === endpoints.join()) return newest;
    const findPort: FindPort = ({ origin }) => this.nodes.find(({ httpUrl }) => httpUrl === origin)?.messagePort;
    const client = makeLocalClient({ endpoints, token: this.#token }, findPort);
    this.#clientEndpoints = endpoints.join();
    this.#clients.push(client);
    return client;
  }

  node(id: string): BalsaNode {
    checkArguments(arguments, 1, "node(id)");
    checkNodeId(id);
    const node = this.#nodes.get(id);
    if (node === undefined)
      throw new RangeError(`the cluster has no node ${id}: it has ${[...this.#nodes.keys()].join(", ")}`);
    return node;
  }

  async leader(): Promise<RunningNode> {
    checkArguments(arguments, 0, "leader()");
    const deadlineMs = realClock.monotonic() + leaderWaitMsMax;
    while (realClock.monotonic() < deadlineMs) {
      this.#closed.signal.throwIfAborted();
      const leader = this.#running.find((node) => this.#leadsMajority(node));
      if (leader !== undefined) return leader;
      await sleep(leaderPollMs);
    }
    throw new BalsaError("NO_LEADER", `no node leads a majority within ${leaderWaitMsMax / 1_000} s`);
  }

  /** Counts only the nodes that are linked to `node`. A leader needs an election timeout to notice that it is cut off. */
  #leadsMajority({ id, standing: { role, term } }: RunningNode): boolean {
    if (role !== "leader") return false;
    const { to, from } = this.#links.cutsOf(id, [...this.#nodes.keys()]);
    const linked = this.#running.filter((node) => !to.includes(node.id) && !from.includes(node.id));
    const terms = linked.map((node) => node.standing.term);
    return Math.max(...terms) === term && terms.filter((each) => each === term).length * 2 > this.#nodes.size;
  }

  async add(): Promise<BalsaNode> {
    checkArguments(arguments, 0, "add()");
    const id = `n${++this.#added}`;
    const member =
      this.#running.find((node) => this.#leadsMajority(node)) ??
      this.#running.find((node) => node.standing.role !== "leader") ??
      this.#running[0] ??
      this.nodes[0];
    const begin: StartOptions["begin"] =
      member === undefined ? { kind: "bootstrap" } : { kind: "join", url: member.httpUrl, learner: false };
    const firstEtcd = etcdListenOf(this.#shared);
    const etcd = firstEtcd !== undefined && followingAddress(firstEtcd, this.#added - 1);
    const node = await this.#start(id, { begin, etcd });
    await node.ready();
    return node;
  }

  async remove(id: string): Promise<void> {
    checkArguments(arguments, 1, "remove(id)");
    const node = this.node(id);
    await this.#requestChange("/remove", { id });
    this.#nodes.delete(id);
    await node.close();
    await removeDirectory(node.data);
  }

  async transfer(id: string): Promise<void> {
    checkArguments(arguments, 1, "transfer(id)");
    await this.#requestChange("/cluster/transfer", { to: this.node(id).id });
  }

  async restart(id: string): Promise<BalsaNode> {
    checkArguments(arguments, 1, "restart(id)");
    const before = this.node(id);
    await before.close();
    const { httpUrl, raftAddr, etcdUrl } = before;
    const etcd = etcdUrl?.replace(/^https?:\/\//, "") ?? false;
    return await this.#start(id, { begin: { kind: "continue" }, http: new URL(httpUrl).host, raft: raftAddr, etcd });
  }

  async partition(...groups: readonly (readonly string[])[]): Promise<void> {
    checkGroups(groups);
    for (const id of groups.flat()) this.node(id);
    this.#links.partition(groups);
    await this.#applyLinks();
  }

  async cut(link: { readonly from: string; readonly to: string }): Promise<void> {
    checkLink(link);
    checkArguments(arguments, 1, "cut({ from, to })");
    this.#links.cut(this.node(link.from).id, this.node(link.to).id);
    await this.#applyLinks();
  }

  async heal(): Promise<void> {
    checkArguments(arguments, 0, "heal()");
    this.#links.heal();
    await this.#applyLinks();
  }

  close(): Promise<void> {
    warnOfCallback(arguments, "await cluster.close()");
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#closed.abort(new StartError("the cluster was closed"));
    for (const client of this.#clients) client.close();
    await Promise.allSettled(this.#starting);
    // Crashes the nodes: a chain of leadership transfers would be slow, and their data is deleted anyway.
    await Promise.all(this.nodes.map((node) => node.crash()));
    await removeDirectory(this.#directory);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #start(id: string, overrides: StartOptions): Promise<RunningNode> {
    const log = this.#log;
    const cuts = this.#links.cutsOf(id, [...this.#nodes.keys()]);
    const starting = startNodeIn(
      { cuts, nodesInProcess: this.#size, syntax: programSyntax, hasProgram: true, localToken: this.#token },
      {
        ...this.#shared,
        ...(log === undefined ? {} : { log: (line) => log(id, line) }),
        ...overrides,
        id,
        data: join(this.#directory, id),
        nodeToken: this.#token,
        signal: this.#closed.signal,
      },
    ).then((node) => {
      this.#nodes.set(id, node);
      return node;
    });
    this.#starting.add(starting);
    const node = await starting.finally(() => this.#starting.delete(starting));
    const end = (): void => void this.#stopped.add(node);
    node.closed.then(end, end);
    // Applies cuts that involve the new id, or that were made during its startup.
    await this.#applyLinks();
    return node;
  }

  get #running(): readonly RunningNode[] {
    return this.nodes.filter((node) => !this.#stopped.has(node));
  }

  /** Applies the cuts to every running node. */
  async #applyLinks(): Promise<void> {
    const ids = [...this.#nodes.keys()];
    const apply = (node: RunningNode): Promise<void> =>
      Promise.race([node.setCuts(this.#links.cutsOf(node.id, ids)), node.closed]).catch(() => undefined);
    await Promise.all(this.nodes.map(apply));
  }

  /** Sends a request to the leader, and throws its error response. */
  async #requestChange(path: string, body: object): Promise<void> {
    const leader = await this.leader();
    const response = await leader.request("POST", path, body, { timeoutMs: memberChangeMsMax });
    if (response.status < 300) return;
    const { code, detail } = response.body;
    const message = typeof detail === "string" ? detail : `${leader.id} responded with ${response.status}`;
    if (isErrorCode(code)) throw new BalsaError(code, message);
    throw new StartError(message);
  }
}
