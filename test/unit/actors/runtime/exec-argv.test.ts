import { expect } from "chai";
import { describe, it } from "mocha";
import { formatNodeOptions, isThreadFlag, parseNodeOptions } from "../../../../src/actors/runtime/exec-argv.ts";

describe("the flags of Node.js", () => {
  const text = String.raw` -r  "/my \"app\"/a\\b.cjs" "" --import=C:\x=1.mjs "--no-warnings" --experimental_loader="a b"`;

  it("are read from NODE_OPTIONS with quotes, equals signs, short forms and underscores", () => {
    expect(parseNodeOptions(text).map(({ name, value }) => [name, value])).to.deep.equal([
      ["-r", String.raw`/my "app"/a\b.cjs`],
      ["--import", String.raw`C:\x=1.mjs`],
      ["--no-warnings", undefined],
      ["--experimental-loader", "a b"],
    ]);
  });

  it("are written back without a change", () => {
    const flags = parseNodeOptions(text);
    expect(parseNodeOptions(formatNodeOptions(flags))).to.deep.equal(flags);
  });

  it("suit a thread unless they apply to the whole process, or select the program", () => {
    const flags = parseNodeOptions("--title app --tls-min-v1.3 --use-openssl-ca -C edge --stack-trace-limit=20 -e 1");
    const names = (source: "execArgv" | "NODE_OPTIONS"): string[] =>
      flags.filter((flag) => isThreadFlag(flag, source)).map(({ name }) => name);
    expect(names("execArgv")).to.deep.equal(["--tls-min-v1.3", "-C"]);
    expect(names("NODE_OPTIONS")).to.deep.equal(["--tls-min-v1.3", "-C", "--stack-trace-limit"]);
  });
});
