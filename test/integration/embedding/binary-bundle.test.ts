import { execFile } from "node:child_process";
import { cp, mkdir, utimes, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect } from "chai";
import { describe, it } from "mocha";
import { binaryPath } from "../../../src/cluster/package-files.ts";
import { cleansUp, temporaryDirectory } from "../../unit/storage/state/support.ts";

/** What the binary runs in a `dist` with these files, each with its modification time in seconds. */
async function programWith(seconds: Readonly<Record<string, number>>): Promise<string> {
  const dist = await temporaryDirectory();
  const main = join(dist, "src/cli/main.js");
  await cp(binaryPath(), main);
  await writeFile(join(dist, "package.json"), '{ "type": "commonjs" }');
  for (const [name, second] of Object.entries(seconds)) {
    const path = join(dist, name);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, `exports.run = () => process.stdout.write("${name}");`);
    await utimes(path, second, second);
  }
  return (await promisify(execFile)(process.execPath, [main])).stdout;
}

describe("what the binary runs", () => {
  cleansUp();

  const bundle = "threads/main.cjs";
  const module = "src/cli/command/program.js";
  const compiled = "src/cli/tsconfig.tsbuildinfo";

  it("is its bundle in a package and after a full build", async () => {
    expect(await programWith({ [module]: 2, [bundle]: 1 })).to.equal(bundle);
    expect(await programWith({ [module]: 1, [compiled]: 2, [bundle]: 2 })).to.equal(bundle);
  });

  it("is its modules when only the compiler ran, or ran last", async () => {
    expect(await programWith({ [module]: 1, [compiled]: 1 })).to.equal(module);
    expect(await programWith({ [module]: 1, [bundle]: 2, [compiled]: 3 })).to.equal(module);
  });
});
