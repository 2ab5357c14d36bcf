import { expect } from "chai";
import { describe, it } from "mocha";
import { reportUnservedWatch } from "../../../../src/cli/io/reachability.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";

describe("the report of a watch that no node serves", () => {
  const fakeClock = fakeClocks();

  it("comes once for a long interruption, and not for a short one or after the end", () => {
    const clock = fakeClock();
    const [lines, ended] = [[] as string[], new AbortController()];
    const onConnection = reportUnservedWatch((line) => lines.push(line), ended.signal);
    const keep = (isOpen: boolean, ms: number): void => {
      onConnection(isOpen);
      clock.tick(ms);
    };
    keep(true, 60_000);
    keep(false, 9_999);
    keep(true, 60_000);
    expect(lines).to.eql([]);
    keep(false, 60_000);
    keep(true, 0);
    ended.abort();
    keep(false, 60_000);
    expect(lines.map((line) => line.split(":")[0])).to.eql([
      "no node serves the watch",
      "a node serves the watch again",
    ]);
  });
});
