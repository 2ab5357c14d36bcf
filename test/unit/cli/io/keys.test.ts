import { expect } from "chai";
import { describe, it } from "mocha";
import { callCli } from "../../../support/cluster/call-cli.ts";
import { KeyStage } from "../../../support/server/key-stage.ts";

describe("balsa keys", () => {
  const stage = new KeyStage();
  const run = (line: string) => callCli(["keys", ...line.split(" "), "--endpoints", stage.url]);
  const printed = async (line: string): Promise<string> => String((await run(line)).stdout);

  it("counts", async () => {
    stage.put(["a/1", "b"]);
    stage.put(["a/2"]);
    expect(await printed("--count")).to.equal("3\n");
    expect(JSON.parse(await printed("a/ --count --revision 1 -o json"))).to.deep.equal({ count: 1 });
    expect(String((await run("--count --limit 1")).stderr)).to.contain("cannot be used with");
  });

  it("prints keys and folders in one order", async () => {
    stage.put(["a/1", "a/2", "b", "c/d/1"]);
    expect(await printed("--delimiter /")).to.equal("a/\nb\nc/\n");
    expect(await printed("--delimiter / --reverse --limit 2 --values")).to.equal("c/\n\nb\nv\n");
    expect(await printed("c/ --delimiter / -o json")).to.equal('{"key":"c/d/","folder":true}\n');
    expect(await printed("--delimiter / -o table")).to.match(/a\/.*-.*\bb\b.*1.*c\//s);
  });

  it("applies the limit to all pages of a level together", async () => {
    const names = Array.from({ length: 1_005 }, (_, at) => String(1000 + at));
    stage.put(names);
    expect((await printed("--delimiter / --limit 1002")).trim().split("\n")).to.deep.equal(names.slice(0, 1002));
  });
});
