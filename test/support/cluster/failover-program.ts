/**
 * @module
 * A program for other runtimes: three nodes store a value, count one request, lose their leader, and print the value
 * and the count.
 */

import { startCluster } from "../../../src/index.ts";

const callOptions = { timeoutMs: 60_000 };
const cluster = await startCluster({ nodes: 3 });
try {
  await cluster.client.put("greeting", "hello", callOptions);
  const leader = await cluster.leader();
  // Without a request id, which would hide a second execution.
  await (await fetch(`${leader.httpUrl}/increment/visits`, { method: "POST" })).arrayBuffer();
  await leader.crash();
  for (const key of ["greeting", "visits"]) process.stdout.write(`${await cluster.client.getText(key, callOptions)}\n`);
} finally {
  await cluster.close();
}
