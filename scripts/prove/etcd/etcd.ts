/**
 * @module
 * Experiment: reads, writes and watches through etcd's gRPC protocol, under faults.
 */

import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Recorded, writeJsonLines } from "../../history/json-lines.ts";
import { connectWithoutRetries, type EtcdSpec, etcdSpecs } from "../../stage/etcd.ts";
import { eventually, leaderOf, type Stage } from "../../stage/stage.ts";
import { formatCount } from "../../stage/table.ts";
import { type Check, check, type Experiment } from "../experiment.ts";
import { injectFaults } from "../faults/faults.ts";
import { HistoryClients } from "../faults/history-clients.ts";
import { historyChecks } from "../faults/linearizable.ts";
import { PeerNetwork } from "../faults/peer-network.ts";
import { grpcKeys } from "./grpc-keys.ts";
import { faultIn, GrpcWatcher } from "./grpc-watcher.ts";

const defaultSeconds = 60;
const lanes = 4;
const clientsPerLane = 6;
const catchUpMs = 30_000;

export const etcd: Experiment = {
  name: "etcd",
  claim: "Through etcd's API, reads and writes are linearizable and watches have no gap, whichever node is killed.",
  does:
    `Three nodes for ${defaultSeconds} s (--seconds N): ${lanes * clientsPerLane} callers of npm's etcd3 get, put, delete and ` +
    "compare-and-set on random nodes, while nodes are killed and started again, paused and cut off. Four watches resume " +
    "after their last event: one on each node, and one that moves from node to node.",
  async run(stage, { seconds = defaultSeconds }) {
    const network = new PeerNetwork();
    stage.defer(() => network.close());
    const specs = await proxiedSpecs(network);
    const nodes = await stage.clusterAt(specs);
    await leaderOf(nodes);
    const watchers = startWatchers(stage, specs);
    const clients = new HistoryClients({
      nodes: specs.map(({ id, etcdUrl }) => ({ id, url: etcdUrl })),
      protocol: grpcKeys(new Map(specs.map(({ etcdUrl }) => [etcdUrl, connectWithoutRetries(stage, etcdUrl)]))),
      ...{ lanes, clientsPerLane, prefix: "etcd" },
    });
    const { recorded } = clients;
    try {
      const injected = await injectFaults(nodes, network, seconds * 1_000);
      await clients.stop();
      await clients.readAll();
      const lastRevision = recorded.reduce((last, { revision = 0 }) => Math.max(last, revision), 0);
      await eventually(catchUpMs, () => watchers.every(({ revision }) => revision >= lastRevision));
      stage.log("checking the history");
      const watchChecks = watchers.map((watcher) => checkWatcher(watcher, recorded, lastRevision));
      return [...historyChecks("gRPC", recorded, injected), ...watchChecks];
    } finally {
      await clients.stop();
      const path = join(mkdtempSync(join(tmpdir(), "balsa-history-")), "etcd.jsonl");
      writeFileSync(path, writeJsonLines(recorded));
      process.stdout.write(`  the history is in ${path} (npm run check-history -- ${path})\n`);
    }
  },
};

async function proxiedSpecs(network: PeerNetwork): Promise<readonly EtcdSpec[]> {
  const specs: EtcdSpec[] = [];
  for (const spec of await etcdSpecs(3)) {
    const port = await network.addProxy(spec.id, Number(spec.raft.split(":")[1]));
    specs.push({ ...spec, args: [...spec.args, "--advertise-raft", `127.0.0.1:${port}`] });
  }
  return specs;
}

function startWatchers(stage: Stage, specs: readonly EtcdSpec[]): readonly GrpcWatcher[] {
  const connect = ({ etcdUrl }: EtcdSpec) => connectWithoutRetries(stage, etcdUrl);
  const watchers = [
    ...specs.map((spec) => new GrpcWatcher(`watch on ${spec.id}`, [connect(spec)])),
    new GrpcWatcher("watch that moves from node to node", specs.map(connect), 307),
  ];
  for (const watcher of watchers) stage.defer(() => watcher.close());
  return watchers;
}

function checkWatcher({ name, changes, streams }: GrpcWatcher, recorded: readonly Recorded[], last: number): Check {
  const fault = faultIn(changes, recorded, last);
  const measured = `${formatCount(changes.length)} events on ${streams} streams${fault === null ? "" : `; ${fault}`}`;
  return check(name, "every change once, in order", measured, fault === null && changes.length > 0);
}
