import { expect } from "chai";
import { describe, it } from "mocha";
import { Semaphore } from "../../../../src/base/async/semaphore.ts";

describe("a semaphore", () => {
  it("serves waiters in order, and rejects those beyond its queue", async () => {
    const semaphore = new Semaphore(1, 2);
    const served: number[] = [];
    const [first, second, third, fourth] = [1, 2, 3, 4].map((n) => semaphore.acquire()?.then(() => served.push(n)));
    expect(fourth).to.equal(undefined);
    await first;
    expect(served).to.deep.equal([1]);
    semaphore.release();
    await second;
    const fifth = semaphore.acquire()?.then(() => served.push(5));
    semaphore.release();
    semaphore.release();
    await Promise.all([third, fifth]);
    expect(served).to.deep.equal([1, 2, 3, 5]);
  });

  it("loses no permit to a waiter that timed out or was aborted", async () => {
    const semaphore = new Semaphore(0);
    expect(await semaphore.acquireWithin(0, undefined)).to.equal(false);
    const controller = new AbortController();
    const aborted = semaphore.acquireWithin(60_000, controller.signal).catch((reason: unknown) => reason);
    semaphore.release();
    controller.abort("stop");
    expect(await aborted).to.equal("stop");
    expect([semaphore.tryAcquire(), semaphore.tryAcquire()]).to.deep.equal([true, false]);
  });
});
