import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { StorageError } from "../../../src/base/errors/balsa-error.ts";
import { renewVoteHold } from "../../../src/cluster/host/vote-hold.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { untilTrue } from "../../support/until.ts";

describe("the vote hold of a directory's earlier processes", () => {
  const useFakeClock = fakeClocks();
  let directory: string;
  let file: string;

  beforeEach(() => {
    directory = temporaryDirectory();
    file = join(directory, "vote-hold");
  });

  it("is stored before it applies, and not at all without lease reads", async () => {
    await renewVoteHold(file, 0);
    expect(existsSync(file)).to.equal(false);
    await renewVoteHold(file, 1000);
    expect(await readFile(file, "utf8")).to.equal("1000\n");
  });

  it("is waited out by a process with another hold or none, but not by one with the same", async () => {
    await writeFile(file, "300\n");
    const clock = useFakeClock();
    await renewVoteHold(file, 300);
    for (const [before, next] of [
      [300, 200],
      [200, 0],
    ] as const) {
      const renewed = renewVoteHold(file, next);
      await untilTrue("the wait begins", () => clock.countTimers() === 1);
      clock.tick(before - 1);
      expect(clock.countTimers(), "it still waits").to.equal(1);
      expect(await Promise.race([renewed, readFile(file, "utf8")])).to.equal(`${before}\n`);
      clock.tick(1);
      await renewed;
    }
    expect(existsSync(file)).to.equal(false);
  });

  it("is not treated as absent when it cannot be read", async () => {
    await writeFile(file, "soon\n");
    const failure = await renewVoteHold(file, 1000).catch((cause: unknown) => cause);
    expect(failure).to.be.instanceOf(StorageError);
  });
});
