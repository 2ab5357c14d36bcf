/**
 * @module
 * A program for other runtimes: three nodes store a value, count one request, lose their leader, and print the value,
 * the count, and the first change of a watch that starts in the past. Then `auto` restores a backup.
 */

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { auto, startCluster } from "../../../src/index.ts";

const callOptions = { timeoutMs: 60_000 };
const cluster = await startCluster({ nodes: 3 });
try {
  const { revision } = await cluster.client.put("greeting", "hello", callOptions);
  const leader = await cluster.leader();
  // Without a request id, which would hide a second execution.
  await (await fetch(`${leader.httpUrl}/increment/visits`, { method: "POST" })).arrayBuffer();
  await leader.crash();
  for (const key of ["greeting", "visits"]) process.stdout.write(`${await cluster.client.getText(key, callOptions)}\n`);
  await using changes = cluster.client.watch({ key: "greeting" }, { since: revision - 1 });
  process.stdout.write(`${(await changes.next()).value?.kind}\n`);
} finally {
  await cluster.close();
}

const root = await mkdtemp(join(tmpdir(), "balsa-runtime-"));
try {
  const backups = { directory: join(root, "backups"), restore: true };
  for (const data of ["first", "second"]) {
    const instance = await auto({ name: "app", data: join(root, data), backups, log: () => {} });
    const starts = await instance.client.increment("starts");
    await instance.close();
    process.stdout.write(`start ${starts}\n`);
  }
} finally {
  await rm(root, { recursive: true, force: true });
}
