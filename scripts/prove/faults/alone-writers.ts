/**
 * @module
 * Changes a few keys in every way, for `linearizable:alone`. As a program, it does so at the URL in its argument until
 * its stdin ends, and prints its writes.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import type { Recorded } from "../../history/json-lines.ts";
import { Random } from "../../stage/random.ts";

export const prefix = "alone/";
/** Writers seldom replace these, so their leases end by themselves. */
const leasedKeys = [`${prefix}ttl/0`, `${prefix}ttl/1`];
const busyKeys = Array.from({ length: 24 }, (_, at) => `${prefix}${at % 6}/${at}`);
export const keys: readonly string[] = [...busyKeys, ...leasedKeys];

/** The same for all processes of a machine. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

type Write = (client: BalsaClient, key: string, value: string, random: Random) => Promise<{ revision: number }>;

const writes: readonly Write[] = [
  (client, key, value) => client.put(key, value),
  (client, key, value) => client.put(key, Buffer.from(value)),
  (client, key, value) => client.txn({ then: [{ put: { key, value } }] }),
  (client, key, value, random) => client.put(key, value, { expires: new Date(Date.now() + random.below(50)) }),
  (client, key) => client.delete(key),
  (client, key) => client.deleteRange({ prefix: key.slice(0, key.lastIndexOf("/") + 1) }),
  async (client, key, value) => {
    const { id } = await client.leases.grant("1m");
    await client.put(key, value, { lease: id });
    await client.leases.revoke(id);
    return { revision: client.revision };
  },
  (client, _, value, random) => {
    const key = leasedKeys[random.below(leasedKeys.length)] ?? "";
    return client.txn({
      if: [{ key, target: "version", op: "=", operand: 0 }],
      then: [{ put: { key, value, ttl: "1s" } }],
    });
  },
];

/** Only the times and revisions of the result mean anything: the store's history has what was written. */
export async function writeUntil(signal: AbortSignal, client: BalsaClient, name: string): Promise<Recorded[]> {
  const random = new Random(Date.now() + process.pid + name.length);
  const recorded: Recorded[] = [];
  while (!signal.aborted) {
    const key = busyKeys[random.below(busyKeys.length)] ?? "";
    const from = machineMs();
    const result = await writes[random.below(writes.length)]?.(client, key, `${name} ${recorded.length}`, random);
    const revision = result?.revision ?? 0;
    recorded.push({ process: name, key, do: "delete", from, to: machineMs(), outcome: "ok", revision });
    await sleep(random.below(10));
  }
  return recorded;
}

if (import.meta.main) {
  const ended = new AbortController();
  process.stdin.on("end", () => ended.abort()).resume();
  await using client = new BalsaClient({ endpoints: process.argv.slice(2) });
  process.stdout.write(JSON.stringify(await writeUntil(ended.signal, client, "sibling")));
}
