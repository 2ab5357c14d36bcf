import { expect } from "chai";
import { restoreWarnings } from "../../../../src/auto/founding-line.ts";
import { backup, by } from "./files.ts";

describe("the warnings about a restored backup", () => {
  it("name backups.tokens only for a periodic backup without tokens", () => {
    const warningsOf = (name: string, tokens: number): string[] =>
      restoreWarnings(name, { keys: 1, tokens, hasOtherSecret: false }, false);
    expect(warningsOf(backup(1, 5), 0).join()).to.include("backups.tokens");
    expect(warningsOf(backup(1, 5), 2)).to.eql([]);
    expect(warningsOf(backup(1, 5, by("n1")), 0)).to.eql([]);
  });

  it("do not advise backups.tokens if it is on", () => {
    expect(restoreWarnings(backup(1, 5), { keys: 1, tokens: 0, hasOtherSecret: false }, true)).to.eql([]);
  });
});
