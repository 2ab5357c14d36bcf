/**
 * @module
 * Starts one node of etcd and one of Balsa, and compares them.
 */

import { join } from "node:path";
import type { Etcd3 } from "etcd3";
import { Child } from "../../../scripts/stage/child.ts";
import { connectWithoutRetries, etcdSpecs } from "../../../scripts/stage/etcd.ts";
import { freePorts } from "../../../scripts/stage/ports.ts";
import { eventually, Stage } from "../../../scripts/stage/stage.ts";
import { compareSequence, type Outcome } from "./sequence.ts";

const readyMsMax = 30_000;

/** Needs `etcd` on the PATH. */
export async function compareWithEtcd(seed: number, steps: number): Promise<Outcome> {
  const stage = new Stage();
  try {
    const etcd = await startEtcd(stage);
    const specs = await etcdSpecs(1);
    await stage.clusterAt(specs);
    return await compareSequence(etcd, connectWithoutRetries(stage, specs[0]?.etcdUrl ?? ""), seed, steps);
  } finally {
    await stage.close();
  }
}

async function startEtcd(stage: Stage): Promise<Etcd3> {
  const [client = "", peer = ""] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const args = [
    ...["--name", "e1", "--data-dir", join(stage.directory, "etcd"), "--initial-cluster", `e1=${peer}`],
    ...["--listen-client-urls", client, "--advertise-client-urls", client],
    ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
    ...["--heartbeat-interval", "20", "--election-timeout", "200"],
  ];
  const child = new Child("etcd", args, { ownGroup: true });
  stage.defer(() => child.process.kill("SIGKILL") && child.exited);
  const isHealthy = async (): Promise<boolean> => {
    const response = await fetch(`${client}/health`).catch(() => undefined);
    await response?.arrayBuffer();
    return response?.ok ?? false;
  };
  if (await eventually(readyMsMax, isHealthy)) return connectWithoutRetries(stage, client);
  throw new Error(`etcd is not ready after ${readyMsMax / 1_000} s: ${String(child.output("stderr")).slice(-500)}`);
}
