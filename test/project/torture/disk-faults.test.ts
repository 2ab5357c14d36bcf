import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import { buildDiskFaults } from "../../../scripts/torture/abilities.ts";
import { DiskFaults, type Faults } from "../../../scripts/torture/disk-faults.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

/** Writes and syncs a file three times, and prints the results. */
const program = `
  const fs = require("node:fs");
  const file = fs.openSync(process.argv[1], "w");
  const outcomes = [];
  for (const call of [() => fs.writeSync(file, "x"), () => fs.fdatasyncSync(file)])
    for (let times = 0; times < 3; times++) {
      try { call(); outcomes.push("done"); } catch (error) { outcomes.push(error.code); }
    }
  console.log(outcomes.join(" "));
`;

describe("disk faults", () => {
  let directory: string;
  let faults: DiskFaults;

  before(function () {
    directory = temporaryDirectory();
    const library = join(directory, "faults.so");
    try {
      buildDiskFaults(library);
    } catch {
      process.stdout.write("    skipped: there is no C compiler for Linux here\n");
      this.skip();
    }
    faults = new DiskFaults(library, join(directory, "faults"));
  });

  function outcomesWith(requested: Faults, source = program): string {
    faults.set(requested);
    const [command = "", ...within] = faults.within;
    const args = [...within, process.execPath, "-e", source, join(directory, "file")];
    return execFileSync(command, args, { encoding: "utf8" }).trim();
  }

  it("fail only for the paths that match a pattern, and are counted", () => {
    expect(outcomesWith({ writes: -1, pattern: join(directory, "other*") })).to.equal("done done done done done done");
    expect(faults.failedCalls).to.equal(0);
    expect(outcomesWith({ writes: -1, pattern: join(directory, "f*e") })).to.equal("EIO EIO EIO done done done");
    expect(faults.failedCalls).to.equal(3);
  });

  it("fail reads", () => {
    const reader = `try { require("node:fs").readFileSync(process.argv[1]) } catch (error) { console.log(error.code) }`;
    outcomesWith({});
    expect(outcomesWith({ reads: -1, pattern: join(directory, "file") }, reader)).to.equal("EIO");
  });

  it("fail the configured number of times, separately for writes and syncs", () => {
    expect(outcomesWith({})).to.equal("done done done done done done");
    expect(outcomesWith({ writes: 1 })).to.equal("EIO done done done done done");
    expect(outcomesWith({ syncs: 2 })).to.equal("done done done EIO EIO done");
    expect(outcomesWith({ writes: -1, syncs: -1 })).to.equal("EIO EIO EIO EIO EIO EIO");
  });
});
