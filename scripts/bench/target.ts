/**
 * @module
 * The HTTP scenarios of `--against`, and the keys that are loaded first.
 */

import { cycleKeys, type Scenario } from "../stage/load/scenario.ts";
import { formatCount } from "../stage/table.ts";

export const valueBytes = 256;
const value: string = "v".repeat(valueBytes);
/** Warm-up before a scenario's first measurement, so that the JIT has compiled its code. */
const warmUpSeconds = 3;
/** Longer, because a put runs through every thread of three nodes. */
const putWarmUpSeconds = 10;
const prefillBatch = 2_500;

export interface Target {
  readonly name: string;
  readonly scenario: Scenario;
}

/** `leader` and `follower` are `http://host:port`. */
export function targetsAt({ leader, follower }: Readonly<Record<"leader" | "follower", string>>): readonly Target[] {
  const get = { method: "GET", path: "/key/cycle-", query: "", keys: "cycle", body: "" } as const;
  const put: Scenario = { origin: leader, method: "PUT", path: "/key/new-", query: "", keys: "new", body: value };
  return [
    { name: "put, new keys", scenario: put },
    {
      name: `put over ${formatCount(cycleKeys)} keys`,
      scenario: { ...put, path: "/key/cycle-", keys: "cycle" },
    },
    { name: "get, linearizable, leader", scenario: { ...get, origin: leader } },
    { name: "get, linearizable, follower", scenario: { ...get, origin: follower } },
    { name: "get, stale", scenario: { ...get, origin: follower, query: "?level=stale" } },
  ];
}

export function isPut({ method }: Scenario): boolean {
  return method === "PUT";
}

/** Seconds. */
export function warmUpOf(scenario: Scenario): number {
  return isPut(scenario) && scenario.keys === "new" ? putWarmUpSeconds : warmUpSeconds;
}

/** Puts the keys of the `cycle` pattern. */
export async function prefill(url: string): Promise<void> {
  for (let from = 0; from < cycleKeys; from += prefillBatch) {
    const keys = Array.from(
      { length: Math.min(prefillBatch, cycleKeys - from) },
      (_, at) => [`cycle-${from + at}`, value] as const,
    );
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify(Object.fromEntries(keys));
    const response = await fetch(`${url}/key`, { method: "POST", headers, body });
    if (response.status !== 200) throw new Error(`filling the store: ${response.status} ${await response.text()}`);
  }
}
