import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { skip } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { formats } from "./formats.ts";
import { type Outcome, runFolder, summaryOf } from "./run-folder.ts";
import { divergences, sentBeforeWrite } from "./transcript/divergence.ts";

const published = process.env["BALSA_CONFORMANCE"] ?? join("..", "shared", "conformance");

describe("conformance with published test cases", () => {
  it("every case passes, except for known divergences", function () {
    if (!existsSync(published)) {
      process.stdout.write(`skipped: ${published} is not there\n`);
      this.skip();
    }
    const outcome = runFolder(published, formats);
    expect(outcome.failed, outcome.lines.join("\n")).to.equal(0);
    expect(outcome.passed).to.be.greaterThan(0);
    expect(outcome.skipped * 5).to.be.at.most(outcome.passed + outcome.skipped);
  });

  it("further transcripts are met, but for the divergences that docs/architecture/raft.md lists", function () {
    const folder = join(`${published}-more`, "etcd-raft");
    if (!existsSync(folder)) skip(this, `${folder} is not there`);
    const outcome = runFolder(folder, formats);
    expect(summaryOf(outcome), outcome.lines.join("\n")).to.equal("8 passed, 0 failed, 5 skipped");
    const reasons = outcome.lines.filter((line) => line.startsWith("skipped")).map((line) => line.split(": ").at(-1));
    expect(reasons).to.have.members([
      sentBeforeWrite,
      divergences.leaving().message,
      divergences.leaving().message,
      divergences.option("max-committed-size-per-ready").message,
      divergences.option("read-only").message,
    ]);
  });
});

describe("the conformance runner", () => {
  let folder = "";
  beforeEach(() => {
    folder = temporaryDirectory();
  });

  function run(...lines: readonly string[]): Outcome {
    writeFileSync(join(folder, "any-name"), lines.join("\n"));
    return runFolder(folder, formats);
  }

  it("recognises a quorum table under any file name, and reports expected and actual results", () => {
    const outcome = run(
      "committed cfg=(1,2,3) idx=(7,_,5)",
      "----",
      "5",
      "",
      "vote cfg=(1) votes=(n)",
      "----",
      "VoteWon",
    );
    expect(summaryOf(outcome)).to.equal("1 passed, 1 failed, 0 skipped");
    expect(outcome.lines.join()).to.contain('any-name:5: expected "VoteWon", got "VoteLost"');
  });

  it("assigns values to the ids of both halves in order, each id once", () => {
    const outcome = run("committed cfg=(1,2) cfgj=(2,3) idx=(4, 9, 6)", "----", "4", "");
    expect(summaryOf(outcome)).to.equal("1 passed, 0 failed, 0 skipped");
  });

  it("recognises a table of configuration changes, and detects a wrong probe", () => {
    const change = ["simple", "v1", "----", "voters=(1)", "1: StateProbe match=0 next=1", ""];
    expect(run(...change, "simple", "v2", "----", "voters=(1 2)", "x").failed).to.equal(1);
    expect(run(...change, "leave-joint", "----", "can't leave a non-joint config").passed).to.equal(2);
  });

  it("recognises a transcript, and fails it at the first command with different output", () => {
    const start = [
      "add-nodes 1 voters=(1) index=3",
      "----",
      "INFO log text is left out",
      "",
      "campaign 1",
      "----",
      "ok",
      "",
    ];
    const elected = ["stabilize log-level=none", "----", "ok", "", "raft-state", "----"];
    expect(run(...start, ...elected, "1: StateLeader (Voter) Term:1 Lead:1").passed).to.equal(1);
    const outcome = run(...start, ...elected, "1: StateLeader (Voter) Term:2 Lead:1");
    expect(summaryOf(outcome)).to.equal("0 passed, 1 failed, 0 skipped");
    expect(outcome.lines.join()).to.contain("any-name:13 raft-state");
  });

  it("prints the rest of a log after compaction", () => {
    const outcome = run(
      ...["add-nodes 1 voters=(1) index=3", "----", "ok", "", "campaign 1", "----", "ok", ""],
      ...["stabilize log-level=none", "----", "ok", "", "propose 1 x", "----", "ok", ""],
      ...["stabilize log-level=none", "----", "ok", "", "compact 1 4", "----", '1/5 EntryNormal "x"', ""],
      ...["compact 1 5", "----", "log is empty: first index=6, last index=5"],
    );
    expect(summaryOf(outcome), outcome.lines.join()).to.equal("1 passed, 0 failed, 0 skipped");
  });

  it("prints a snapshot when it is told to send one", () => {
    const outcome = run(
      ...["add-nodes 2 voters=(1,2) index=3", "----", "ok", "", "send-snapshot 1 2", "----"],
      "1->2 MsgSnap Term:0 Log:0/0",
      "  Snapshot: Index:3 Term:1 ConfState:Voters:[1 2] VotersOutgoing:[] Learners:[] LearnersNext:[] AutoLeave:false",
    );
    expect(summaryOf(outcome), outcome.lines.join()).to.equal("1 passed, 0 failed, 0 skipped");
  });

  it("skips a transcript that needs a feature that the core lacks, and names the feature", () => {
    const outcome = run("add-nodes 1 voters=(1)", "----", "ok", "", "levitate 1", "----", "ok");
    expect(summaryOf(outcome)).to.equal("0 passed, 0 failed, 1 skipped");
    expect(outcome.lines.join()).to.contain("the core has no `levitate`");
  });

  it("recognises a history, and compares the checker's result with the published one", () => {
    const history = ["0\t:invoke\t:write\t1", "0\t:ok\t:write\t1", "0\t:invoke\t:read\tnil", "0\t:ok\t:read\t2"];
    const text = history.map((line) => `INFO  jepsen.util - ${line}\n`).join("");
    for (const name of ["log_7.log", "log_8.log", "some.log"]) writeFileSync(join(folder, name), text);
    writeFileSync(join(folder, "README.md"), "Linearizable here: 5 7; the others are not.");
    const outcome = runFolder(folder, formats);
    expect(summaryOf(outcome)).to.equal("1 passed, 1 failed, 1 skipped");
    expect(outcome.lines.join()).to.contain('log_7.log: expected "linearizable", got "not linearizable"');
    expect(outcome.lines.join()).to.contain("some.log: it is not linearizable, and neither its name nor a README says");
  });

  it("reports a folder that is missing or has no recognised files", () => {
    expect(() => runFolder(join(folder, "elsewhere"), formats)).to.throw("does not exist");
    expect(() => run("just words")).to.throw("holds no file of a known form");
  });
});
