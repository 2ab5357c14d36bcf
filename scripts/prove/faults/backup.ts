/**
 * @module
 * Experiment: takes a backup from each node under load, restores it, and compares it with the original cluster.
 */

import { join } from "node:path";
import { sleep } from "../../../src/base/async/timer.ts";
import { textOf } from "../../../src/base/bytes.ts";
import type { Item } from "../../../src/client/api/item.ts";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { run } from "../../stage/child.ts";
import { Load, longestGap } from "../../stage/load/load.ts";
import { keyOf, type LoadReport, now } from "../../stage/load/load-protocol.ts";
import type { Stage, StagedNode } from "../../stage/stage.ts";
import { formatCount, formatMs } from "../../stage/table.ts";
import { type Check, type Experiment, none, noneOf, note, type RunOptions, withinMs } from "../experiment.ts";

const defaultKeys = 100_000;
const keysAtOnce = 5_000;
const writers = 16;
const churnedKeys = 500;
const beforeMs = 2_000;
const gapMsMax = 2_000;

interface Backup {
  readonly node: StagedNode;
  readonly file: string;
  readonly revision: number;
  readonly bytes: number;
  readonly beganAt: number;
  readonly endedAt: number;
}

export const backup: Experiment = {
  name: "backup",
  claim: "A backup that is taken from any node under load restores every key as it was at the backup's revision.",
  does:
    `Three nodes with ${formatCount(defaultKeys)} keys (--keys), ${writers} clients that put new ones, and one that ` +
    "overwrites and deletes; a backup from each node. Each is restored to a new cluster, which a second node joins, and " +
    "compared key by key with the old cluster as of its revision.",
  async run(stage: Stage, { keys = defaultKeys }: RunOptions) {
    const nodes = await stage.cluster(3);
    const client = new BalsaClient({ endpoints: nodes.map((node) => node.url), timeoutMs: 30_000 });
    const load = new Load(nodes, { writers, prefix: "backup" });
    stage.defer(() => client.close());
    stage.log(`putting ${formatCount(keys)} keys`);
    await putKeys(client, keys);
    const stop = new AbortController();
    const churning = churn(client, stop.signal);
    await sleep(beforeMs);
    const backups: Backup[] = [];
    for (const node of nodes) backups.push(await save(node, join(stage.directory, `${node.id}.balsa`)));
    await sleep(beforeMs);
    stop.abort();
    const changes = await churning;
    const report = await load.stop();
    const checks: Check[] = [];
    for (const one of backups) checks.push(...(await compare(stage, client, one, report)));
    return [...duringChecks(backups, report, changes), ...checks];
  },
};

/** Runs the command line, and returns its JSON output. */
export async function balsa(...args: readonly string[]): Promise<Readonly<Record<string, unknown>>> {
  const { stdout } = await run(process.execPath, [binaryPath(), ...args, "-o", "json"]);
  return JSON.parse(stdout) as Readonly<Record<string, unknown>>;
}

async function save(node: StagedNode, file: string): Promise<Backup> {
  node.log(`taking a backup from ${node.id}`);
  const beganAt = now();
  const { revision, bytes } = await balsa("snapshot", "save", file, "--endpoints", node.url);
  return { node, file, revision: Number(revision), bytes: Number(bytes), beganAt, endedAt: now() };
}

async function putKeys(client: BalsaClient, count: number): Promise<void> {
  for (let from = 0; from < count; from += keysAtOnce) {
    const pairs = Array.from({ length: Math.min(keysAtOnce, count - from) }, (_, at) => {
      return [`loaded/${from + at}`, `value of ${from + at}`.padEnd(100, ".")] as const;
    });
    await client.putAll(Object.fromEntries(pairs));
  }
}

/** Overwrites some keys and deletes others, so that the past differs from the present. Returns how many it changed. */
async function churn(client: BalsaClient, signal: AbortSignal): Promise<number> {
  let changes = 0;
  for (; !signal.aborted; changes++) {
    const key = `churn/${(changes * 7) % churnedKeys}`;
    if (changes % 3 === 2) await client.delete(key);
    else await client.put(key, `change ${changes}`);
  }
  return changes;
}

function duringChecks(backups: readonly Backup[], report: LoadReport, changes: number): readonly Check[] {
  const gaps = backups.map(({ beganAt, endedAt }) => longestGap(report, beganAt, endedAt).ms);
  const longest = Math.max(...gaps);
  const sizes = backups.map(({ bytes, beganAt, endedAt }) => `${mibOf(bytes)} in ${formatMs(endedAt - beganAt)}`);
  return [
    note("backups from n1, n2, n3", sizes.join(", ")),
    {
      what: "acknowledged writes, and overwritten or deleted",
      wanted: "> 0",
      measured: `${formatCount(report.writer.length)}, ${formatCount(changes)}`,
      holds: report.writer.length > 0 && changes > 0,
    },
    withinMs("longest time without a write while a backup was taken", gapMsMax, longest),
  ];
}

/** Restores the backup, joins a second node, and compares that node's keys with the old cluster's. */
async function compare(
  stage: Stage,
  old: BalsaClient,
  { node, file, revision, beganAt }: Backup,
  report: LoadReport,
): Promise<readonly Check[]> {
  stage.log(`restoring the backup from ${node.id}`);
  const nodes = await stage.createNodes(2);
  const [first, second] = nodes;
  if (first === undefined || second === undefined) throw new RangeError("two nodes");
  await balsa("snapshot", "restore", file, "--id", first.id, "--data", first.data);
  await first.start();
  await second.start(["--join", first.url]);
  const restored = new BalsaClient({ endpoints: [second.url], timeoutMs: 30_000 });
  try {
    stage.log(`comparing it with revision ${revision}`);
    const found = new Set<string>();
    // A restore raises all revisions by one offset (docs/operate/backup.md). Nothing has been written since.
    await restored.get("churn/0");
    const offset = restored.revision - revision;
    const { same, different } = await differences(
      old.list({ prefix: "" }, { revision }),
      restored.list({ prefix: "" }),
      found,
      offset,
    );
    const missing = report.ackedAt.reduce((count, ackedAt, at) => {
      const key = keyOf("backup", report.writer[at] ?? 0, report.sequence[at] ?? 0);
      return count + (ackedAt < beganAt && !found.has(key) ? 1 : 0);
    }, 0);
    return [
      noneOf(`backup from ${node.id}: keys that differ from revision ${revision}`, different, same + different),
      none(`backup from ${node.id}: writes acknowledged before it that it lacks`, missing),
    ];
  } finally {
    restored.close();
    await Promise.all(nodes.map((restoredNode) => restoredNode.kill()));
  }
}

/** Compares both listings in key order. Adds all restored keys to `found`. */
async function differences(
  before: AsyncGenerator<Item, void, void>,
  after: AsyncGenerator<Item, void, void>,
  found: Set<string>,
  offset: number,
): Promise<{ readonly same: number; readonly different: number }> {
  let [same, different] = [0, 0];
  for (;;) {
    const [{ value: one }, { value: other }] = await Promise.all([before.next(), after.next()]);
    if (one === undefined && other === undefined) return { same, different };
    if (other !== undefined) found.add(textOf(other.key));
    if (one !== undefined && other !== undefined && isRestored(one, other, offset)) same++;
    else different++;
  }
}

function isRestored(before: Item, after: Item, offset: number): boolean {
  return (
    offset > 0 &&
    Buffer.compare(before.key, after.key) === 0 &&
    Buffer.compare(before.value, after.value) === 0 &&
    before.version === after.version &&
    before.createRevision + offset === after.createRevision &&
    before.modRevision + offset === after.modRevision
  );
}

function mibOf(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}
