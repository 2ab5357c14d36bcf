/**
 * @module
 * `npm run compare-etcd [-- --seed N --seeds N --steps N]`: sends random requests to etcd and to Balsa, and prints where
 * their responses differ. Exits 1 if they do, and 2 if it cannot run.
 */

import { parseArgs } from "node:util";
import { findEtcd } from "../../../scripts/stage/etcd.ts";
import { renderTable } from "../../../scripts/stage/table.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { compareWithEtcd } from "./compare.ts";

async function main(): Promise<number> {
  const text = { type: "string" } as const;
  const { values } = parseArgs({ options: { seed: text, seeds: text, steps: text } });
  const [first, seeds] = [countOf(values.seed ?? "1"), countOf(values.seeds ?? "10")];
  const steps = countOf(values.steps ?? "2000");
  const etcd = await findEtcd();
  if ("problem" in etcd) throw new Error(etcd.problem);
  const responses = new Map<string, number>();
  let differences = 0;
  for (let seed = first; seed < first + seeds; seed++) {
    const outcome = await compareWithEtcd(seed, steps);
    for (const [kind, count] of outcome.responses) responses.set(kind, (responses.get(kind) ?? 0) + count);
    differences += outcome.differences.length;
    process.stdout.write(`seed ${seed}: ${outcome.differences.length} differences\n`);
    for (const difference of outcome.differences) process.stdout.write(`${difference}\n`);
  }
  const rows = [...responses.keys()].sort().map((kind) => [kind, String(responses.get(kind))]);
  process.stdout.write(`${renderTable(rows)}${differences} differences from etcd ${etcd.version}\n`);
  return differences === 0 ? 0 : 1;
}

function countOf(value: string): number {
  if (/^[1-9]\d{0,8}$/.test(value)) return Number(value);
  throw new Error(`${JSON.stringify(value)} is not a whole number from 1`);
}

process.exitCode = await main().catch((cause: unknown) => {
  process.stderr.write(`${messageOf(cause)}\n`);
  return 2;
});
