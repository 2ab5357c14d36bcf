/**
 * @module
 * How a burst of responses is spread over event-loop iterations.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { ResponsePacer } from "../../../../src/etcd/transport/pacer.ts";

describe("the pacer of responses", () => {
  it("writes the first at once, then at least half of the rest in each turn, in order, and then rests", () => {
    const turns: (() => void)[] = [];
    const pacer = new ResponsePacer({ defer: (callback) => void turns.push(callback) });
    const written: number[] = [];
    const burst = Array.from({ length: 144 }, (_, at) => at);
    for (const at of burst) pacer.run(() => written.push(at));
    const totals = [written.length];
    for (const turn of turns) {
      turn();
      totals.push(written.length);
    }
    expect(totals).to.deep.equal([16, 80, 112, 128, 144, 144]);
    expect(written).to.deep.equal(burst);
    pacer.run(() => written.push(-1));
    expect(written.at(-1)).to.equal(-1);
  });
});
