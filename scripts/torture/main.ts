/**
 * @module
 * `npm run torture -- --minutes M [--seed S] [--nodes N] [--only TEXT]`: whether nodes can be trusted with their disks.
 */

import { spawn, spawnSync } from "node:child_process";
import { parseArgs } from "node:util";
import { messageOf } from "../../src/base/errors/caught.ts";
import { describeMachine } from "../stage/machine-load.ts";
import { withProgressLog } from "../stage/progress-log.ts";
import { Stage } from "../stage/stage.ts";
import { probe } from "./abilities.ts";
import { cutWithoutSyncs } from "./control.ts";
import { damages } from "./damages.ts";
import { type Findings, faultOf, isSound, renderFindings } from "./report.ts";
import type { Damage } from "./scene.ts";
import { type Outcome, Torture } from "./torture.ts";

const usage = `npm run torture [-- --minutes M --seed S --nodes 3|5 --only TEXT]

Damages real nodes in a temporary folder. After each damage, every acknowledged write is read on every node.
Values of up to 1 MB are overwritten meanwhile, and compared whole: current, at past revisions, and listed.
The exit code is 1 if a write was lost, a value was wrong, space was not reclaimed, or a node neither recovered
nor said what to do. A rollback that no running node can detect is counted separately. As a control, a power
cut without syncs has to lose data.

The report counts how often a node warned (noticed), and how often all recovered by themselves (unaided).
"votes again" is the median time until every damaged node voted.

Disks and power cuts need root, unshare and loop devices on Linux. Failing disks need a C compiler.
What this machine cannot do is skipped, and the report says why.

  --minutes  how long damages are done (10)
  --seed     repeats the draws of another run
  --nodes    three or five (3)
  --only     those damages whose name has this text:
${damages.map(({ name }) => `             ${name}\n`).join("")}`;

/** A private mount namespace, whose mounts disappear with the process. */
const ownMounts = ["unshare", "--mount", "--propagation", "private"] as const;
const isInside = "BALSA_OWN_MOUNTS";

interface Options {
  readonly minutes: number;
  readonly seed: number;
  readonly nodes: number;
  readonly only: string;
}

function parse(args: readonly string[]): Options | "help" {
  const text = { type: "string" } as const;
  const options = {
    minutes: text,
    seed: text,
    nodes: text,
    only: text,
    help: { type: "boolean", short: "h" },
  } as const;
  const { values } = parseArgs({ args: [...args], options });
  if (values.help === true) return "help";
  const minutes = Number(values.minutes ?? 10);
  const seed = Number(values.seed ?? Math.floor(Math.random() * 2 ** 32));
  const nodes = Number(values.nodes ?? 3);
  if (!(minutes > 0)) throw new RangeError("--minutes is a number above 0");
  if (!Number.isSafeInteger(seed)) throw new RangeError("--seed is a whole number");
  if (nodes !== 3 && nodes !== 5) throw new RangeError("--nodes is 3 or 5");
  const only = values.only ?? "";
  if (!damages.some(({ name }) => name.includes(only))) throw new RangeError(`no damage has ${only} in its name`);
  return { minutes, seed, nodes, only };
}

/** Reruns this command in a private mount namespace, and forwards signals to it. */
async function runInside(): Promise<number> {
  const [program, ...args] = [...ownMounts, process.execPath, import.meta.filename, ...process.argv.slice(2)];
  const env = { ...process.env, [isInside]: "1" };
  const child = spawn(program, args, { stdio: "inherit", env });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => child.kill(signal));
  return await new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("exit", (code) => resolve(code ?? 1));
  });
}

/** Returns the exit code: 1 if an acknowledged write was lost, or a node neither recovered nor gave advice. */
async function torture(options: Options): Promise<number> {
  process.stderr.write(`${await describeMachine()}\nseed ${options.seed}\n`);
  const findings = await withProgressLog((log) => run(options, new Stage(undefined, log)));
  process.stdout.write(`${renderFindings(findings)}seed ${options.seed}\n`);
  return isSound(findings) ? 0 : 1;
}

/** An error that ends the run early becomes a finding, so that the earlier findings are not lost. */
async function run({ minutes, seed, nodes, only }: Options, stage: Stage): Promise<Findings> {
  const abilities = probe(stage.directory, process.env[isInside] !== undefined);
  const lacks = ({ needs }: Damage): boolean => needs.some((ability) => abilities.missing.has(ability));
  const chosen = damages.filter(({ name }) => name.includes(only));
  const possible = chosen.filter((damage) => !lacks(damage));
  const torture = new Torture(stage, { nodeCount: nodes, seed, abilities, damages: possible });
  const outcomes: Outcome[] = [];
  const skipped = chosen.filter(lacks).map(({ name, needs }) => {
    const why = needs.flatMap((ability) => abilities.missing.get(ability) ?? []);
    return `${name}: ${why.join("; ")}`;
  });
  try {
    for (const endAt = performance.now() + minutes * 60_000; performance.now() < endAt && possible.length > 0;) {
      const outcome = await torture.next();
      outcomes.push(outcome);
      const fault = faultOf(outcome);
      if (fault !== null) stage.log(`FAULT: ${fault}`);
    }
    const lostInTheEnd = await torture.lostInTheEnd();
    const hasCut = outcomes.some(({ damage }) => damage.target === "machine");
    const control = hasCut && !abilities.missing.has("disk faults") ? await cutWithoutSyncs(stage, abilities) : null;
    return { outcomes, skipped, coverage: torture.coverage, lostInTheEnd, control, end: null };
  } catch (cause) {
    return { outcomes, skipped, coverage: torture.coverage, lostInTheEnd: 0, control: null, end: messageOf(cause) };
  } finally {
    await torture.close();
    await stage.close();
  }
}

async function main(): Promise<number> {
  try {
    const options = parse(process.argv.slice(2));
    if (options === "help") {
      process.stdout.write(usage);
      return 0;
    }
    const [program, ...args] = ownMounts;
    const canMount = spawnSync(program, [...args, "true"]).status === 0;
    return canMount && process.env[isInside] === undefined ? await runInside() : await torture(options);
  } catch (cause) {
    process.stderr.write(`${messageOf(cause)}\n`);
    return 2;
  }
}

process.exit(await main());
