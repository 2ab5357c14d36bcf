/**
 * @module
 * Generates load with wrk on one thread. It is the cheapest tool, which leaves most of the CPU to the nodes.
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Child, runInGroup } from "../child.ts";
import { autocannonTool } from "./autocannon.ts";
import { connections, cycleKeys, firstKey, type LoadTool, type Measurement, type Scenario } from "./scenario.ts";

/** wrk if it is on the PATH, otherwise autocannon. `directory` holds wrk's scripts. */
export async function findLoadTool(directory: string): Promise<LoadTool> {
  const version = await new Child("wrk", ["-v"]).finish().catch(() => null);
  // It prints its version and exits 1.
  const found = version?.stdout.startsWith("wrk ") === true;
  return found
    ? { name: "wrk", measure: (scenario, at, seconds) => measure(directory, scenario, at, seconds) }
    : autocannonTool;
}

async function measure(directory: string, scenario: Scenario, at: number, seconds: number): Promise<Measurement> {
  const script = join(directory, `wrk-${new URL(scenario.origin).port}.lua`);
  writeFileSync(script, luaOf(scenario, at));
  const load = ["-t1", `-c${scenario.connections ?? connections}`, `-d${seconds}s`];
  const stdout = await runInGroup("wrk", [...load, "--timeout", "10s", "-s", script, scenario.origin]);
  const [, requests, microseconds, status, socket, p50, p99] =
    /^RESULT (\d+) (\d+) (\d+) (\d+) (\d+) (\d+)$/m.exec(stdout) ?? [];
  if (requests === undefined) throw new Error(`wrk printed no result: ${stdout}`);
  const succeeded = Number(requests) - Number(status);
  return {
    succeeded,
    perSecond: succeeded / (Number(microseconds) / 1e6),
    p50Ms: Number(p50) / 1_000,
    p99Ms: Number(p99) / 1_000,
    failed: Number(status) + Number(socket),
  };
}

function luaOf({ method, path, query, keys, body }: Scenario, at: number): string {
  return `
local n = ${firstKey(at)}
local body = ${body === "" ? "nil" : JSON.stringify(body)}
request = function()
  n = n + 1
  local id = ${keys === "cycle" ? `n % ${cycleKeys}` : "n"}
  local path = ${JSON.stringify(path)} .. ${keys === "none" ? '""' : 'string.format("%d", id)'} .. ${JSON.stringify(query)}
  return wrk.format(${JSON.stringify(method)}, path, nil, body)
end
done = function(summary, latency)
  local e = summary.errors
  io.write(string.format("RESULT %d %d %d %d %d %d\\n", summary.requests, summary.duration, e.status,
    e.connect + e.read + e.write + e.timeout, latency:percentile(50), latency:percentile(99)))
end
`;
}
