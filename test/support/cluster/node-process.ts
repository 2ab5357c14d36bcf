/**
 * @module
 * Real nodes as processes, started as a user would: on loopback, in temporary directories, and stopped by pid.
 */

import { type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Child } from "../../../scripts/stage/child.ts";
import { freePorts } from "../../../scripts/stage/ports.ts";
import { until } from "../until.ts";

const main = new URL("../../../src/cli/main.js", import.meta.url).pathname;

export interface NodeAddresses {
  readonly id: string;
  readonly http: string;
  readonly raft: string;
  readonly data: string;
}

/** One `balsa serve`. */
export class NodeProcess {
  readonly addresses: NodeAddresses;
  /** What it has written so far, for the message of a failing test. */
  output = "";
  #child: ChildProcess | null = null;

  constructor(addresses: NodeAddresses) {
    this.addresses = addresses;
  }

  get url(): string {
    return `http://${this.addresses.http}`;
  }

  /** Resolves with the `ready` line. Rejects with the output if the process exits first. */
  async start(...how: readonly string[]): Promise<string> {
    const { id, http, raft, data } = this.addresses;
    const options = ["serve", "--id", id, "--http", http, "--raft", raft, "--data", data];
    const child = new Child(process.execPath, [main, ...options, ...how]).process;
    child.stdin.end();
    this.#child = child;
    return await new Promise((resolve, reject) => {
      child.once("exit", (code, signal) => reject(new Error(`${id} ended (${code ?? signal}):\n${this.output}`)));
      const receive = (chunk: Buffer): void => {
        this.output += chunk.toString();
        const ready = /^ready .*$/m.exec(this.output);
        if (ready !== null) resolve(ready[0]);
      };
      child.stdout.on("data", receive);
      child.stderr.on("data", receive);
    });
  }

  /** Signals the process and waits for its exit. Returns the exit code, or null if the signal killed it. */
  async end(signal: "SIGKILL" | "SIGTERM"): Promise<number | null> {
    const child = this.#child;
    this.#child = null;
    if (child === null) return null;
    if (child.exitCode !== null || child.signalCode !== null) return child.exitCode;
    const exited = once(child, "exit");
    child.kill(signal);
    await exited;
    this.output = "";
    return child.exitCode;
  }
}

/** Several nodes in one temporary directory. */
export class ProcessCluster {
  readonly nodes: readonly NodeProcess[];
  readonly #directory: string;

  private constructor(nodes: readonly NodeProcess[], directory: string) {
    this.nodes = nodes;
    this.#directory = directory;
  }

  static async create(count: number): Promise<ProcessCluster> {
    const directory = await mkdtemp(join(tmpdir(), "balsa-cluster-"));
    const ports = await freePorts(count * 2);
    const nodes = Array.from({ length: count }, (_, at) => {
      const id = `n${at + 1}`;
      const [http, raft] = [`127.0.0.1:${ports[at * 2]}`, `127.0.0.1:${ports[at * 2 + 1]}`];
      return new NodeProcess({ id, http, raft, data: join(directory, id) });
    });
    return new ProcessCluster(nodes, directory);
  }

  /** The first node bootstraps a cluster, and the others join it concurrently. */
  async start(): Promise<void> {
    const [first, ...others] = this.nodes;
    if (first === undefined) return;
    await first.start("--bootstrap");
    await Promise.all(others.map((node) => node.start("--join", first.url)));
  }

  /** Resolves with the leader as soon as a responding node knows it. */
  async leader(): Promise<NodeProcess> {
    return await eventually("a leader that others know", async () => {
      for (const node of this.nodes) {
        const status = await fetchJson(`${node.url}/status`).catch(() => null);
        const leader = this.nodes.find((other) => other.addresses.id === leaderIdOf(status));
        if (leader !== undefined && (await isLeader(leader))) return leader;
      }
      return undefined;
    });
  }

  async end(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.end("SIGKILL")));
    await rm(this.#directory, { recursive: true, force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end();
  }
}

/** Polls until there is a result. Only the test's timeout limits the wait. */
export async function eventually<T>(what: string, request: () => Promise<T | undefined>): Promise<T> {
  return await until(what, request, Number.POSITIVE_INFINITY);
}

export async function fetchJson(url: string): Promise<Record<string, unknown>> {
  const response = await fetch(url, { signal: AbortSignal.timeout(2_000) });
  return (await response.json()) as Record<string, unknown>;
}

function leaderIdOf(status: Record<string, unknown> | null): unknown {
  const leader = status?.["leader"];
  return typeof leader === "object" && leader !== null && "id" in leader ? leader.id : null;
}

async function isLeader(node: NodeProcess): Promise<boolean> {
  const status = await fetchJson(`${node.url}/status`).catch(() => null);
  return status?.["role"] === "leader";
}
