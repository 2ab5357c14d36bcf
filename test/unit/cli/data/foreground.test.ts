import { expect } from "chai";
import { describe, it } from "mocha";
import { mergeVariables } from "../../../../src/cli/data/foreground.ts";

describe("the variables of a child command", () => {
  const inherited = { HTTP_PROXY: "inherited", KEPT: "1" };
  const added = { http_proxy: "key" };

  it("replace an inherited one of any case on Windows", () => {
    expect(mergeVariables(inherited, added, "win32")).to.deep.equal({ http_proxy: "key", KEPT: "1" });
  });

  it("may differ only in case elsewhere", () => {
    expect(mergeVariables(inherited, added, "linux")).to.deep.equal({ ...inherited, ...added });
  });
});
