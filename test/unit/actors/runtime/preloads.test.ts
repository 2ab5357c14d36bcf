import { expect } from "chai";
import { describe, it } from "mocha";
import { threadOptions, withPreloads } from "../../../../src/actors/runtime/preloads.ts";

describe("the preloads of a thread", () => {
  const parent = {
    execArgv: ["--max-old-space-size=200", "--import", "./a.mjs", "--conditions=edge"],
    env: { TZ: "UTC", NODE_OPTIONS: '--title=app -r "/my \\"app\\"/b.cjs" --no-warnings' },
  };

  it("are inherited by default", () => {
    expect(threadOptions(true, parent)).to.deep.equal({ execArgv: undefined });
  });

  it("are left out on request, unlike the other flags and variables", () => {
    expect(threadOptions(false, parent)).to.deep.equal({
      execArgv: ["--no-warnings", "--conditions=edge"],
      env: { TZ: "UTC" },
    });
  });

  it("change nothing if there are none, or only those of Yarn", () => {
    for (const NODE_OPTIONS of ["", "--require /app/.pnp.cjs --experimental-loader file:///app/.pnp.loader.mjs"])
      expect(threadOptions(false, { execArgv: [], env: { NODE_OPTIONS } })).to.deep.equal({ execArgv: undefined });
  });

  it("are named only if the thread loads them", () => {
    expect(withPreloads("ended", threadOptions(true, parent), parent)).to.contain(
      '-r /my "app"/b.cjs, --import ./a.mjs.',
    );
    expect(withPreloads("ended", threadOptions(false, parent), parent)).to.equal("ended");
  });
});
