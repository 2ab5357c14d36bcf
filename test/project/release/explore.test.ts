import { mkdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { type Deviation, DryRunner } from "../../../scripts/explore/dry-runner.ts";
import { type Progress, readProgress, SavingRunner, writeProgress } from "../../../scripts/explore/progress.ts";
import { type ReleaseSearch, searchForRelease, type TimedStep } from "../../../scripts/explore/release.ts";
import { changedLines, essentials, scopes } from "../../../scripts/explore/scopes.ts";
import { installTools, partsOf } from "../../../scripts/explore/steps.ts";
import { choose, experiments } from "../../../scripts/prove/main.ts";
import { positionOf, releases } from "../../../scripts/release/releases.ts";
import { seededTests } from "../../../scripts/test-suites.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

const tools = installTools("tools");
const prove = (name: string): string => `npm run prove -- ${name}`;
const change = (lines: number, ...folders: readonly string[]): string =>
  folders.map((folder) => `${lines}\t0\t${folder}/file.ts\0`).join("");
const everywhere = change(10, ...scopes.flatMap(({ folders }) => folders));

async function search(options: Partial<ReleaseSearch>, deviationOf?: (step: TimedStep) => Deviation) {
  const runner = new DryRunner(deviationOf);
  const defaults = { seed: 7, tools, lastRelease: "0.11.0", hasReleasedData: true, position: 0, numstat: everywhere };
  const report = await searchForRelease({ ...defaults, ...options }, runner);
  const { runs } = runner;
  return { report, runs, names: runs.map(({ name }) => name), lines: report.lines(7, runner.now()), end: runner.now() };
}

describe("the scopes of the experiments", () => {
  it("cover each experiment that not every release runs", () => {
    const covered = [...scopes.map(({ name }) => name), ...Object.keys(essentials), "soak", "upgrade"];
    expect(covered).to.have.members(experiments.map(({ name }) => name));
  });

  it("name folders that exist", () => {
    for (const { name, folders } of scopes) {
      expect(folders, name).not.to.have.length(0);
      for (const folder of folders)
        expect(statSync(folder, { throwIfNoEntry: false })?.isDirectory(), `${name}: ${folder}`).to.equal(true);
    }
  });

  it("count each changed line below their folders once", () => {
    const numstat = ["3\t4\tsrc/kv/rows/a.ts", "-\t-\tsrc/kv/b.png", "50\t0\tsrc/kv-other/c.ts", ""].join("\0");
    expect(changedLines(numstat, ["src/kv", "src/kv/rows"])).to.equal(8);
  });

  it("count no Markdown", () => {
    expect(changedLines(`900\t0\tsrc/auto/DESIGN.md\0${change(30, "src/auto")}`, ["src/auto"])).to.equal(30);
  });
});

describe("the search before a release", () => {
  it("runs the first stage beside the soak, and the second one step at a time", async () => {
    const { runs, names, report } = await search({});
    const second = names.indexOf(prove("linearizable"));
    const [soak, ...beside] = runs.slice(0, second);
    expect(soak?.name).to.equal(prove("soak"));
    expect(beside.at(-1)?.end).to.be.at.most(soak?.end ?? 0);
    const scripts = new Set(beside.map(({ name }) => /npm run (\S+)/.exec(name)?.[1] ?? name));
    expect([...scripts]).to.deep.equal([tools.name, "install-check", "test", "sim", "sim:auto", "torture"]);
    expect(names[second + 7]).to.equal(prove("upgrade:0.11.0"));
    expect(names[second + 8]).to.match(/^ALL=1 npm run test -- \S+released\.ts/);
    expect(names[second + 9]).to.match(/^npm run fuzz /);
    for (let at = second; at < runs.length; at++)
      expect(runs[at]?.start, names[at]).to.equal(Math.max(...runs.slice(0, at).map(({ end }) => end)));
    expect(report.failed).to.deep.equal([]);
  });

  it("runs the experiments on consensus in every version, whatever has changed, also on slow cores", async () => {
    const wanted = ["linearizable", "failover", "heal", "membership", "partitions", "stalls", "exactly-once"].map(
      prove,
    );
    for (const numstat of ["", everywhere, change(900, "src/auto")]) {
      for (let position = 0; position < 10; position++) {
        const { names } = await search({ position, numstat }, ({ seconds }) => ({ seconds: seconds * 1.1 }));
        const from = names.indexOf(prove("linearizable"));
        expect(names.slice(from, from + wanted.length)).to.deep.equal(wanted);
      }
    }
  });

  it("builds in no step", async () => {
    const programs: string[] = [];
    await search({}, ({ name, command }) => {
      if (name !== tools.name) programs.push(command.join(" "));
      return {};
    });
    expect(programs).not.to.have.length(0);
    for (const program of programs)
      expect(program).to.match(/^(env \S+ )?node (--\S+ )?(scripts|test)\/\S+\.ts\b[^&]*$/);
  });

  it("prefers the experiments with the most changed lines", async () => {
    const numstat = change(1, "src/server/cache") + change(900, "src/etcd") + change(20, "scripts/deploy");
    const { names } = await search({ numstat });
    const from = names.findIndex((name) => name.startsWith("npm run fuzz")) + 1;
    expect(names.slice(from, from + 4)).to.deep.equal(["etcd", "deploy", "cache", "quickstart"].map(prove));
  });

  it("reaches every experiment in any ten successive versions, whatever has changed", async () => {
    // These changes fill the time without selecting `auto`, which is longer than the rotation's 15 minutes.
    const besideAuto = change(1, "src/storage/state", "src/storage/disk", "src/actors/transport", "src/client");
    for (const numstat of ["", everywhere, besideAuto]) {
      const versions: (readonly string[])[] = [];
      for (let position = 0; position < 20; position++) versions.push((await search({ position, numstat })).names);
      for (let first = 0; first < 10; first++)
        expect(versions.slice(first, first + 10).flat()).to.include.members(scopes.map(({ name }) => prove(name)));
    }
  });

  it("gives successive versions successive positions", () => {
    const versions = [...releases.map(({ version }) => version), "999.0.0"];
    expect(versions.map(positionOf)).to.deep.equal([...versions.keys()]);
  });

  it("ends within 120 minutes, however slow its steps are, and whether or not they fail", async () => {
    for (const factor of [0.5, 1, 1.1, 1.5, 3, Number.POSITIVE_INFINITY]) {
      for (const outcome of ["passed", "failed"] as const) {
        for (let position = 0; position < 10; position++) {
          const { end } = await search({ position }, ({ seconds }) => ({ seconds: seconds * factor, outcome }));
          expect(end, `${factor} times as slow, ${outcome}, at ${position}`).to.be.at.most(120 * 60);
        }
      }
    }
  });

  it("names each experiment that it has left out, and what a step has skipped", async () => {
    const { names, lines } = await search({}, ({ name }) => (name === prove("soak") ? { skipped: ["no root"] } : {}));
    const leftOut = lines.flatMap((line) => /^left out: (npm .*) \(/.exec(line)?.[1] ?? []);
    expect(leftOut).not.to.have.length(0);
    expect(leftOut).to.have.members(scopes.map(({ name }) => prove(name)).filter((name) => !names.includes(name)));
    expect(lines).to.include(`skipped: ${prove("soak")}: no root`);
  });

  it("repeats a failed installation or test suite alone, and counts it only if it fails again", async () => {
    const flaky = "npm run install-check";
    const broken = "TEST_SEED=7 npm run test -- --seeded";
    const failures = [flaky, broken, broken];
    const { runs, lines } = await search({}, ({ name }) => {
      if (failures[0] !== name) return {};
      failures.shift();
      return { outcome: "failed" };
    });
    expect(runs.findLast(({ name }) => name === flaky)?.start).to.equal(runs[0]?.end);
    expect(lines.slice(-3, -1)).to.deep.equal([`passed only alone: ${flaky}`, `failed: ${broken}`]);
    expect(lines.at(-1)).to.match(/^1 failed with TEST_SEED=7, in 1\d\d minutes$/);
  });

  it("counts a failure of torture, a simulator or an experiment, even if it would not repeat", async () => {
    const searches = (await search({})).names.filter((name) => /^npm run (torture|sim|prove|fuzz)/.test(name));
    expect(searches.filter((name) => /torture|sim/.test(name))).to.have.length(8);
    for (const failing of searches) {
      const once = new Set([failing]);
      const { report } = await search({}, ({ name }) => (once.delete(name) ? { outcome: "failed" } : {}));
      expect(report.failed).to.deep.equal([failing]);
    }
  });

  it("counts a failure that it has no time to repeat", async () => {
    const failing = "npm run install-check";
    const { report } = await search({}, ({ name, seconds }) =>
      name === failing ? { outcome: "failed" } : { seconds: seconds + 590 },
    );
    expect(report.failed).to.include(`${failing} (no time to repeat it alone)`);
  });

  it("stops a step that hangs, and goes on", async () => {
    const hung = prove("linearizable");
    const { report, names } = await search({}, ({ name }) => (name === hung ? { seconds: 1e9 } : {}));
    expect(report.failed).to.deep.equal([`${hung} (did not end in time)`]);
    expect(names).to.include(prove("quickstart"));
  });

  it("fails if it has no time for a step that every release runs", async () => {
    const { report } = await search({}, () => ({ seconds: 1e9 }));
    expect(report.failed).to.include(`${prove("linearizable")} (no time to start it)`);
  });
});

describe("an interrupted search before a release", () => {
  const options = { seed: 7, tools, lastRelease: "0.11.0", hasReleasedData: true, position: 0, numstat: everywhere };
  const fresh: Progress = { subject: "code", seed: 7, seconds: 0, ended: [] };

  async function continueAt(progress: Progress, deviationOf?: (step: TimedStep) => Deviation) {
    const saves: Progress[] = [];
    const dry = new DryRunner(deviationOf);
    const runner = new SavingRunner(dry, progress, (next) => saves.push(next));
    const report = await searchForRelease(options, runner);
    return { saves, names: dry.runs.map(({ name }) => name), lines: report.lines(7, runner.now()) };
  }

  it("runs only the steps that had not ended, and has the same verdict, wherever it was cut off", async () => {
    const deviations: Record<string, Deviation> = {
      "npm run install-check": { outcome: "failed" },
      [prove("heal")]: { outcome: "failed" },
      [prove("soak")]: { skipped: ["no root"] },
    };
    const deviationOf = ({ name }: TimedStep): Deviation => deviations[name] ?? {};
    const whole = await continueAt(fresh, deviationOf);
    expect(whole.saves).to.have.length(whole.names.length);
    expect(whole.lines.at(-1)).to.match(/^2 failed /);
    for (const progress of whole.saves) {
      const { names, lines } = await continueAt(progress, deviationOf);
      const ended = progress.ended.map(({ name }) => name);
      expect([...ended, ...names], `after ${ended.at(-1)}`).to.have.members(whole.names);
      expect(lines, `after ${ended.at(-1)}`).to.deep.equal(whole.lines);
    }
  });

  it("keeps a failure that would not repeat", async () => {
    const failing = prove("heal");
    const { saves } = await continueAt(fresh, ({ name }) => (name === failing ? { outcome: "failed" } : {}));
    const { lines } = await continueAt(saves.find(({ ended }) => ended.at(-1)?.name === failing) ?? fresh);
    expect(lines).to.include(`failed: ${failing}`);
  });

  it("reads the progress that it has written", async () => {
    const folder = temporaryDirectory();
    const path = join(folder, "progress.json");
    expect(readProgress(path)).to.equal(undefined);
    for (const progress of (await continueAt(fresh)).saves.slice(0, 2)) {
      writeProgress(path, progress);
      expect(readProgress(path)).to.deep.equal(progress);
    }
  });
});

describe("the complete search", () => {
  it("checks that the simulator finds its planted bugs", () => {
    const commands = partsOf(7, 10, tools).get("simulate") ?? [];
    expect(commands.map(({ name }) => name)).to.include("npm run sim -- --planted --first 7200");
  });

  it("runs each experiment once", () => {
    const steps = [...partsOf(7, 10, tools).values()].flat().filter(({ name }) => name.startsWith(prove("")));
    const chosen = steps.flatMap(({ command }) => choose(command, command.includes("--except")));
    expect(chosen).to.have.members([...experiments]);
  });
});

describe("the test files that draw cases", () => {
  it("are those that import the seed or fast-check, also through other files", () => {
    const sources = {
      "a.test.ts": "./support/host/seed.ts",
      "b/b.test.ts": "../draw.ts",
      "c.test.ts": "./plain.ts",
      "draw.ts": "fast-check",
      "plain.ts": "chai",
    };
    const folder = temporaryDirectory();
    for (const [name, imported] of Object.entries(sources)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true });
      writeFileSync(join(folder, name), `import {\n  it,\n} from ${JSON.stringify(imported)};\n`);
    }
    expect(seededTests(folder)).to.deep.equal([join(folder, "a.test.ts"), join(folder, "b/b.test.ts")]);
  });

  it("include the simulator's, and none of the package's, which pack the build or use fixed ports", () => {
    const files = seededTests("test");
    expect(files).to.include(join("test/model/sim/long/seeds.test.ts"));
    expect(files.filter((file) => file.startsWith(join("test/project/install")))).to.deep.equal([]);
  });
});
