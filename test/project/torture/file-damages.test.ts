import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { FairPicker, Random } from "../../../scripts/stage/random.ts";
import { fileGroups, harmFile, removeFolders } from "../../../scripts/torture/file-damages.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

const names = ["identity.json", "log/1.segment", "log/2.segment", "state/CURRENT"];
const content = Buffer.alloc(20_000, "0123456789");

describe("damages to the files of a directory", () => {
  let directory: string;
  let random: Random;
  let steps: FairPicker;

  beforeEach(() => {
    directory = temporaryDirectory();
    random = new Random(1);
    steps = new FairPicker();
    for (const folder of ["log", "state"]) mkdirSync(join(directory, folder));
    for (const name of names) writeFileSync(join(directory, name), content);
  });

  const changed = (): readonly string[] =>
    names.filter((name) => {
      try {
        return !readFileSync(join(directory, name)).equals(content);
      } catch {
        return true; // It is missing.
      }
    });

  for (const harm of ["a flipped bit", "cut to half", "cut by 10 KB", "empty", "missing"] as const) {
    it(`hit one file at a time, and say which: ${harm}`, () => {
      const name = harmFile(harm, directory, random, steps);
      expect(changed()).to.deep.equal([name]);
    });
  }

  it("hit every kind of file before any kind twice", () => {
    const kinds = names.slice(0, 3).map(() => harmFile("a flipped bit", directory, random, steps).replace(/\d/, "#"));
    expect(kinds).to.have.members(["identity.json", "log/#.segment", "state/CURRENT"]);
  });

  it("hit only value files if these are the group", () => {
    mkdirSync(join(directory, "state/1"));
    for (const name of ["000005.ldb", "7.values"]) writeFileSync(join(directory, "state/1", name), content);
    const hit = names.map(() => harmFile("a flipped bit", directory, random, steps, fileGroups.values));
    expect(new Set(hit)).to.deep.equal(new Set(["state/1/7.values"]));
  });

  it("remove the configured number of folders", () => {
    expect(removeFolders(2, directory, random, steps).split(", ")).to.have.members(["log", "state"]);
    expect(readdirSync(directory)).to.deep.equal(["identity.json"]);
  });
});
