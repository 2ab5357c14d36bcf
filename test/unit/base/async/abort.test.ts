import { getEventListeners } from "node:events";
import { expect } from "chai";
import { joinSignals } from "../../../../src/base/async/abort.ts";

const listenersOf = ({ signal }: AbortController): number => getEventListeners(signal, "abort").length;

describe("joinSignals", () => {
  it("fires with the reason of the first source, and then leaves nothing on the others", () => {
    const [lasting, first] = [new AbortController(), new AbortController()];
    const { signal } = joinSignals([lasting.signal, undefined, first.signal]);
    expect([signal.aborted, listenersOf(lasting)]).to.deep.equal([false, 1]);
    first.abort("first");
    expect([signal.reason, listenersOf(lasting)]).to.deep.equal(["first", 0]);
  });

  it("leaves nothing on the sources before and after one that has already fired", () => {
    const [before, after] = [new AbortController(), new AbortController()];
    const { signal } = joinSignals([before.signal, AbortSignal.abort("early"), after.signal]);
    expect([signal.reason, listenersOf(before), listenersOf(after)]).to.deep.equal(["early", 0, 0]);
  });

  it("no longer follows its sources once it is released", () => {
    const source = new AbortController();
    const { signal, release } = joinSignals([source.signal]);
    release();
    expect(listenersOf(source)).to.equal(0);
    source.abort();
    expect(signal.aborted).to.equal(false);
  });
});
