/**
 * @module
 * The part `features`: bulk calls and commands, each beside the peer that a user would otherwise choose.
 */

import { Redis } from "ioredis";
import { findEtcd } from "../../stage/etcd.ts";
import { eventually, type Stage } from "../../stage/stage.ts";
import { startEtcd } from "../etcd.ts";
import type { StoresOptions } from "../options.ts";
import { startCluster } from "../recipes/loads.ts";
import { findRedis, startRedis } from "../redis/setups.ts";
import { channelCase, type RedisServers } from "./channel.ts";
import { applyCase, getCase, importCase, putCase, saveCase } from "./commands.ts";
import { type Compared, compare, renderCompared } from "./compare.ts";
import { balsaKeys, etcdKeys } from "./key-stores.ts";
import { followCase, replayCase, transactCase } from "./keys.ts";
import { balsaQueues, bullQueues, queueCases } from "./queues.ts";

const replicasMsMax = 30_000;

/** Returns the table, or the reason why there is none. Throws if a call fails, or a leader changes. */
export async function benchFeatures(stage: Stage, options: StoresOptions): Promise<string> {
  const programs = { etcd: await findEtcd(), etcdctl: await findEtcd("etcdctl"), Redis: await findRedis() };
  const versions: string[] = [];
  for (const [name, found] of Object.entries(programs)) {
    if ("problem" in found) return `Skipped, because ${found.problem}.\n`;
    versions.push(`${name} ${found.version}`);
  }
  const cluster = await startCluster(stage);
  const etcd = await startEtcd(stage, false);
  const redis = await startReplicatedRedis(stage);
  const stores = { balsa: balsaKeys(cluster), etcd: await etcdKeys(stage, etcd) };
  const queues = [balsaQueues(cluster.client, cluster.pids), bullQueues(redis.connect(), redis.pids)] as const;
  const keysBy = (divisor: number): number => Math.ceil(options.keys / divisor);
  const cases = [
    getCase(stores),
    putCase(stores),
    saveCase(stores, keysBy(2), stage.directory),
    importCase(stores, keysBy(5), stage.directory),
    applyCase(stores, keysBy(50), stage.directory),
    replayCase(stores, keysBy(10)),
    followCase(stores, keysBy(10)),
    transactCase(stores, keysBy(1_000)),
    channelCase(cluster, redis, keysBy(10)),
    ...queueCases(...queues, keysBy(5), keysBy(20)),
  ];
  const rows: Compared[] = [];
  for (const each of cases) {
    stage.log(each.title);
    rows.push(await compare(each, options));
  }
  await cluster.checkLeader();
  if (!(await etcd.hasSameLeader())) throw new Error("the leader of etcd has changed meanwhile: measure again");
  const note = "A ratio is the median of the rounds, with their range. Less is better.";
  return `${renderCompared(rows)}\n${note} The peers are ${versions.join(", ")}.\n`;
}

/** Resolves when both replicas have connected. */
async function startReplicatedRedis(stage: Stage): Promise<RedisServers> {
  stage.log("starting Redis");
  const { redisPort, servers } = await startRedis(stage);
  const connect = (): Redis => {
    const connection = new Redis({ host: "127.0.0.1", port: redisPort });
    stage.defer(() => connection.disconnect());
    return connection;
  };
  const observer = connect();
  const isComplete = async () => (await observer.info("replication")).split("state=online").length === servers.length;
  if (!(await eventually(replicasMsMax, isComplete))) throw new Error("a replica of Redis has not connected");
  return { pids: servers.map(({ process: { pid = Number.NaN } }) => pid), connect };
}
