import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { readConfigFlags } from "../../../../src/actors/runtime/config-file.ts";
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
      execArgv: ["--conditions=edge"],
      env: { TZ: "UTC", NODE_OPTIONS: "--no-warnings" },
    });
  });

  it("change nothing if there are none, or only those of Yarn", () => {
    for (const NODE_OPTIONS of ["", "--require /app/.pnp.cjs --experimental-loader file:///app/.pnp.loader.mjs"])
      expect(threadOptions(false, { execArgv: [], env: { NODE_OPTIONS } })).to.deep.equal({ execArgv: undefined });
  });

  it("include those of a config file, for this version of Node.js", async () => {
    const directory = await mkdtemp(join(tmpdir(), "balsa-config-"));
    const path = join(directory, "config.json");
    const config = { nodeOptions: { import: "./a.mjs", require: ["./b.cjs"], "tls-min-v1.3": true, warnings: false } };
    const configs = [
      { nodeVersion: 1, config: {} },
      { nodeVersion: Number.parseInt(process.versions.node, 10), config },
    ];
    const own = { execArgv: [`--config-file=${path}`], env: { NODE_OPTIONS: "--conditions=edge" } };
    try {
      for (const file of [config, { configs }]) {
        await writeFile(path, JSON.stringify(file));
        const flags = readConfigFlags(own.execArgv);
        const [all, none] = [threadOptions(true, own, flags), threadOptions(false, own, flags)];
        expect(none).to.deep.equal({
          execArgv: [],
          env: { NODE_OPTIONS: "--tls-min-v1.3 --no-warnings --conditions=edge" },
        });
        expect(withPreloads("ended", all, own, flags)).to.contain("--import ./a.mjs, --require ./b.cjs.");
        expect(withPreloads("ended", none, own, flags)).to.equal("ended");
      }
    } finally {
      await rm(directory, { recursive: true });
    }
    expect(readConfigFlags(own.execArgv)).to.deep.equal([]);
  });

  it("are named only if the thread loads them", () => {
    expect(withPreloads("ended", threadOptions(true, parent), parent)).to.contain(
      '-r /my "app"/b.cjs, --import ./a.mjs.',
    );
    expect(withPreloads("ended", threadOptions(false, parent), parent)).to.equal("ended");
  });
});

describe("the flags of a node's threads", () => {
  const flagsOf = (...execArgv: string[]) => threadOptions(true, { execArgv, env: {} }).execArgv;

  it("are those of the process", () => {
    expect(flagsOf()).to.equal(undefined);
    expect(flagsOf("--max-old-space-size=4096", "--import", "./a.mjs", "-e", "1")).to.equal(undefined);
  });

  it("omit tsx, unless another preload may need it", () => {
    const tsx = [
      "--require",
      "C:\\a\\node_modules\\tsx\\dist\\preflight.cjs",
      "--import",
      "file:///C:/a/node_modules/tsx/dist/loader.mjs",
    ];
    expect(flagsOf(...tsx)).to.deep.equal([]);
    expect(flagsOf("--import=tsx/esm", "--env-file=.env", "--no-warnings")).to.deep.equal(["--no-warnings"]);
    expect(flagsOf(...tsx, "--import", "./tracing.ts")).to.equal(undefined);
    expect(flagsOf("--import", "tsx", "--tls-min-v1.3")).to.deep.equal(["--tls-min-v1.3"]);
  });

  it("omit --input-type and the like when the program is given as text", () => {
    const kept = ["--no-warnings", "--tls-min-v1.3", "-r", "./a.cjs", "--import=./b.mjs"];
    expect(flagsOf("--input-type=module", "--max-old-space-size=4096", ...kept, "--eval", "1")).to.deep.equal(kept);
    expect(flagsOf("--input-type", "module", "-e", "1")).to.deep.equal([]);
  });
});
