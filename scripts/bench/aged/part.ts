/**
 * @module
 * The part `aged`: whether a call costs more on a store with many deleted keys, or with an old history. The node runs
 * in this process, whose CPU time is exact to the microsecond.
 */

import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { BalsaClient, startNode } from "../../../src/index.ts";
import type { Stage } from "../../stage/stage.ts";
import { median } from "../../stage/table.ts";
import type { Comparison } from "../comparison.ts";
import { markdown } from "../report.ts";
import { settle } from "../settle.ts";
import { type AgedCase, type Scenario, type Side, scenarios } from "./cases.ts";
import { startOldHistory } from "./old-history.ts";

/** A call takes milliseconds, so each round has several. */
const callsPerRound = 3;
const sides: readonly Side[] = ["fresh", "aged"];

export interface AgedResult extends Pick<AgedCase, "title" | "ratioMax"> {
  /** The CPU time of each call. */
  readonly ms: Readonly<Record<Side, readonly number[]>>;
}

export async function benchAged(stage: Stage, options: { keys: number; rounds: number }): Promise<Comparison> {
  const results: AgedResult[] = [];
  for (const scenario of scenarios)
    results.push(...(await measureScenario(stage, scenario, Math.ceil(options.keys / 5), options.rounds)));
  const calls = options.rounds * callsPerRound;
  results.push(await measureCase(await startOldHistory(stage, calls), calls));
  return renderAged(results);
}

/** It does not hold if a ratio exceeds its limit. */
export function renderAged(results: readonly AgedResult[]): Comparison {
  let holds = true;
  const rows = results.map(({ title, ratioMax, ms }) => {
    const [fresh, aged] = [median(ms.fresh), median(ms.aged)];
    const isSlow = ratioMax !== null && aged > ratioMax * fresh;
    holds &&= !isSlow;
    const figures = [fresh, aged, ms.aged[0] ?? Number.NaN, aged / fresh].map((each) => each.toFixed(1));
    return [isSlow ? `${title}: **more than ${ratioMax} times**` : title, ...figures];
  });
  return { text: markdown([["milliseconds", "fresh", "aged", "aged, first call", "× fresh"], ...rows]), holds };
}

async function measureScenario(
  stage: Stage,
  scenario: Scenario,
  deleted: number,
  rounds: number,
): Promise<AgedResult[]> {
  const data = mkdtempSync(join(stage.directory, "aged-"));
  const node = await startNode({ data, begin: { kind: "bootstrap" }, http: "127.0.0.1:0", raft: "127.0.0.1:0" });
  const client = new BalsaClient({ endpoints: [node.httpUrl], timeoutMs: 60_000 });
  try {
    await node.ready();
    const results: AgedResult[] = [];
    for (const each of await scenario(client, deleted)) {
      stage.log(each.title);
      await settle([process.pid]);
      results.push(await measureCase(each, rounds * callsPerRound));
    }
    return results;
  } finally {
    client.close();
    await node.close();
  }
}

async function measureCase({ title, ratioMax, prepare, call }: AgedCase, calls: number): Promise<AgedResult> {
  const ms: Record<Side, number[]> = { fresh: [], aged: [] };
  for (let at = 0; at < calls; at++) {
    for (const side of sides) {
      await prepare?.(side);
      const before = process.cpuUsage();
      await call(side);
      const { user, system } = process.cpuUsage(before);
      ms[side].push((user + system) / 1000);
    }
  }
  return { title, ratioMax, ms };
}
