/**
 * @module
 * Experiment: runs the commands of the README's quick start as a user would.
 */

import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { Child } from "../../stage/child.ts";
import { now } from "../../stage/load/load-protocol.ts";
import { freePortRange } from "../../stage/ports.ts";
import type { LogProgress } from "../../stage/progress-log.ts";
import { type Stage, until } from "../../stage/stage.ts";
import { formatMs } from "../../stage/table.ts";
import { type Check, type Experiment, note, same, withinMs } from "../experiment.ts";

const giveUpMs = 60_000;

export const quickstart: Experiment = {
  name: "quickstart",
  claim: "One command brings up three nodes; any node takes any request, and the loss of one is survived.",
  does:
    "balsa cluster --nodes 3 on an empty directory; PUT on the first node, GET on the last; kill -9 of the leader; " +
    "PUT and GET on the others; SIGTERM. Then one node alone.",
  async run(stage: Stage) {
    const alone = await startAlone(stage);
    stage.log("balsa cluster --nodes 3");
    const cluster = await launch(stage);
    const used = await useCluster(cluster, stage.log);
    stage.log("SIGTERM to the launcher");
    return [alone, ...used, await endCluster(cluster)];
  },
};

async function startAlone(stage: Stage): Promise<Check> {
  const startedAt = now();
  const [node] = await stage.cluster(1);
  const readyMs = now() - startedAt;
  await node?.kill();
  return note("one node alone is ready", formatMs(readyMs));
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
    note("three nodes are ready", formatMs(cluster.readyMs)),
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
  cluster.child.process.kill("SIGTERM");
  const [code] = await once(cluster.child.process, "exit");
  const survivors = [...cluster.pids.values()].filter(isAlive).length;
  const measured = `exit ${code} after ${formatMs(now() - startedAt)}, ${survivors} processes left`;
  const holds = code === 0 && survivors === 0 && now() - startedAt < 10_000;
  return { what: "SIGTERM to the launcher", wanted: "exit 0 within 10 s, 0 processes left", measured, holds };
}

/** A `balsa cluster` process. Its URLs and pids are parsed from its output. */
interface LaunchedCluster {
  readonly child: Child;
  readonly urls: readonly string[];
  readonly pids: ReadonlyMap<string, number>;
  readonly readyMs: number;
}

async function launch(stage: Stage): Promise<LaunchedCluster> {
  const [httpPort, raftPort] = [await freePortRange(3), await freePortRange(3)];
  const args = ["cluster", "--nodes", "3", "--data", join(stage.directory, "cluster"), "--log-level", "warn"];
  const ports = ["--http-port", String(httpPort), "--raft-port", String(raftPort)];
  const startedAt = now();
  const child = new Child(process.execPath, [binaryPath(), ...args, ...ports], { ownGroup: true });
  // The nodes exit when their parent does.
  stage.defer(() => child.process.kill("SIGKILL"));
  for await (const line of createInterface({ input: child.process.stdout })) {
    if (!line.startsWith("cluster ready ")) continue;
    const readyMs = now() - startedAt;
    child.process.stdout.resume();
    const started = [...String(child.output("stderr")).matchAll(/^(n\d+) \| started, pid (\d+)/gm)];
    const pids = new Map(started.map(([, id = "", pid]) => [id, Number(pid)]));
    return { child, urls: line.split(" ").slice(2), pids, readyMs };
  }
  throw new Error(`balsa cluster exited with code ${(await child.exited).code} before it was ready`);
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
