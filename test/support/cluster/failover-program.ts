/**
 * @module
 * A program for other runtimes: three nodes store a value, count one request, lose their leader, and print the value,
 * the count, and the first change of a watch that starts in the past.
 */

import { startCluster } from "../../../src/index.ts";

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
