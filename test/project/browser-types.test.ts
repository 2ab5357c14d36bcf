/**
 * @module
 * The client's types in a program for browsers: without Node's types, and with no library that such programs seldom name.
 */

import { spawnSync } from "node:child_process";
import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { describe, it } from "mocha";

const root = fileURLToPath(new URL("../../../", import.meta.url));

const program = `import { BalsaClient, BalsaError, type Change, textOf } from "balsa/client";
const client = new BalsaClient({ endpoints: ["http://127.0.0.1:8091"] });
const changes = client.watch({ prefix: "a/" });
const from: number = await changes.started;
await client.put("a/1", "x", { ttl: "30s" }).catch((error: unknown) => error instanceof BalsaError);
for await (const change of changes) {
  const one: Change = change;
  document.title = textOf(one.key) + from;
}
`;

const compilerOptions = {
  ...{ module: "esnext", moduleResolution: "bundler", customConditions: ["browser"], target: "es2022" },
  ...{ lib: ["es2022", "dom", "dom.asynciterable"], types: [], strict: true, noEmit: true },
};

describe("the types of the client", () => {
  it("compile in a program for browsers", async function () {
    this.timeout(60_000);
    const directory = await mkdtemp(join(tmpdir(), "balsa-types-"));
    try {
      await mkdir(join(directory, "node_modules"));
      await symlink(root, join(directory, "node_modules", "balsa"));
      await writeFile(join(directory, "package.json"), '{"type":"module"}');
      await writeFile(join(directory, "page.ts"), program);
      await writeFile(join(directory, "tsconfig.json"), JSON.stringify({ compilerOptions, files: ["page.ts"] }));
      const compiler = join(root, "node_modules/typescript/bin/tsc");
      const { stdout, status } = spawnSync(process.execPath, [compiler, "-p", directory], { encoding: "utf8" });
      expect(stdout).to.equal("");
      expect(status).to.equal(0);
    } finally {
      await rm(directory, { recursive: true, force: true });
    }
  });
});
