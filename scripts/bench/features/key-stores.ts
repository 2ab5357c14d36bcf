/**
 * @module
 * What the cases about keys need of Balsa and of etcd alike: filling, counting and the command line.
 */

import type { Etcd3 } from "etcd3";
import type { BalsaClient } from "../../../src/client/index.ts";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { run } from "../../stage/child.ts";
import { inLanes } from "../../stage/concurrency.ts";
import { connectWithoutRetries } from "../../stage/etcd.ts";
import type { Stage } from "../../stage/stage.ts";
import type { Etcd3Store } from "../etcd3-client.ts";
import type { RecipeCluster } from "../recipes/loads.ts";
import { indexes, jsonAt, keyAt, uniqueName } from "./case.ts";

const keysPerTransaction = 100;
const transactionsInFlight = 4;
/** Node.js would parse the extra certificates at each start. */
const env = { ...process.env, NODE_EXTRA_CA_CERTS: undefined };

export interface KeyStore<Client = unknown> {
  readonly pids: readonly number[];
  readonly client: Client;
  /** Runs `balsa` or `etcdctl`, and resolves with its output. */
  command(...args: string[]): Promise<string>;
  /** Puts keys under a new prefix, and resolves with that prefix. */
  fill(size: number): Promise<string>;
  count(prefix: string): Promise<number>;
  getText(key: string): Promise<string | undefined>;
}

export interface KeyStores {
  readonly balsa: KeyStore<BalsaClient>;
  readonly etcd: KeyStore<Etcd3>;
}

export function balsaKeys({ client, pids, url }: RecipeCluster): KeyStore<BalsaClient> {
  const flags = ["--endpoints", url, "--timeout-ms", "60000"];
  return {
    pids,
    client,
    command: async (...args) => (await run(process.execPath, [binaryPath(), ...args, ...flags], { env })).stdout,
    // biome-ignore lint/suspicious/noThenProperty: a transaction's branch
    fill: (size) => fill(size, (puts) => client.txn({ then: puts.map((put) => ({ put })) })),
    count: (prefix) => client.count({ prefix }),
    getText: (key) => client.getText(key),
  };
}

export async function etcdKeys(stage: Stage, { nodes, url }: Etcd3Store): Promise<KeyStore<Etcd3>> {
  const client = connectWithoutRetries(stage, url);
  // When its last watch ends, etcd3 closes all its connections. Reconnecting is no cost of the store.
  const idle = await client.watch().key("idle").create();
  stage.defer(() => idle.cancel());
  const flags = ["--endpoints", url, "--command-timeout", "60s"];
  const requestOf = ({ key, value }: Put) => ({ request_put: { key: Buffer.from(key), value: Buffer.from(value) } });
  return {
    pids: nodes.map(({ pid }) => pid),
    client,
    command: async (...args) => (await run("etcdctl", [...args, ...flags], { env })).stdout,
    fill: (size) => fill(size, (puts) => client.kv.txn({ success: puts.map(requestOf) })),
    count: (prefix) => client.getAll().prefix(prefix).count(),
    getText: async (key) => (await client.get(key).string()) ?? undefined,
  };
}

interface Put {
  readonly key: string;
  readonly value: string;
}

async function fill(size: number, commit: (puts: readonly Put[]) => Promise<unknown>): Promise<string> {
  const prefix = `${uniqueName()}/`;
  const putsFrom = (from: number): Put[] =>
    indexes(from, Math.min(size, from + keysPerTransaction)).map((at) => ({
      key: keyAt(prefix, at),
      value: jsonAt(at),
    }));
  await inLanes(transactionsInFlight, size, (from) => commit(putsFrom(from)), keysPerTransaction);
  return prefix;
}
