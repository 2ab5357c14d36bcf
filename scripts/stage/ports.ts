/**
 * @module
 * Finds free loopback ports.
 */

import { once } from "node:events";
import { createServer } from "node:net";

/** Below the ephemeral port range, so that no outgoing connection takes a port before the node binds it. */
const portsFrom = 20_000;
const portsTo = 32_000;

/** Distinct ports. Another process may take one before it is used; the node then reports the conflict. */
export async function freePorts(count: number): Promise<readonly number[]> {
  const ports = new Set<number>();
  for (let attempt = 0; ports.size < count; attempt++) {
    if (attempt > 1000) throw new Error(`no ${count} free ports`);
    const port = portsFrom + Math.floor(Math.random() * (portsTo - portsFrom));
    if (!ports.has(port) && (await isFree(port))) ports.add(port);
  }
  return [...ports];
}

/** The first of `count` consecutive free ports. */
export async function freePortRange(count: number): Promise<number> {
  for (let attempt = 0; attempt < 50; attempt++) {
    const [first = 0] = await freePorts(1);
    if (first + count > 65_535) continue;
    const row = Array.from({ length: count }, (_, at) => first + at);
    if ((await Promise.all(row.map(isFree))).every(Boolean)) return first;
  }
  throw new Error(`no ${count} free ports in a row`);
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  try {
    await once(server.listen(port, "127.0.0.1"), "listening");
  } catch {
    return false; // Any error means that the port is unusable.
  }
  await once(server.close(), "close");
  return true;
}
