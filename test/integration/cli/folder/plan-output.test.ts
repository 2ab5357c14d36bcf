/**
 * @module
 * The values that the plans of the commands for folders print.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { FolderStage } from "../../../support/cluster/folder-stage.ts";

describe("the values in a plan", function () {
  this.timeout(120_000);
  const stage = new FolderStage();

  it("are the changed lines as text, and complete as JSON", async () => {
    const [before, after] = ["a\nb\nc", "a\nB\nc"];
    await stage.put({ "a/key": after, "b/key": before });
    const diff = ["diff", "a/", "b/", "--values"];
    expect((await stage.run(diff)).out).to.equal("update b/key\n  - b\n  + B\n");
    expect(JSON.parse((await stage.run([...diff, "-o", "json"])).out)).to.include({ before, after });
  });

  for (const name of ["apply", "copy", "move", "revert", "diff"]) {
    it(`${name} prints none to a terminal in CI or with --yes, unless --values is given`, async () => {
      const from = name === "apply" ? stage.directoryWith({ key: "secret1" }) : "a/";
      const command = name === "revert" ? [name, "b/key"] : [name, from, "b/"];
      const printsValues = async (ci: string, ...flags: string[]): Promise<boolean> => {
        await stage.put({ "a/key": "secret1", "b/key": "secret2" });
        await stage.put({ "b/key": "secret3" });
        const { out, err } = await stage.run([...command, ...flags], { isTerminal: true, env: { CI: ci } });
        expect(out).to.include("b/key");
        return (out + err).includes("secret");
      };
      const preview = name === "diff" ? [] : ["--dry-run"];
      expect(await printsValues("", ...preview)).to.equal(true);
      expect(await printsValues("true", ...preview)).to.equal(false);
      expect(await printsValues("1", ...preview, "-o", "json")).to.equal(false);
      expect(await printsValues("true", ...preview, "--values")).to.equal(true);
      if (name === "diff") return;
      expect(await printsValues("", "--yes")).to.equal(false);
      expect(await printsValues("", "--yes", "--values")).to.equal(true);
    });
  }
});
