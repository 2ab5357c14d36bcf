import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { describe, it } from "mocha";
import type { WatchHandle } from "../../../../src/server/service/watch/hub.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { get, linearizable, list, putOperation, RecordingSink, rangeOptions, TestNode, watch } from "./support.ts";

/** Its state is at revision 3. */
class ReportingNode extends TestNode {
  needed: number | null = null;

  constructor() {
    super();
    for (const key of ["a/1", "a/2", "a/3"]) this.apply(putOperation(key));
  }

  setNeededRevision(revision: number | null): void {
    this.needed = revision;
  }
}

describe("the revision that a node's readers need", () => {
  const useFakeClock = fakeClocks();

  const reads = [
    ["a listing with another page", list(rangeOptions("a/"), 2), 3, 300],
    ["a complete listing", list(rangeOptions("a/")), 3, 60],
    ["a read of the past", get("a/1", linearizable, 2), 2, 60],
  ] as const;
  for (const [title, read, revision, seconds] of reads) {
    it(`is that of ${title} for ${seconds} s`, async () => {
      const clock = useFakeClock();
      const node = new ReportingNode();
      await node.run(read);
      clock.tick(seconds * 1_000 - 1);
      expect(node.needed).to.equal(revision);
      clock.tick(10_001);
      expect(node.needed).to.equal(null);
    });
  }

  it("is that of a streamed listing while it is open, and for a minute more", async () => {
    const clock = useFakeClock();
    const node = new ReportingNode();
    let end = (): void => undefined;
    const ended = new Promise<void>((resolve) => (end = resolve));
    await node.run(({ kv }, call, send) =>
      kv.streamRange(call, rangeOptions("a/"), () => {
        send();
        return ended;
      }),
    );
    clock.tick(600_000);
    expect(node.needed).to.equal(3);
    end();
    await ended;
    clock.tick(59_999);
    expect(node.needed).to.equal(3);
    clock.tick(10_001);
    expect(node.needed).to.equal(null);
  });

  it("follows an up-to-date watch a minute later, because its client may have lost the connection", async () => {
    const clock = useFakeClock();
    const node = new ReportingNode();
    const { value: handle } = (await node.run(watch("a/", new RecordingSink(), 3))) as { value: WatchHandle };
    node.apply(putOperation("a/4"));
    while (handle.progress() !== 4) await setImmediate();
    clock.tick(59_999);
    expect(node.needed).to.equal(3);
    clock.tick(10_001);
    expect(node.needed).to.equal(4);
  });

  it("is that of a stalled watch while it is open, and for a minute more", async () => {
    const clock = useFakeClock();
    const node = new ReportingNode();
    const sink = Object.assign(new RecordingSink(), { backlog: 1 });
    const { value: handle } = (await node.run(watch("a/", sink, 1))) as { value: WatchHandle };
    clock.tick(600_000);
    handle.onClosed();
    clock.tick(59_999);
    expect(node.needed).to.equal(1);
    clock.tick(10_001);
    expect(node.needed).to.equal(null);
  });
});
