import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { completeSetup } from "../../../../src/auto/setup/complete.ts";
import { listProjectDirectories } from "../../../../src/auto/setup/project-directory.ts";
import type { Variables } from "../../../../src/cluster/options/variables.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

describe("the directory of an instance that runs alone", () => {
  const test = { NODE_ENV: "test" };
  let cwd = "";

  beforeEach(() => {
    cwd = temporaryDirectory();
  });

  /** Also creates the folder that a start creates. */
  async function use(env: Variables): Promise<string> {
    const { data = "" } = (await completeSetup({ name: "shop" }, env, cwd)).node;
    await mkdir(join(data, "auto"), { recursive: true });
    return data;
  }

  it("differs between development and tests", async () => {
    const ofDevelopment = join(cwd, ".balsa", "shop");
    const ofTests = join(cwd, ".balsa", ".test", "shop");
    for (const _ of [1, 2]) expect([await use({}), await use(test)]).to.eql([ofDevelopment, ofTests]);
    expect(await listProjectDirectories(cwd, {})).to.eql([ofDevelopment]);
    expect(await listProjectDirectories(cwd, test)).to.eql([ofTests]);
  });

  it("is that of tests under node --test, with and without isolation", async () => {
    const ofTests = join(cwd, ".balsa", ".test", "shop");
    expect(await use({ NODE_TEST_CONTEXT: "child-v8", NODE_ENV: "development" })).to.equal(ofTests);
    process.execArgv.push("--test");
    expect(await use({}).finally(() => process.execArgv.pop())).to.equal(ofTests);
  });

  it("is the given one, also in tests", async () => {
    expect(await use({ ...test, BALSA_DATA: join(cwd, "own") })).to.equal(join(cwd, "own"));
  });

  it("is not shared with tests, whichever release created it", async () => {
    const old = join(cwd, ".balsa", "shop");
    await mkdir(join(old, "auto"), { recursive: true });
    expect([await use(test), await use({})]).to.eql([join(cwd, ".balsa", ".test", "shop"), old]);
  });
});
