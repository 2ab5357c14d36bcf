/**
 * @module
 * The lists of public names and of releases.
 */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { parseReleases } from "../../../scripts/release/releases.ts";
import { addToList, compareWithList, exportsOf, listFile, publicNames } from "./names.ts";

describe("the public names", () => {
  let directory: string;

  before(() => {
    directory = mkdtempSync(join(tmpdir(), "balsa-names-"));
  });

  after(() => rmSync(directory, { recursive: true, force: true }));

  function write(name: string, ...lines: readonly string[]): URL {
    const file = pathToFileURL(join(directory, name));
    writeFileSync(file, lines.join("\n"));
    return file;
  }

  it("are those in test/project/release/names.txt", () => {
    const { added, removed } = compareWithList(publicNames(), listFile);
    expect(removed, `programs may use these removed names: ${removed.join(", ")}`).to.deep.equal([]);
    expect(added, `run \`npm run names\` to list these new names: ${added.join(", ")}`).to.deep.equal([]);
  });

  it("stay in the list when it is updated after a removal", () => {
    const file = write("names.txt", "b", "c");
    expect(addToList(["a", "c"], file)).to.deep.equal({ added: ["a"], removed: ["b"] });
    expect(readFileSync(file, "utf8")).to.equal("a\nb\nc\n");
  });

  it("include types, and distinguish them from values", () => {
    write("other.d.ts", "export declare class A {", "}");
    const file = write(
      "index.d.ts",
      'export type * from "./other.ts";',
      'export { b, type C, hidden as d, } from "./more.ts";',
      "export type { E };",
      "export interface F {}",
      "export declare function g(): void;",
    );
    const found = exportsOf(file).map(({ name, isValue }) => (isValue ? name : `type ${name}`));
    expect(found).to.deep.equal(["type A", "b", "type C", "d", "type E", "type F", "g"]);
    expect(() => exportsOf(write("default.d.ts", "export default a;"))).to.throw("unknown form");
  });
});

describe("the table of releases", () => {
  const head = "| version | commit | highest |\n|---|---|---|\n";
  const released = "| 0.1 | `abc1234` | 3 |\n";
  const unreleased = "| 0.2 | the branch `main` | 4 |\n";

  it("may lack a commit only in its last row", () => {
    for (const rows of [released, released + unreleased])
      expect(parseReleases(head + rows)).to.deep.equal([{ version: "0.1", commit: "abc1234", clusterVersion: 3 }]);
    expect(() => parseReleases(head + unreleased + unreleased)).to.throw("needs its version, commit");
  });
});
