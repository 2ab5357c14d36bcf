/**
 * @module
 * Other runtimes and platforms, simulated on Node.js.
 */

import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import promises from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { withStoppedNode } from "../../../src/cluster/host/directory-claim.ts";
import { startCluster, startNode } from "../../../src/cluster/index.ts";
import { writeFileDurably } from "../../../src/storage/disk/files.ts";
import { failureOf } from "../../support/until.ts";

describe("Bun and Deno", () => {
  for (const runtime of ["Bun", "Deno"]) {
    it(`${runtime} gets a StartError that names the client`, async () => {
      process.versions[runtime.toLowerCase()] = "1.0.0";
      try {
        for (const start of [startNode, startCluster])
          expect(String(await failureOf(start()))).to.match(new RegExp(`^StartError: .*${runtime}.*"balsa/client"`));
      } finally {
        delete process.versions[runtime.toLowerCase()];
      }
    });
  }

  it("can link the package: it imports no names from node:process, where Deno lacks some", () => {
    const root = fileURLToPath(new URL("../../../src", import.meta.url));
    const modules = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".js"));
    expect(modules).to.include(join("cluster", "index.js"));
    const importers = modules.filter((name) =>
      readFileSync(join(root, name), "utf8").includes('} from "node:process"'),
    );
    expect(importers).to.deep.equal([]);
  });
});

describe("files on Windows", () => {
  const { platform } = process;
  const { open, rename } = promises;
  const failure = (code: string): Promise<never> => Promise.reject(Object.assign(new Error(code), { code }));
  let directory = "";

  function replace(functions: Partial<typeof promises>): void {
    Object.assign(promises, functions);
    syncBuiltinESMExports();
  }

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), "balsa-windows-"));
    Object.defineProperty(process, "platform", { value: "win32" });
  });

  afterEach(() => {
    Object.defineProperty(process, "platform", { value: platform });
    replace({ open, rename });
    rmSync(directory, { recursive: true });
  });

  it("are written although a directory cannot be synced", async () => {
    replace({ open: (path, ...rest) => (path === directory ? failure("EPERM") : open(path, ...rest)) });
    await writeFileDurably(join(directory, "file"), Buffer.from("a"));
    expect(readFileSync(join(directory, "file"), "utf8")).to.equal("a");
  });

  it("are renamed once another program has closed them", async () => {
    const codes = ["EPERM", "EBUSY"];
    replace({ rename: (from, to) => (codes.length > 0 ? failure(codes.pop() ?? "") : rename(from, to)) });
    await writeFileDurably(join(directory, "file"), Buffer.from("a"));
    expect(existsSync(join(directory, "file"))).to.equal(true);
  });

  it("show that a node runs by a lock file that cannot be opened", async () => {
    mkdirSync(join(directory, "log"));
    expect(await withStoppedNode(directory, async () => "ran")).to.equal("ran");
    replace({ open: () => failure("EBUSY") });
    expect(String(await failureOf(withStoppedNode(directory, async () => "ran")))).to.contain("a node runs on");
  });
});
