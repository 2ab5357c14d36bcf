import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { createCounterMemory, SharedCounters } from "../../../../src/actors/runtime/shared-counters.ts";
import { SpaceWatch } from "../../../../src/actors/store/space-watch.ts";
import type { FreeSpace } from "../../../../src/raft/types.ts";
import { noDescriptorError } from "../../../support/host/descriptors.ts";

const mebibyte = 1024 * 1024;
const totalBytes = 1000 * mebibyte;

describe("the disk space monitor", () => {
  const free = new Map<string, number | null>();
  const counters = new SharedCounters(createCounterMemory());
  const rooms: FreeSpace[] = [];
  const lines: string[] = [];
  const spares: number[] = [];
  let stateBytes = 0;
  let largestSnapshotBytes = 0;
  let failure: Error | undefined;
  let watch: SpaceWatch | undefined;

  async function start(): Promise<SpaceWatch> {
    const context = {
      counters,
      supervisor: { log: (level: string, message: string) => void lines.push(`${level} ${message}`) },
      fail: (cause: unknown) => {
        throw cause;
      },
    };
    const made = new SpaceWatch([...free.keys()], context, async (path) => {
      const availableBytes = free.get(path) ?? null;
      return availableBytes === null ? null : { availableBytes, totalBytes };
    });
    watch = made;
    made.start({
      sizeOf: async () => {
        if (failure !== undefined) throw failure;
        return { stateBytes, snapshotBytes: 0, largestSnapshotBytes };
      },
      onFreeSpace: (capacity) => rooms.push(capacity),
      onSpare: (bytes) => spares.push(bytes / mebibyte),
    });
    await made.check();
    return made;
  }

  afterEach(async () => {
    await watch?.close();
    for (const list of [rooms, lines, spares]) list.length = 0;
    free.clear();
    failure = undefined;
    stateBytes = 0;
    largestSnapshotBytes = 0;
    counters.set("historyBytes", 0);
    counters.set("logBytes", 0);
  });

  it("notices a large snapshot, and then a state that shrinks, without a write", async () => {
    free.set("state", 900 * mebibyte);
    stateBytes = 100 * mebibyte;
    const made = await start();
    largestSnapshotBytes = 100 * mebibyte;
    made.onSnapshotMade();
    await made.check();
    expect(counters.get("largestSnapshotBytes")).to.equal(100 * mebibyte);
    stateBytes = 0;
    await made.check();
    expect(counters.get("snapshotCost")).to.equal(16 * mebibyte);
  });

  it("skips a check that finds no free descriptor, and fails for other errors", async () => {
    free.set("state", 900 * mebibyte);
    failure = new Error("cannot list", { cause: noDescriptorError() });
    const made = await start();
    [failure, largestSnapshotBytes] = [undefined, 7];
    await made.check();
    expect(counters.get("largestSnapshotBytes")).to.equal(7);
    failure = new Error("the disk is broken");
    made.onSnapshotMade();
    expect(await made.check().catch((cause: unknown) => cause)).to.equal(failure);
  });

  it("uses the fullest disk, and reports each change once", async () => {
    free.set("log", 900 * mebibyte).set("state", 500 * mebibyte);
    const made = await start();
    expect(rooms).to.deep.equal([]);
    expect(counters.get("diskAvailableBytes")).to.equal(500 * mebibyte);
    expect(counters.get("diskReserveBytes")).to.equal(64 * mebibyte);
    for (const left of [50, 50, 10, 300]) {
      free.set("log", left * mebibyte);
      await made.check();
    }
    expect(rooms).to.deep.equal(["scarce", "none", "ample"]);
    expect(lines.map((line) => line.split(" ")[0])).to.deep.equal(["warn", "error", "info"]);
  });

  it("allows a log as large as the history, but only a third of the space beyond the reserve", async () => {
    counters.set("historyBytes", 200 * mebibyte);
    free.set("data", 900 * mebibyte);
    const made = await start();
    const allowed = [counters.get("logAllowanceBytes") / mebibyte];
    for (const left of [364, 64, 10]) {
      free.set("data", left * mebibyte);
      await made.check();
      allowed.push(counters.get("logAllowanceBytes") / mebibyte);
    }
    expect(allowed).to.deep.equal([200, 100, 0, 0]);
  });

  it("counts everything that a snapshot carries in its cost", async () => {
    stateBytes = 10 * mebibyte;
    counters.set("historyBytes", 200 * mebibyte);
    counters.set("idempotencyBytes", 40 * mebibyte);
    counters.set("writeSessionBytes", 4 * mebibyte);
    free.set("data", 900 * mebibyte);
    await start();
    expect(counters.get("snapshotCost") / mebibyte).to.equal(16 + 10 + 200 + 40 + 4);
  });

  it("reports the space beyond the reserve in steps, unless there is plenty", async () => {
    free.set("data", 3000 * mebibyte);
    const made = await start();
    for (const left of [364, 361, 10, 3000]) {
      free.set("data", left * mebibyte);
      await made.check();
    }
    expect(spares).to.deep.equal([296, 0, Number.POSITIVE_INFINITY]);
  });

  it("keeps more free while a long log waits for its snapshot", async () => {
    counters.set("historyBytes", 200 * mebibyte);
    counters.set("logBytes", 100 * mebibyte);
    free.set("data", 900 * mebibyte);
    await start();
    expect(counters.get("diskReserveBytes")).to.equal((64 + 3 * 36) * mebibyte);
  });

  it("measures the state again when something was written", async () => {
    free.set("data", 300 * mebibyte);
    const made = await start();
    stateBytes = 100 * mebibyte;
    await made.check();
    expect(rooms).to.deep.equal([]);
    made.onWritten(1);
    await made.check();
    expect(rooms).to.deep.equal(["scarce"]);
  });

  it("measures it at each check while space is low, since merging files shrinks it without a write", async () => {
    free.set("data", 300 * mebibyte);
    stateBytes = 100 * mebibyte;
    const made = await start();
    expect(rooms).to.deep.equal(["scarce"]);
    stateBytes = 0;
    await made.check();
    expect(rooms).to.deep.equal(["scarce", "ample"]);
  });

  it("allows everything when the file system reports no sizes", async () => {
    free.set("data", null);
    const made = await start();
    expect(await made.hasFreeSpace()).to.equal(true);
    expect(rooms).to.deep.equal([]);
  });

  it("reports a full disk only after checking again", async () => {
    free.set("data", 1);
    const made = await start();
    const response = made.hasFreeSpace();
    free.set("data", 900 * mebibyte);
    expect(await response).to.equal(true);
  });
});
