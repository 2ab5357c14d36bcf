/**
 * @module
 * The lists of public names and of releases.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import { parseReleases } from "../../../scripts/release/releases.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { changelogFile, compareWithList, exportsOf, listFile, publicNames, updateList } from "./names.ts";

describe("the public names", () => {
  let directory: string;

  before(() => {
    directory = temporaryDirectory();
  });

  function write(name: string, ...lines: readonly string[]): URL {
    const file = pathToFileURL(join(directory, name));
    writeFileSync(file, lines.join("\n"));
    return file;
  }

  it("are those in test/project/release/names.txt", () => {
    const { added, removed } = compareWithList(publicNames(), listFile, changelogFile);
    expect(removed, `the changelog's newest section lacks these removed names: ${removed.join(", ")}`).to.deep.equal(
      [],
    );
    expect(added, `run \`npm run names\` to list these new names: ${added.join(", ")}`).to.deep.equal([]);
  });

  it("stay in the list when it is updated after a removal", () => {
    const file = write("names.txt", "b", "c");
    expect(updateList(["a", "c"], file, write("empty.md"))).to.deep.equal({ added: ["a"], removed: ["b"] });
    expect(readFileSync(file, "utf8")).to.equal("a\nb\nc\n");
  });

  it("may go if the changelog's newest section has them in backticks", () => {
    const announced = [
      "command balsa queue clear",
      "error GONE",
      "export balsa/client FullQueue",
      "flag balsa get --raw",
      "metric balsa_leases",
      "route POST /queue/*/items",
      "value balsa connect",
      "variable BALSA_DATA",
    ];
    const file = write("announced.txt", ...announced, "error KEPT");
    const changelog = write(
      "announced.md",
      "## 0.2.0",
      "### Upgrade steps",
      "`GONE`, `FullQueue<T>`, `--raw`, `balsa_leases`, `POST /queue/<name>/items`, `connect(url)`, `balsa queue",
      "  clear`, `BALSA_DATA` and `KEPT`.",
    );
    expect(updateList(["error KEPT"], file, changelog)).to.deep.equal({ added: [], removed: [] });
    expect(readFileSync(file, "utf8")).to.equal("error KEPT\n");
  });

  it("may not go if the changelog only mentions them otherwise", () => {
    const listed = ["error PLAIN", "error PART", "error BLOCK", "error OLDER"];
    const lines = ["## 0.2.0", "PLAIN, `PART of it`", "```", "`BLOCK`", "```", "## 0.1.0", "`OLDER`"];
    const { removed } = compareWithList([], write("mentioned.txt", ...listed), write("mentioned.md", ...lines));
    expect(removed).to.deep.equal(listed);
  });

  it("go with their command or module, only if that is removed too", () => {
    const kept = ["command balsa get", "export balsa"];
    const owned = [
      "command balsa cache put",
      "flag balsa cache put --ttl",
      "export balsa/keyv A",
      "value balsa/keyv A",
    ];
    const others = ["flag balsa get --raw", "export balsa B", "command balsa caches"];
    const file = write("owners.txt", ...kept, "command balsa cache", "export balsa/keyv", ...owned, ...others);
    const changelog = write("owners.md", "## 0.2.0", "`balsa cache`, `balsa/keyv`, `balsa get`, `balsa`");
    expect(compareWithList(kept, file, changelog).removed).to.deep.equal(others);
  });

  it("include types, and distinguish them from values", () => {
    write("other.ts", "export class A {", "}");
    const file = write(
      "index.ts",
      'export type * from "./other.ts";',
      'export { b, type C, hidden as d, } from "./more.ts";',
      "export type { E };",
      "export interface F {}",
      "export async function g(): Promise<void> {}",
    );
    const found = exportsOf(file).map(({ name, isValue }) => (isValue ? name : `type ${name}`));
    expect(found).to.deep.equal(["type A", "b", "type C", "d", "type E", "type F", "g"]);
    expect(() => exportsOf(write("default.ts", "export default a;"))).to.throw("unknown form");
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
