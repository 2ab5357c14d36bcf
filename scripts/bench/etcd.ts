/**
 * @module
 * Three etcd nodes on loopback, for the same measurement over their JSON gateway in the same run.
 */

import { join } from "node:path";
import { sleep } from "../../src/base/async/timer.ts";
import { Child, run } from "../stage/child.ts";
import { freePorts } from "../stage/ports.ts";
import { type Stage, until } from "../stage/stage.ts";

const members = 3;
const healthyMsMax = 20_000;

export interface EtcdCluster {
  /** The leader's `http://host:port`. */
  readonly leader: string;
  readonly version: string;
}

/** Null if etcd is not on the PATH. Throws if it does not become healthy. It stops with the stage. */
export async function startEtcd(stage: Stage): Promise<EtcdCluster | null> {
  const version = await run("etcd", ["--version"]).catch(() => null);
  if (version === null) return null;
  const ports = await freePorts(members * 2);
  const nodes = Array.from({ length: members }, (_, at) => ({
    name: `e${at + 1}`,
    client: `http://127.0.0.1:${ports[at * 2]}`,
    peer: `http://127.0.0.1:${ports[at * 2 + 1]}`,
  }));
  const cluster = nodes.map(({ name, peer }) => `${name}=${peer}`).join(",");
  for (const { name, client, peer } of nodes) {
    const args = [
      ...["--name", name, "--data-dir", join(stage.directory, "etcd", name), "--log-level", "error"],
      ...["--listen-client-urls", client, "--advertise-client-urls", client],
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
      ...["--initial-cluster", cluster, "--initial-cluster-state", "new"],
    ];
    const child = new Child("etcd", args, { ownGroup: true });
    stage.defer(() => child.process.kill("SIGKILL") && child.exited);
  }
  const leader = await until(healthyMsMax, () => leaderOf(nodes.map(({ client }) => client)));
  if (leader === undefined) throw new Error(`etcd is not healthy after ${healthyMsMax / 1_000} s`);
  await sleep(500);
  return { leader, version: /\d+\.\d+\.\d+/.exec(version.stdout)?.[0] ?? "?" };
}

async function leaderOf(urls: readonly string[]): Promise<string | undefined> {
  for (const url of urls) {
    const response = await fetch(`${url}/v3/maintenance/status`, { method: "POST", body: "{}" }).catch(() => null);
    if (response?.status !== 200) continue;
    const { header, leader } = (await response.json()) as { header?: { member_id?: string }; leader?: string };
    if (leader !== undefined && header?.member_id === leader) return url;
  }
  return undefined;
}
