/**
 * @module
 * The node processes of `balsa cluster`.
 */

import { type Address, formatAddress } from "../../base/address/address.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { shellWord } from "../../base/errors/shell-word.ts";
import { binaryPath } from "../package-files.ts";
import type { LauncherLog } from "./launcher-log.ts";
import { describeExit, NodeProcess } from "./node-process.ts";
import { withProgress } from "./progress.ts";

/** Where one node listens and keeps its data. */
export interface NodePlan {
  readonly id: string;
  readonly url: string;
  readonly httpPort: number;
  readonly raftPort: number;
  readonly etcd: Address | undefined;
  readonly directory: string;
  /** Whether its directory is non-empty: the node has run before. */
  readonly used: boolean;
}

/** All nodes must be ready within this time. */
const readyMsMax = 60_000;
/** A node guarantees to exit within 10 s of a stop request. */
export const stopMsMax = 10_000;

export class Fleet {
  /** Added to the environment of the nodes that start from now on. */
  env: Readonly<Record<string, string>> = {};
  hasPlayground = false;
  /** The latest process of each node. */
  readonly #nodes = new Map<string, NodeProcess>();
  readonly #commonArgs: readonly string[];
  readonly #log: LauncherLog;
  #isStopping = false;

  constructor(commonArgs: readonly string[], log: LauncherLog) {
    this.#commonArgs = commonArgs;
    this.#log = log;
  }

  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** Undefined until the node is first started. */
  processOf(id: string): NodeProcess | undefined {
    return this.#nodes.get(id);
  }

  /** Resolves when all of them are ready. Throws a StartError for the first that fails. */
  async start(plans: readonly NodePlan[], startArgs: (node: NodePlan) => readonly string[]): Promise<void> {
    const nodes = plans.map((node) => this.spawn(node, startArgs(node)));
    const waiting = new Set(nodes.map(({ id }) => id));
    const ready = nodes.map((node) => node.ready.then(() => waiting.delete(node.id)));
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new StartError(`not ready after ${readyMsMax / 1000} s`)), readyMsMax);
    });
    try {
      const text = (): string => `waiting until ${[...waiting].join(", ")} can serve requests`;
      await withProgress(text, () => Promise.race([Promise.all(ready), timeout]));
    } catch (cause) {
      throw new StartError(messageOf(cause), { cause });
    } finally {
      clearTimeout(timer);
    }
  }

  /** Resolves when all have exited. */
  async allEnded(): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => node.ended));
  }

  /** Forwards a signal to every node. */
  signal(signal: NodeJS.Signals): void {
    for (const node of this.#nodes.values()) node.signal(signal);
  }

  /** Stops all nodes at once: stopping them one by one would cause repeated elections. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all([...this.#nodes.values()].map((node) => node.stop(stopMsMax)));
  }

  /** Starts a process for a node that has none running. */
  spawn(node: NodePlan, startArgs: readonly string[]): NodeProcess {
    const args = [
      ...["--id", node.id, "--data", node.directory],
      ...["--http", `127.0.0.1:${node.httpPort}`, "--raft", `127.0.0.1:${node.raftPort}`],
      ...(node.etcd === undefined ? [] : ["--etcd", formatAddress(node.etcd)]),
      ...this.#commonArgs,
    ];
    const child = new NodeProcess({
      id: node.id,
      args: [...args, ...startArgs],
      env: this.env,
      onLog: (line) => this.#log.forward(node.id, line),
    });
    const addresses = `http 127.0.0.1:${node.httpPort}, raft 127.0.0.1:${node.raftPort}`;
    this.#log.write("info", `started, pid ${child.pid}, ${addresses}`, node.id);
    void child.ended.then((end) => {
      if (child.isEndRequested) return;
      const how = child.isReady ? "ended unexpectedly" : "not started";
      const others = child.isReady ? `; the others keep running. ${this.#restartAdvice(args)}` : "";
      this.#log.write("error", `${how}: it ${describeExit(end)}${others}`, node.id);
    });
    this.#nodes.set(node.id, child);
    return child;
  }

  /** A node that has been ready is a member, and needs neither `--bootstrap` nor `--join`. */
  #restartAdvice(args: readonly string[]): string {
    if (this.hasPlayground) return "To start it again, press Restart in the playground";
    const command = ["node", binaryPath(), "serve", ...args].map(shellWord).join(" ");
    return `To start it again, restart this command, or run in another terminal in this directory: ${command}`;
  }
}

export function joinArgs(seed: NodePlan | undefined): readonly string[] {
  return seed === undefined ? [] : ["--join", seed.url];
}
