import { expect } from "chai";
import { describe, it } from "mocha";
import { readGroup } from "../../../src/server/cache/group-settings.ts";
import { parseWatch } from "../../../src/server/http/watch/watches.ts";

describe("what a node keeps for long retains no buffer pool", () => {
  for (const query of ["key=a", "keyBase64=YQ%3D%3D", "prefix=a", "start=a", "start=a&end=b"]) {
    it(`the keys of a watch of ${query}`, () => {
      const kept = parseWatch({}, query, 1024).ranges.flatMap(({ key, range }) => [key, range.from, range.to]);
      expect(kept[1]).to.have.length(1);
      for (const bytes of kept) expect(bytes?.buffer.byteLength).to.equal(bytes?.length);
    });
  }

  it("the prefix of a cache group", () => {
    const source = readGroup(Buffer.from('{"source":{"store":{"prefix":"users/"}}}'))?.source;
    expect(source?.kind === "store" && source.prefix.buffer.byteLength).to.equal("users/".length);
  });
});
