import { expect } from "chai";
import { describe, it } from "mocha";
import { threadFlags } from "../../../../src/actors/runtime/exec-argv.ts";

describe("the flags of a node's threads", () => {
  it("are those of the process", () => {
    expect(threadFlags([])).to.equal(undefined);
    expect(threadFlags(["--max-old-space-size=4096", "--import", "./a.mjs", "-e", "1"])).to.equal(undefined);
  });

  it("omit tsx, unless another flag may need it", () => {
    const tsx = [
      "--require",
      "C:\\a\\node_modules\\tsx\\dist\\preflight.cjs",
      "--import",
      "file:///C:/a/node_modules/tsx/dist/loader.mjs",
    ];
    expect(threadFlags(tsx)).to.deep.equal([]);
    expect(threadFlags(["--import=tsx/esm", "--env-file=.env", "--no-warnings"])).to.deep.equal(["--no-warnings"]);
    expect(threadFlags([...tsx, "--import", "./tracing.ts"])).to.equal(undefined);
    expect(threadFlags(["--import", "tsx", "--tls-min-v1.3"])).to.equal(undefined);
  });

  it("omit --input-type and the like when the program is given as text", () => {
    const flags = [
      "--input-type=module",
      "--max-old-space-size=4096",
      "--no-warnings",
      "-r",
      "./a.cjs",
      "--import=./b.mjs",
    ];
    expect(threadFlags([...flags, "--eval", "1"])).to.deep.equal([
      "--no-warnings",
      "-r",
      "./a.cjs",
      "--import=./b.mjs",
    ]);
    expect(threadFlags(["--input-type", "module", "-e", "1"])).to.deep.equal([]);
  });
});
