import { cp, mkdir, readdir, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { expect } from "chai";
import { describe, it } from "mocha";
import type * as packageFiles from "../../../src/cluster/package-files.ts";
import { consoleDirectory, type ThreadName, threadEntry } from "../../../src/cluster/package-files.ts";
import type * as traced from "../../../src/cluster/traced-files.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";
import { cleansUp } from "../storage/state/support.ts";

const bundles = new URL(".", import.meta.resolve("balsa"));
const tracedUrl = import.meta.resolve("#traced-files");
const { consoleFiles, threads, threadUrls } = (await import(tracedUrl)) as typeof traced;
const { tracedFiles } = (await import(`${bundles}package-files.js`)) as typeof packageFiles;

/** `threadEntry` for a package with these files in `dist`. */
async function entryWith(...names: readonly string[]): Promise<string> {
  const dist = join(temporaryDirectory(), "dist");
  await cp(bundles, join(dist, "src/bundle"), { recursive: true, filter: (path) => basename(path) !== "balsa.js" });
  await writeFile(join(dist, "package.json"), '{ "type": "module" }');
  for (const name of names) {
    const path = join(dist, name);
    await mkdir(join(path, ".."), { recursive: true });
    await writeFile(path, "");
  }
  const copy = pathToFileURL(join(dist, "src/bundle/package-files.js")).href;
  const loaded = (await import(copy)) as { readonly threadEntry: typeof threadEntry };
  return loaded.threadEntry("raft").href.slice(pathToFileURL(dist).href.length + 1);
}

describe("what a thread starts from", () => {
  cleansUp();

  it("is its bundle", async () => {
    expect(await entryWith("threads/raft.cjs", "workers/raft.js")).to.equal("threads/raft.cjs");
  });

  it("is missing from a bundle, and the error says to keep the package external", async () => {
    expect(String(await failureOf(entryWith()))).to.match(
      /was bundled .* Keep balsa external.* serverExternalPackages.* Nitro 3: traceDeps: \["balsa"\]/,
    );
  });

  it("is missing from a partial copy of the package, and the error says to install it in full", async () => {
    expect(String(await failureOf(entryWith("src/bundle/balsa.js")))).to.match(/lacks the file .* in full/);
  });
});

describe("what file tracers are shown", () => {
  it("is reached from the module that locates the package's files", () => {
    const path = fileURLToPath(tracedUrl);
    expect(tracedFiles()).to.deep.equal([path, path]);
  });

  it("has the file that each thread starts from", () => {
    for (const [name, path] of Object.entries(threads)) {
      expect(path, name).to.equal(fileURLToPath(threadEntry(name as ThreadName)));
    }
  });

  it("names each thread by a URL too, since Nitro ignores require", () => {
    expect(threadUrls.map((url) => fileURLToPath(url))).to.have.members(Object.values(threads));
  });

  it("has a bundle for each thread, because the binary finds no other entry", () => {
    for (const [name, path] of Object.entries(threads)) expect(basename(path)).to.equal(`${name}.cjs`);
  });

  it("has each file of the console", async () => {
    const names = consoleFiles.map((file) => basename(fileURLToPath(file)));
    expect(names).to.have.members(await readdir(consoleDirectory()));
  });
});
