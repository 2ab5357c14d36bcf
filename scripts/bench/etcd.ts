/**
 * @module
 * Three etcd nodes, with default settings except for a larger quota.
 */

import { join } from "node:path";
import type { Etcd3 } from "etcd3";
import { sleep } from "../../src/base/async/timer.ts";
import { binaryPath } from "../../src/cluster/package-files.ts";
import { Child, run } from "../stage/child.ts";
import { connectEtcd3 } from "../stage/etcd.ts";
import { freePorts } from "../stage/ports.ts";
import { type Stage, until } from "../stage/stage.ts";
import { type Etcd3Store, etcd3Client } from "./etcd3-client.ts";

const ids = ["e1", "e2", "e3"];
const leaderMsMax = 30_000;
const pollMs = 500;
/** etcd retains all history by default, so large values would exceed its default quota of 2 GiB. */
const quotaBytes = 8_000_000_000;

interface Certificates {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export async function startEtcd(stage: Stage, tls: boolean): Promise<Etcd3Store> {
  stage.log("starting etcd");
  const certificates = tls ? await createCertificates(join(stage.directory, "etcd", "certs")) : undefined;
  const urls = (await freePorts(ids.length * 2)).map((port) => `${tls ? "https" : "http"}://127.0.0.1:${port}`);
  const members = ids.map((id, at) => ({ id, client: urls[at * 2] ?? "", peer: urls[at * 2 + 1] ?? "" }));
  const nodes = members.map(({ id, client, peer }) => {
    const data = join(stage.directory, "etcd", id);
    const args = [
      ...["--name", id, "--data-dir", data, "--quota-backend-bytes", String(quotaBytes)],
      ...["--logger", "zap", "--log-level", "error"],
      ...["--listen-client-urls", client, "--advertise-client-urls", client],
      ...["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
      ...["--initial-cluster", members.map((member) => `${member.id}=${member.peer}`).join(",")],
      ...(certificates === undefined ? [] : tlsArgs(certificates)),
    ];
    const child = new Child("etcd", args, { ownGroup: true });
    stage.defer(() => child.process.kill("SIGKILL") && child.exited);
    return { id, pid: child.process.pid ?? Number.NaN, snapshotDirectory: join(data, "member", "snap"), child };
  });
  // A new connection for each attempt, because etcd3 suspends calls to a host for seconds after it has failed.
  const connect = (url: string): Etcd3 => connectEtcd3(stage, url, certificates?.ca);
  const leaderUrl = await until(leaderMsMax, async () => {
    await sleep(pollMs);
    const roles = await Promise.all(members.map(({ client }) => roleOf(connect(client))));
    return roles.includes("unknown") ? undefined : members[roles.indexOf("leader")]?.client;
  });
  if (leaderUrl === undefined) {
    const logs = nodes.map(({ id, child }) => `${id}: ${String(child.output("stderr")).slice(-500)}`);
    throw new Error(`etcd has no leader after ${leaderMsMax / 1_000} s\n${logs.join("\n")}`);
  }
  const leader = connect(leaderUrl);
  const follower = connect(members.find(({ client }) => client !== leaderUrl)?.client ?? "");
  const hasSameLeader = async (): Promise<boolean> => (await roleOf(leader)) === "leader";
  return {
    name: "etcd",
    nodes,
    hasSameLeader,
    url: leaderUrl,
    connection: leader,
    client: etcd3Client(leader, follower),
  };
}

async function roleOf(connection: Etcd3): Promise<"leader" | "follower" | "unknown"> {
  const status = await connection.maintenance.status({ deadline: Date.now() + 2_000 }).catch(() => undefined);
  if (status === undefined || status.leader === "0") return "unknown";
  return status.leader === status.header.member_id ? "leader" : "follower";
}

/** The same kind of certificate as Balsa's nodes have. The three nodes share one. */
async function createCertificates(directory: string): Promise<Certificates> {
  for (const args of [["init"], ["node", "etcd"]]) {
    await run(process.execPath, [binaryPath(), "cert", ...args, "--dir", directory]);
  }
  const path = (name: string): string => join(directory, name);
  return { ca: path("ca.crt"), cert: path("node-etcd.crt"), key: path("node-etcd.key") };
}

/** As in Balsa, peers authenticate each other by certificate, and clients present none. */
function tlsArgs({ ca, cert, key }: Certificates): readonly string[] {
  return [
    ...["--cert-file", cert, "--key-file", key, "--peer-cert-file", cert, "--peer-key-file", key],
    ...["--peer-trusted-ca-file", ca, "--peer-client-cert-auth"],
  ];
}
