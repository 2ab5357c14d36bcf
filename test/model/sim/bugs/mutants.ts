/**
 * @module
 * Mutation testing of the core and storage. Their tests or the simulator must kill each mutant. A survivor is
 * either harmless or a gap in the tests.
 */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Random } from "../random.ts";
import { ProjectCopy, type ScriptResult } from "./project-copy.ts";
import { knownSurvivors } from "./survivors.ts";

export interface MutantOptions {
  /** The number of mutants to draw with `sampleSeed`. */
  readonly sample: number;
  readonly sampleSeed: number;
  /** The number of sampled mutants to skip, because an earlier run has tried them. */
  readonly from: number;
  /** No mutant starts after this time. The output says where to continue. */
  readonly wallMsMax: number;
  /** The number of simulator seeds that a mutant must pass to survive. */
  readonly seeds: number;
  readonly out: (line: string) => void;
}

export interface Mutant {
  readonly file: string;
  /** 1-based. */
  readonly line: number;
  readonly before: string;
  readonly after: string;
}

/** Folders below `src`, each with the tests that should kill its mutants, fastest first. */
const targets = [
  { folder: "raft", specs: ["unit/raft", "model/paper", "model/scenarios", "model/properties/raft"] },
  { folder: "storage/log", specs: ["unit/storage/log", "unit/actors/log", "model/properties/storage"] },
  { folder: "storage/state", specs: ["unit/storage/state", "unit/actors/store", "model/properties/storage"] },
  { folder: "storage/snapshot", specs: ["unit/storage/snapshot", "unit/actors/store", "model/properties/storage"] },
  // Last: the others lie in it.
  { folder: "storage", specs: ["unit/storage", "unit/actors/store"] },
] as const;

const mutations: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  [/ <= /g, " < "],
  [/ < /g, " <= "],
  [/ >= /g, " > "],
  [/ > /g, " >= "],
  [/ === /g, " !== "],
  [/ !== /g, " === "],
  [/ && /g, " || "],
  [/ \|\| /g, " && "],
  [/ \+ 1\b/g, ""],
  [/ - 1\b/g, ""],
  [/\bMath\.min\(/g, "Math.max("],
  [/\bMath\.max\(/g, "Math.min("],
  [/\btrue\b/g, "false"],
  [/\bfalse\b/g, "true"],
];

/** A call, an assignment or a return without a value, on a line of its own or after a condition. */
const statement = /^\s+(?:if \(.*\) )?(?!const |let |return |throw |assert\()[\w.#?]+(\(.*\)| [-+]?= .*);$/;
/** Comments, imports, types and assertions. */
const untouched = /^\s*(\/\/|\*|\/\*|import |export \{|(export )?type |\| |case |assert\()|\breadonly \w+\??: /;
const wrappedAssertion = /^( *)assert\($.*?^\1\);$/gms;
/** Milliseconds that the tests, and after them the simulator, may take for one mutant. */
const oneWallMsMax = 90_000;

type MutantResult = "tests" | "simulator" | "too long" | "SURVIVES";

/**
 * Returns the fraction of the tried mutants that were killed. A timeout counts as a kill, and is reported as a timeout.
 * Throws if the unmodified code fails, because every mutant would then count as killed.
 */
export async function tryMutants(options: MutantOptions): Promise<number> {
  const { out, sample, sampleSeed, from, wallMsMax } = options;
  const copy = new ProjectCopy();
  const results: MutantResult[] = [];
  let unexplained = 0;
  try {
    const all = ["raft", "storage"].flatMap((folder) => mutantsOf(copy, folder));
    const chosen = new Random(sampleSeed, "mutants").some(all, sample);
    out(`${chosen.length} of ${all.length} mutants, drawn with --first ${sampleSeed}`);
    await checkBaseline(copy, options);
    const endsAt = performance.now() + wallMsMax;
    for (const mutant of chosen.slice(from)) {
      if (performance.now() >= endsAt) break;
      const result = await testMutant(copy, mutant, options);
      results.push(result);
      const why = result === "SURVIVES" ? reasonFor(mutant) : undefined;
      if (result === "SURVIVES" && why === undefined) unexplained += 1;
      const number = `${from + results.length}`.padStart(4);
      out(`${number} ${result.padEnd(10)} ${describeMutant(mutant)}${why === undefined ? "" : `  (${why})`}`);
    }
    if (from + results.length < chosen.length) out(`continue with --from ${from + results.length}`);
    return report(results, unexplained, out);
  } finally {
    copy.remove();
  }
}

function report(results: readonly MutantResult[], unexplained: number, out: MutantOptions["out"]): number {
  const survivors = results.filter((result) => result === "SURVIVES").length;
  const share = results.length === 0 ? 1 : (results.length - survivors) / results.length;
  out(
    `${results.length - survivors} of ${results.length} mutants were killed: ${(100 * share).toFixed(1)} %; ` +
      `${unexplained} of ${survivors} survivors are unexplained`,
  );
  return share;
}

function mutantsOf(copy: ProjectCopy, folder: string): Mutant[] {
  const directory = join("src", folder);
  const files = readdirSync(join(copy.directory, directory), { encoding: "utf8", recursive: true }).filter((name) =>
    name.endsWith(".ts"),
  );
  return files.sort().flatMap((name) => {
    const file = join(directory, name);
    return copy
      .read(file)
      .replace(wrappedAssertion, (lines) => lines.replace(/.+/g, ""))
      .split("\n")
      .flatMap((text, at) => mutationsOf(text).map((after) => ({ file, line: at + 1, before: text, after })));
  });
}

/** The mutations of one line. */
export function mutationsOf(line: string): string[] {
  if (untouched.test(line)) return [];
  const changes: string[] = [];
  for (const [pattern, replacement] of mutations) {
    for (const { index, 0: found } of line.matchAll(pattern)) {
      changes.push(line.slice(0, index) + replacement + line.slice(index + found.length));
    }
  }
  if (statement.test(line)) changes.push("");
  return changes;
}

async function checkBaseline(copy: ProjectCopy, options: MutantOptions): Promise<void> {
  for (const { folder, specs } of targets)
    if (hasFailed(await runTests(copy, specs))) throw new Error(`the tests of src/${folder} fail without any change`);
  if (hasFailed(await simulate(copy, options)))
    throw new Error(
      `a seed of the simulator fails without any change: take another --first than ${options.sampleSeed}`,
    );
}

function runTests(copy: ProjectCopy, specs: readonly string[]): Promise<ScriptResult> {
  const patterns = specs.flatMap((spec) => ["--spec", `test/${spec}/**/*.test.ts`]);
  const mocha = ["--timeout", "10000", "--bail", ...patterns];
  return copy.run("node_modules/mocha/bin/mocha.js", mocha, oneWallMsMax);
}

function simulate(copy: ProjectCopy, { seeds, sampleSeed }: MutantOptions): Promise<ScriptResult> {
  const simulation = ["--seeds", `${seeds}`, "--first", `${sampleSeed}`, "--once", "--brief"];
  return copy.run("test/model/sim/main.ts", simulation, oneWallMsMax);
}

async function testMutant(copy: ProjectCopy, mutant: Mutant, options: MutantOptions): Promise<MutantResult> {
  const lines = copy.read(mutant.file).split("\n");
  lines[mutant.line - 1] = mutant.after;
  const target = targets.find(({ folder }) => mutant.file.startsWith(join("src", folder)));
  return copy.with(mutant.file, lines.join("\n"), async () => {
    const tested = await runTests(copy, target?.specs ?? []);
    if (hasFailed(tested)) return tested.code === null ? "too long" : "tests";
    const simulated = await simulate(copy, options);
    if (hasFailed(simulated)) return simulated.code === null ? "too long" : "simulator";
    return "SURVIVES";
  });
}

function hasFailed({ code }: ScriptResult): boolean {
  return code !== 0;
}

/** Why a survivor is harmless, if that is known. */
function reasonFor({ file, before, after }: Mutant): string | undefined {
  const path = file.replace(/^src\//, "").replace(/\.ts$/, "");
  return knownSurvivors.find(
    (known) => known.file === path && known.before === before.trim() && known.after === after.trim(),
  )?.why;
}

function describeMutant({ file, line, before, after }: Mutant): string {
  const location = `${file.replace(/^src\//, "")}:${line}`;
  return after === "" ? `${location}  without  ${before.trim()}` : `${location}  ${after.trim()}`;
}
