/**
 * @module
 * Times an import: many children, and then a last step. It is a batch on Balsa, and a flow on BullMQ.
 */

import type { LogProgress } from "../../stage/progress-log.ts";
import { median } from "../../stage/table.ts";
import { alternate, ratioOf, type Variant } from "../recipes/pairs.ts";
import { markdown } from "../report.ts";
import { formatSpread } from "../spread.ts";
import type { Sample } from "./queue-server.ts";
import { get } from "./queues.ts";
import type { Setup } from "./setups.ts";

const children = 500;
const concurrency = 16;
const pairsPerRound = 8;
/** Imports before the first pair, so that V8 has optimized the instances. */
const warmUpsPerRound = 10;

/** Balsa's setup comes first. Throws unless each child has run once. */
export async function compareImports(setups: readonly Setup[], rounds: number, log: LogProgress): Promise<string> {
  const ports = setups.flatMap(({ client }) => client.ports);
  await Promise.all(ports.map((port) => get(port, `/start/rows/work/${concurrency}`)));
  let imports = 0;
  const runImport = ({ client }: Setup) => get(client.ports[0] ?? 0, `/import/${++imports}/${children}`);
  log("warming up");
  for (const setup of setups) for (let done = 0; done < rounds * warmUpsPerRound; done++) await runImport(setup);
  const variants = setups.map(
    (setup): Variant => ({
      pids: setup.nodes.map(({ pid }) => pid),
      turn: (measure) => measure("import", 1, () => runImport(setup)),
    }),
  );
  const measured = await alternate(variants, rounds * pairsPerRound, log);
  const runs = (await Promise.all(ports.map((port) => get<Sample[]>(port, "/stop")))).flat().length;
  if (runs !== imports * children) throw new Error(`${runs} children have run, of ${imports * children}`);

  const [slices = [], baseline = []] = measured.map((each) => each.get("import"));
  const title = `an import of ${children} children`;
  const times = [slices, baseline].map((each) => median(each.map(({ perSecond }) => 1_000 / perSecond)).toFixed(0));
  const ratios = (["perSecond", "nodesMs"] as const).map((figure) =>
    formatSpread(ratioOf({ title, slices, baseline }, figure)),
  );
  const table = markdown([
    ["", "Balsa, ms", "BullMQ, ms", "ratio of rates", "ratio of CPU time"],
    [title, ...times, ...ratios],
  ]);
  return `${table}\nA ratio is the median of ${slices.length} pairs, with its 95 % confidence interval.\n`;
}
