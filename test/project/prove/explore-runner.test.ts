import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { ProcessRunner } from "../../../scripts/explore/runner.ts";
import type { Step } from "../../../scripts/explore/steps.ts";
import { Child } from "../../../scripts/stage/child.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { skipOnWindows } from "../../support/host/platform.ts";

const stub = (code: string): Step => ({ name: "stub", command: [process.execPath, "-e", code] });
const idle = "console.log('ready'); setInterval(() => {}, 1000);";

describe("the runner of .ci/explore", () => {
  beforeEach(function () {
    skipOnWindows(this, "process groups");
  });

  it("gives a step's outcome, and each reason for a skip once", async () => {
    const runner = new ProcessRunner(process.env, () => undefined);
    const output = "..  skipped: no root\nskipped: no root\nskipped bun    0 s  no Bun\n1 passed, 0 failed, 3 skipped";
    const passed = await runner.run(stub(`console.log(${JSON.stringify(output)})`));
    expect(passed).to.deep.equal({ outcome: "passed", skipped: ["no root", "bun 0 s no Bun"] });
    expect((await runner.run(stub("process.exit(3)"))).outcome).to.equal("failed");
    expect((await runner.run({ name: "missing", command: ["./no-such-program"] })).outcome).to.equal("failed");
  });

  it("stops a step at its limit", async () => {
    const runner = new ProcessRunner(process.env, () => undefined);
    expect((await runner.run(stub(idle), 0)).outcome).to.equal("stopped");
  });

  it("stops a step and its children when it is interrupted, and starts no other", async () => {
    const lines: string[] = [];
    const runner: ProcessRunner = new ProcessRunner(process.env, (line) => {
      lines.push(line);
      if (line === "[1] ready") runner.interrupt();
    });
    const child = `process.on('SIGTERM', () => { console.log('ended'); process.exit(); }); ${idle}`;
    const parent = `child_process.spawn(process.execPath, ["-e", ${JSON.stringify(child)}], { stdio: "inherit" })`;
    expect(await runner.run(stub(parent)).catch(messageOf)).to.equal("interrupted");
    expect(await runner.run(stub("")).catch(messageOf)).to.equal("interrupted");
    expect(lines).to.include("[1] ended").and.not.include("[2] == stub");
  });
});

describe("the command line of .ci/explore", () => {
  const explore = (...args: readonly string[]) =>
    new Child(process.execPath, ["scripts/explore/main.ts", "--plan", ...args], {
      env: { ...process.env, TEST_SEED: "7", MINUTES: "2" },
    }).finish();

  it("prints the commands of its parts, and installs the tools once", async () => {
    const { stdout } = await explore("torture", "suites", "apps");
    expect(stdout).to.include("npm run torture -- --seed 7 --minutes 2 --nodes 5\n");
    expect(stdout.match(/install-tools/g)).to.have.length(1);
  });

  it("rejects an unknown part or commit, and parts beside --since", async () => {
    const cases = [
      [["nothing"], 'there is no part "nothing"'],
      [["--since", "no-such-commit"], 'cannot compare with "no-such-commit"'],
      [["--since", "HEAD", "soak"], "--since takes no parts"],
    ] as const;
    for (const [args, message] of cases) {
      const { code, stderr } = await explore(...args);
      expect(stderr).to.include(message);
      expect(code).to.equal(2);
    }
  });
});

describe("sim:auto --minutes", () => {
  const simulate = (...args: readonly string[]) =>
    new Child(process.execPath, ["test/model/auto/main.ts", "--founding-only", "--seeds", "1", ...args]);

  it("runs further batches while it has time", async () => {
    const child = simulate("--minutes", "10");
    const batches = (): number => String(child.output("stdout")).split("1 seeds, 0 failed").length - 1;
    child.process.stdout.on("data", () => batches() > 1 && child.process.kill());
    await child.exited;
    expect(batches()).to.be.above(1);
  });

  it("ends when its time has passed, and rejects a time of 0", async () => {
    expect((await simulate("--minutes", "0.0001").exited).code).to.equal(0);
    expect((await simulate("--minutes", "0").exited).code).to.equal(2);
  });
});
