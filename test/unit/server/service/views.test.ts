import { expect } from "chai";
import { describe, it } from "mocha";
import { untilTrue } from "../../../support/until.ts";
import { type Invoke, linearizable, list, rangeOptions, TestNode } from "./support.ts";

describe("service: read views", () => {
  it("take turns among themselves, and delay no listing", async () => {
    const node = new TestNode();
    let release = (): void => undefined;
    const released = new Promise<void>((resolve) => (release = resolve));
    let reading = 0;
    const poll: Invoke = ({ kv }, call, send) =>
      kv.view(call, rangeOptions("").range, linearizable, async () => {
        reading += 1;
        await released;
        send("read");
      });
    const polls = Array.from({ length: 20 }, () => node.run(poll));
    await untilTrue("the first views are open", () => reading >= 8);
    expect(await node.run(list(rangeOptions("")))).to.deep.equal({ value: { keys: [], more: false } });
    expect(reading).to.equal(8);
    release();
    expect(await Promise.all(polls)).to.deep.equal(Array(20).fill({ value: "read" }));
  });
});
