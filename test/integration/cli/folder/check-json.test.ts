/**
 * @module
 * The check for broken JSON and merge conflicts, on a real node.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { FolderStage } from "../../../support/cluster/folder-stage.ts";

type Outcome = "quiet" | "notice" | "rejected";
type Case = readonly [name: string, before: string | undefined, after: string, plain: Outcome, checked: Outcome];

const conflict = "<<<<<<< HEAD\nsecret: 1\n||||||| base\n=======\nsecret: 2\n>>>>>>> branch";

const cases: readonly Case[] = [
  ["comma", '{"a":1}', '{"secret":1,}', "notice", "rejected"],
  ["conflict", " [1]", "<<<<<<< HEAD\nsecret", "notice", "rejected"],
  ["app.yaml", "a: 1", conflict, "notice", "rejected"],
  ["new.txt", undefined, `a\n${conflict}\nb`, "notice", "rejected"],
  ["second.md", conflict, `${conflict}\n${conflict}`, "notice", "rejected"],
  ["known.md", conflict, `${conflict}\nb`, "quiet", "quiet"],
  ["indented.md", "a", conflict.replace(/^/gm, " "), "quiet", "quiet"],
  ["heading.md", "a", ">>>>>>> secret\n=======\n<<<<<<< a", "quiet", "quiet"],
  ["emptied", "{}", "", "notice", "rejected"],
  ["new.ini", undefined, "[secret]", "notice", "notice"],
  ["new.json", undefined, "{secret", "notice", "rejected"],
  ["new.JSON", undefined, "secret", "quiet", "rejected"],
  ["old.json", "{", "{secret", "quiet", "rejected"],
  ["equal.json", "{secret", "{secret", "quiet", "quiet"],
  ["old.ini", "[a]", "[secret]", "quiet", "quiet"],
  ["number", "20", "secret", "quiet", "quiet"],
  ["valid.json", "{}", "20", "quiet", "quiet"],
];

describe("broken JSON in a plan", function () {
  this.timeout(120_000);
  const stage = new FolderStage();

  for (const command of ["apply", "copy"])
    for (const [name, before, after, plain, checked] of cases)
      it(`${command} of ${name}: ${checked}, and with --no-check-json ${plain}`, async () => {
        const from = command === "apply" ? stage.directoryWith({ [name]: after, other: "2" }) : "a/";
        for (const [flags, outcome] of [
          [["--no-check-json"], plain],
          [[], checked],
        ] as const) {
          await stage.client.deleteRange({ prefix: "" });
          const old = { "b/other": "1", ...(before !== undefined && { [`b/${name}`]: before }) };
          await stage.put({ [`a/${name}`]: after, "a/other": "2", ...old });
          const isRejected = outcome === "rejected";
          for (const [flag, usual] of [
            ["--dry-run", 3],
            ["--yes", 0],
          ] as const) {
            const { code, out, err } = await stage.run([command, from, "b/", flag, ...flags]);
            expect([code, err.includes(`"b/${name}"`)], err).to.eql([isRejected ? 1 : usual, outcome !== "quiet"]);
            expect(out + err).to.not.include("secret");
          }
          expect(await stage.state("b/")).to.eql(isRejected ? old : { [`b/${name}`]: after, "b/other": "2" });
        }
      });

  it("--check-json accepts JSON however it was saved, and deletions", async () => {
    await stage.put({ "b/old.json": "{}", "b/a.json": "{}" });
    const text = '\ufeff{\r\n"a":1}\r\n';
    const directory = stage.directoryWith({ "a.json": text, "b.JSON": Buffer.from(text, "utf16le") });
    const { code, err } = await stage.run(["apply", directory, "b/", "--delete", "--check-json", "--yes"]);
    expect([code, err.includes("JSON")], err).to.eql([0, false]);
  });

  it("--check-json rejects a conflict in a raw file of Windows", async () => {
    const directory = stage.directoryWith({ a: `\ufeff${conflict.replaceAll("\n", "\r\n")}` });
    const { code, err } = await stage.run(["apply", directory, "b/", "--raw", "--check-json", "--yes"]);
    expect([code, err.includes("1 value has a merge conflict"), await stage.state()], err).to.eql([1, true, {}]);
  });

  it("diff reports a broken value as a difference", async () => {
    await stage.put({ "a/key": "{", "b/key": "{}" });
    const { code, err } = await stage.run(["diff", "a/", "b/"]);
    expect([code, err.includes("is not valid JSON")], err).to.eql([3, true]);
  });

  it("move and revert give no notice", async () => {
    await stage.put({ "a/key": "{" });
    for (const args of [
      ["move", "a/", "b/"],
      ["revert", "a/key"],
    ]) {
      const { code, err } = await stage.run([...args, "--yes"]);
      expect([code, err.includes("JSON")], err).to.eql([0, false]);
    }
  });
});
