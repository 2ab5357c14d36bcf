import { expect } from "chai";
import { describe, it } from "mocha";
import type { IngressInput } from "../../../src/actors/ingress/step.ts";
import { Timers } from "../../../src/server/timers.ts";

/** Stops the timers, and returns how many were set. */
function stop(timers: Timers): number {
  const before = timersOfProcess();
  timers.stop();
  return before - timersOfProcess();
}

function timersOfProcess(): number {
  return process.getActiveResourcesInfo().filter((resource) => resource === "Timeout").length;
}

/** Yields the inputs that the timers push, in order. */
class Inputs {
  #onInput: (kind: IngressInput["kind"]) => void = () => {};

  push({ kind }: IngressInput): void {
    this.#onInput(kind);
  }

  next(): Promise<IngressInput["kind"]> {
    return new Promise((resolve) => {
      this.#onInput = resolve;
    });
  }
}

describe("timers of the ingress actor", () => {
  it("tick while a request waits, and once more after that", async () => {
    const ingress = { isWaiting: true, wakeAtMs: 0 };
    const inputs = new Inputs();
    const timers = new Timers(ingress, inputs);
    timers.set();
    expect(await inputs.next()).to.equal("tick");
    expect(await inputs.next()).to.equal("tick");
    ingress.isWaiting = false;
    timers.set();
    expect(await inputs.next()).to.equal("tick");
    expect(stop(timers)).to.equal(0);
  });

  it("wake the actor once, at the most recently requested time", async () => {
    const ingress = { isWaiting: false, wakeAtMs: performance.now() + 60_000 };
    const inputs = new Inputs();
    const timers = new Timers(ingress, inputs);
    timers.set();
    ingress.wakeAtMs = performance.now() + 5;
    timers.set();
    expect(await inputs.next()).to.equal("woken");
    expect(stop(timers)).to.equal(0);
  });

  it("are set only when they are needed, and once", () => {
    const ingress = { isWaiting: false, wakeAtMs: 0 };
    const timers = new Timers(ingress, new Inputs());
    timers.set();
    expect(stop(timers)).to.equal(0);
    ingress.isWaiting = true;
    ingress.wakeAtMs = performance.now() + 60_000;
    timers.set();
    timers.set();
    expect(stop(timers)).to.equal(2);
  });
});
