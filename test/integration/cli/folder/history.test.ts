/**
 * @module
 * `balsa history` after a compaction, on a real node.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { FolderStage } from "../../../support/cluster/folder-stage.ts";

describe("balsa history after a compaction", function () {
  this.timeout(120_000);
  const stage = new FolderStage();

  async function linesOf(key: string, ...args: readonly string[]): Promise<string[]> {
    const { code, out } = await stage.run(["history", key, ...args]);
    expect(code).to.equal(0);
    return out.split("\n").slice(0, -1);
  }

  /** Returns the revision of the put. */
  async function putAndCompact(key: string, value: string): Promise<number> {
    const revision = await stage.put({ [key]: value });
    await stage.client.compact(await stage.put({ other: "1" }));
    return revision;
  }

  for (const kind of ["put", "delete"]) {
    it(`ends only the table with the value that the oldest ${kind} replaced`, async () => {
      const revision = await putAndCompact(kind, "good\n");
      await (kind === "put" ? stage.put({ put: "bad" }) : stage.client.delete(kind));
      const [head = "", , ...rows] = await linesOf(kind, "-o", "table");
      expect(rows).to.have.length(2);
      expect(rows[1]?.split(/ +/)).to.eql([String(revision), "earlier", "good\\n"]);
      expect(rows[1]?.indexOf("good")).to.equal(head.indexOf("value"));
      for (const output of ["simple", "json"]) expect(await linesOf(kind, "-o", output)).to.have.length(1);
    });
  }

  it("adds no row if --limit cuts the history, or if the oldest change created the key", async () => {
    await putAndCompact("cut", "1");
    for (const value of ["2", "3"]) await stage.put({ cut: value, created: value });
    expect(await linesOf("cut", "-o", "table", "--limit", "1")).to.have.length(3);
    expect(await linesOf("created", "-o", "table")).to.have.length(4);
  });
});
