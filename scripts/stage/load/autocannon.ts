/**
 * @module
 * Generates load with autocannon in a child process, if wrk is not installed. It uses more CPU than wrk.
 */

import { createRequire } from "node:module";
import { runInGroup } from "../child.ts";
import { connections, cycleKeys, firstKey, type LoadTool, type Measurement, type Scenario } from "./scenario.ts";

const thisFile = import.meta.filename;

export const autocannonTool: LoadTool = {
  name: "autocannon",
  async measure(scenario, at, seconds) {
    const stdout = await runInGroup(process.execPath, [thisFile, JSON.stringify({ scenario, at, seconds })]);
    const measured: Measurement = JSON.parse(stdout);
    return measured;
  },
};

/** The arguments of the child process. */
interface LoadRun {
  readonly scenario: Scenario;
  readonly at: number;
  readonly seconds: number;
}

interface RequestShape {
  readonly method: string;
  path?: string;
  body?: string;
}

interface Result {
  readonly duration: number;
  readonly errors: number;
  readonly non2xx: number;
  readonly "2xx": number;
  readonly latency: { readonly p50: number; readonly p99: number };
}

/** The part of autocannon's interface that is used; the package has no types of its own. */
type Autocannon = (options: {
  readonly url: string;
  readonly connections: number;
  readonly duration: number;
  readonly requests: readonly (RequestShape & { readonly setupRequest: (request: RequestShape) => RequestShape })[];
}) => Promise<Result>;

async function generateLoad({ scenario, at, seconds }: LoadRun): Promise<Measurement> {
  const autocannon: Autocannon = createRequire(import.meta.url)("autocannon");
  let next = firstKey(at);
  const setupRequest = (request: RequestShape): RequestShape => {
    next += 1;
    const id = scenario.keys === "cycle" ? next % cycleKeys : next;
    const path = `${scenario.path}${scenario.keys === "none" ? "" : id}${scenario.query}`;
    return scenario.body === "" ? { ...request, path } : { ...request, path, body: scenario.body };
  };
  const requests = [{ method: scenario.method, setupRequest }];
  const result = await autocannon({
    url: scenario.origin,
    connections: scenario.connections ?? connections,
    duration: seconds,
    requests,
  });
  return {
    succeeded: result["2xx"],
    perSecond: result["2xx"] / result.duration,
    p50Ms: result.latency.p50,
    p99Ms: result.latency.p99,
    failed: result.errors + result.non2xx,
  };
}

if (import.meta.main) {
  const loadRun: LoadRun = JSON.parse(process.argv[2] ?? "{}");
  process.stdout.write(JSON.stringify(await generateLoad(loadRun)));
}
