/**
 * @module
 * Three Balsa nodes with default settings, called through `balsa/client` or through npm's `etcd3`.
 */

import { join } from "node:path";
import { BalsaClient } from "../../src/client/balsa-client.ts";
import { AuthCluster } from "../stage/auth-cluster.ts";
import { connectEtcd3, etcdSpecs } from "../stage/etcd.ts";
import { type Stage, type StagedNode, until } from "../stage/stage.ts";
import { type Etcd3Store, etcd3Client } from "./etcd3-client.ts";
import type { Client, Cluster, Store } from "./store.ts";

const timeoutMs = 30_000;

interface Started {
  readonly nodes: readonly StagedNode[];
  readonly scheme: "http" | "https";
  readonly credentials: { readonly tls?: { readonly ca: string }; readonly token?: string };
}

interface Roles extends Cluster {
  readonly leaderId: string;
  readonly followerId: string;
}

/** With `tls`, each request also has a token. */
export async function startBalsa(stage: Stage, tls: boolean): Promise<Store> {
  const started = tls ? await startSecured(stage) : await startOpen(stage);
  const { leaderId, followerId, ...cluster } = await rolesOf(stage, started);
  const client = clientOf(connect(stage, started, leaderId), connect(stage, started, followerId));
  return { name: "Balsa", ...cluster, client };
}

export async function startBalsaForEtcd3(stage: Stage): Promise<Etcd3Store> {
  const specs = await etcdSpecs(3);
  const nodes = await stage.clusterAt(specs);
  const { leaderId, followerId, ...cluster } = await rolesOf(stage, { nodes, scheme: "http", credentials: {} });
  const urlOf = (id: string): string => specs.find((spec) => spec.id === id)?.etcdUrl ?? "";
  const url = urlOf(leaderId);
  const connection = connectEtcd3(stage, url);
  const client = etcd3Client(connection, connectEtcd3(stage, urlOf(followerId)));
  return { name: "Balsa", ...cluster, url, connection, client };
}

function connect(stage: Stage, { nodes, scheme, credentials }: Started, id: string | undefined): BalsaClient {
  const { host } = new URL(nodes.find((node) => node.id === id)?.url ?? "");
  const client = new BalsaClient({ endpoints: [`${scheme}://${host}`], timeoutMs, ...credentials });
  stage.defer(() => client.close());
  return client;
}

/** Waits until all nodes are voters. */
async function rolesOf(stage: Stage, started: Started): Promise<Roles> {
  const { nodes } = started;
  const observer = connect(stage, started, nodes[0]?.id);
  const roles = await until(timeoutMs, async () => {
    const voters = (await observer.members.list()).filter(({ role }) => role === "voter");
    const [leader, follower] = [true, false].map((leads) => voters.find((member) => member.leader === leads));
    return voters.length === nodes.length && leader && follower ? { leader, follower } : undefined;
  });
  if (roles === undefined) throw new Error(`Balsa has no leader with two voters after ${timeoutMs / 1_000} s`);
  return {
    nodes: nodes.map(({ id, url, process, data }) => ({
      id,
      pid: process.pid,
      snapshotDirectory: join(data, "snapshots"),
      async hasDroppedHistory() {
        const status = await observer.status(new URL(`${started.scheme}://${new URL(url).host}`));
        return (status as { readonly compactedRevision: number }).compactedRevision > 1;
      },
    })),
    hasSameLeader: async () => (await observer.members.list()).find(({ leader }) => leader)?.id === roles.leader.id,
    leaderId: roles.leader.id,
    followerId: roles.follower.id,
  };
}

async function startOpen(stage: Stage): Promise<Started> {
  return { nodes: await stage.cluster(3), scheme: "http", credentials: {} };
}

async function startSecured(stage: Stage): Promise<Started> {
  const cluster = await AuthCluster.create(stage, "balsa");
  // A new cluster cannot require tokens before it has one. A token that is sent is checked in the same way.
  await cluster.startAll("required", "accepted");
  await cluster.createToken("root", ["--admin"]);
  // Not the admin's token, so that each key is checked against its permissions.
  await cluster.createToken("bench", ["--read", "", "--write", "", "--observe", "--yes"]);
  const credentials = { tls: { ca: cluster.ca }, token: cluster.tokens.get("bench") ?? "" };
  return { nodes: cluster.nodes, scheme: "https", credentials };
}

function clientOf(leader: BalsaClient, follower: BalsaClient): Client {
  return {
    put: (key, value) => leader.put(key, value),
    get: async (key) => (await leader.get(key))?.value,
    openLock: async (name) => ({ acquireAndRelease: async () => (await leader.lock(name)).release() }),
    async watch(key, onPut) {
      const watch = follower.watch({ key });
      await watch.started;
      const reading = (async () => {
        for await (const _ of watch) onPut();
      })();
      // The function that ends the watch reports a failure.
      reading.catch(() => undefined);
      return () => Promise.all([watch.return(), reading]);
    },
  };
}
