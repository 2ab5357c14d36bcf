/**
 * @module
 * Experiment: runs the commands of the README's quick start as a user would.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { freePortRange } from "../../stage/ports.ts";
import type { LogProgress } from "../../stage/progress-log.ts";
import { type Stage, until } from "../../stage/stage.ts";
import { formatMs } from "../../stage/table.ts";
import { type Check, type Experiment, same, withinMs } from "../experiment.ts";

const clusterReadyMsMax = 3_000;
const aloneReadyMsMax = 1_000;
const giveUpMs = 60_000;

export const quickstart: Experiment = {
  name: "quickstart",
  claim: "One command brings up three nodes within 3 s; any node takes any request, and the loss of one is survived.",
  does:
    "balsa cluster --nodes 3 on an empty directory; PUT on the first node, GET on the last; kill -9 of the leader; " +
    "PUT and GET on the others; SIGTERM. Then one node alone.",
  async run(stage: Stage) {
    const alone = await startAlone(stage);
    stage.log("balsa cluster --nodes 3");
    const cluster = await LaunchedCluster.start(join(stage.directory, "cluster"));
    process.once("exit", cluster.kill);
    try {
      const used = await useCluster(cluster, stage.log);
      stage.log("SIGTERM to the launcher");
      return [alone, ...used, await endCluster(cluster)];
    } finally {
      cluster.kill();
      process.off("exit", cluster.kill);
    }
  },
};

async function startAlone(stage: Stage): Promise<Check> {
  const startedAt = now();
  const [node] = await stage.cluster(1);
  const readyMs = now() - startedAt;
  await node?.kill();
  return withinMs("one node alone is ready", aloneReadyMsMax, readyMs);
}

async function useCluster(cluster: LaunchedCluster, log: LogProgress): Promise<readonly Check[]> {
  const [first = "", , last = ""] = cluster.urls;
  const put = await sendPut(`${first}/key/a`, "hello");
  const got = await get(`${last}/key/a`);
  const leader = await leaderAt(cluster.urls);
  const pid = cluster.pids.get(leader.id);
  if (pid === undefined) throw new Error(`the launcher did not say the pid of ${leader.id}`);
  log(`kill -9 of the leader, ${leader.id}`);
  const killedAt = now();
  process.kill(pid, "SIGKILL");
  const others = cluster.urls.filter((url) => url !== leader.url);
  const [one = "", other = ""] = others;
  const resumed = await until(giveUpMs, async () =>
    (await sendPut(`${one}/key/b`, "again")) === 204 ? now() : undefined,
  );
  const oldValues = await Promise.all(others.map((url) => get(`${url}/key/a`)));
  const fresh = await get(`${other}/key/b`);
  return [
    withinMs("three nodes are ready", clusterReadyMsMax, cluster.readyMs),
    same("PUT on the first node", "204", String(put)),
    same("GET on the last node", "200 hello", got),
    withinMs(
      `kill -9 of the leader (${leader.id}); writes again`,
      2_000,
      (resumed ?? Number.POSITIVE_INFINITY) - killedAt,
    ),
    same("the first key on both that are left", "200 hello, 200 hello", oldValues.join(", ")),
    same("what was written after it, on the other", "200 again", fresh),
  ];
}

async function endCluster(cluster: LaunchedCluster): Promise<Check> {
  const startedAt = now();
  const code = await cluster.terminate();
  const survivors = [...cluster.pids.values()].filter(isAlive).length;
  const measured = `exit ${code} after ${formatMs(now() - startedAt)}, ${survivors} processes left`;
  const holds = code === 0 && survivors === 0 && now() - startedAt < 10_000;
  return { what: "SIGTERM to the launcher", wanted: "exit 0 within 10 s, 0 processes left", measured, holds };
}

/** A `balsa cluster` process. Its URLs and pids are parsed from its output. */
class LaunchedCluster {
  readonly urls: readonly string[];
  readonly pids: ReadonlyMap<string, number>;
  readonly readyMs: number;
  readonly #child: ChildProcess;
  readonly #ended: Promise<number | null>;

  private constructor(child: ChildProcess, seen: { urls: string[]; pids: Map<string, number>; readyMs: number }) {
    this.#child = child;
    this.urls = seen.urls;
    this.pids = seen.pids;
    this.readyMs = seen.readyMs;
    this.#ended = new Promise((resolve) => {
      child.once("exit", (code) => resolve(code));
    });
  }

  static async start(directory: string): Promise<LaunchedCluster> {
    const [httpPort, raftPort] = [await freePortRange(3), await freePortRange(3)];
    const args = ["cluster", "--nodes", "3", "--data", directory, "--log-level", "warn"];
    const ports = ["--http-port", String(httpPort), "--raft-port", String(raftPort)];
    const startedAt = now();
    const child = spawn(process.execPath, [binaryPath(), ...args, ...ports], { stdio: ["ignore", "pipe", "pipe"] });
    const pids = new Map<string, number>();
    createInterface({ input: child.stderr }).on("line", (line) => {
      const [, id, pid] = /^(n\d+) \| started, pid (\d+)/.exec(line) ?? [];
      if (id !== undefined) pids.set(id, Number(pid));
    });
    return await new Promise((resolve, reject) => {
      createInterface({ input: child.stdout }).on("line", (line) => {
        if (!line.startsWith("cluster ready ")) return;
        const urls = line.split(" ").slice(2);
        resolve(new LaunchedCluster(child, { urls, pids, readyMs: now() - startedAt }));
      });
      child.once("exit", (code) => reject(new Error(`balsa cluster exited with code ${code} before it was ready`)));
    });
  }

  async terminate(): Promise<number | null> {
    this.#child.kill("SIGTERM");
    return await this.#ended;
  }

  /** The nodes exit when their parent does. */
  readonly kill = (): void => {
    if (this.#child.exitCode === null) this.#child.kill("SIGKILL");
  };
}

async function leaderAt(urls: readonly string[]): Promise<{ readonly id: string; readonly url: string }> {
  const found = await until(giveUpMs, async () => {
    for (const url of urls) {
      const status = (await (await fetch(`${url}/status`)).json()) as Readonly<Record<string, unknown>>;
      if (status["role"] === "leader") return { id: String(status["id"]), url };
    }
    return undefined;
  });
  if (found === undefined) throw new Error("no node leads");
  return found;
}

/** The status, or 0 when the connection failed. */
async function sendPut(url: string, body: string): Promise<number> {
  const response = await fetch(url, { method: "PUT", body }).catch(() => null);
  await response?.arrayBuffer();
  return response?.status ?? 0;
}

async function get(url: string): Promise<string> {
  const response = await fetch(url).catch(() => null);
  return response === null ? "no response" : `${response.status} ${await response.text()}`;
}

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false; // The process has exited.
  }
}
