import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { Reclaim } from "../../../../src/actors/store/reclaim.ts";
import { type ReclaimableRows, SpaceReclaimer } from "../../../../src/storage/state/space-reclaimer.ts";
import { noDescriptorError, withoutDescriptors } from "../../../support/host/descriptors.ts";
import { untilTrue } from "../../../support/until.ts";
import { applyMessage, command, put, SteppedStore } from "./support.ts";

const bounds = { bytesMin: 10, stepBytesMax: 100, busyBytesMin: 1000 };

/** Files with a given number of bytes of dropped rows, in any range. Each reclaim call frees a part. */
class FilesDouble implements ReclaimableRows {
  filed = 0;
  writtenBytes = 0;
  pieces = 0;
  failure: Error | null = null;
  /** Called after a scan has read the size, before it returns. */
  onLook: () => void = () => undefined;

  async diskBytes(from: Uint8Array): Promise<number> {
    const { filed } = this;
    this.onLook();
    return from[0] === "h".charCodeAt(0) ? filed : 0;
  }

  async replacedBytes(): Promise<number> {
    return 0;
  }

  async write(): Promise<void> {
    throw new Error("what can be reclaimed at once needs no help");
  }

  async reclaim(): Promise<void> {
    this.pieces++;
    if (this.failure !== null) throw this.failure;
    this.filed = this.filed > 100 ? Math.floor(this.filed / 3) : 0;
  }
}

describe("the disk space of dropped rows", () => {
  const open: Reclaim[] = [];
  const failures: unknown[] = [];

  function reclaimOf(files: FilesDouble): Reclaim {
    const reclaim = new Reclaim(new SpaceReclaimer(files, 1, bounds), (cause) => failures.push(cause), {
      firstCheckMs: 1,
    });
    open.push(reclaim);
    return reclaim;
  }

  afterEach(async () => {
    for (const reclaim of open.splice(0)) await reclaim.close();
    failures.length = 0;
  });

  it("is reclaimed after startup and after each drop, until none is left", async () => {
    const files = new FilesDouble();
    files.filed = 1000;
    const reclaim = reclaimOf(files);
    await untilTrue("what an earlier process has left", () => files.filed === 0);
    expect(files.pieces).to.equal(4);
    files.filed = 50;
    reclaim.onDropped(2, 0);
    await untilTrue("what was dropped now", () => files.filed === 0);
    expect(files.pieces).to.equal(5);
    expect(failures).to.deep.equal([]);
  });

  it("is reclaimed before the next regular check if that is urgent", async () => {
    const files = new FilesDouble();
    const options = { firstCheckMs: 3_600_000, isUrgent: () => true };
    const reclaim = new Reclaim(new SpaceReclaimer(files, 1, bounds), (cause) => failures.push(cause), options);
    open.push(reclaim);
    files.filed = 50;
    reclaim.onDropped(2, 0);
    await untilTrue("the dropped rows are gone", () => files.filed === 0);
    expect(files.pieces).to.equal(1);
  });

  it("is scanned again when rows were dropped during a scan that finds nothing", async () => {
    const files = new FilesDouble();
    const reclaim = reclaimOf(files);
    files.onLook = () => {
      files.onLook = () => undefined;
      files.filed = 50;
      reclaim.onDropped(2, 0);
    };
    await untilTrue("the next look", () => files.pieces === 1 && files.filed === 0);
  });

  it("is not merged while no descriptor is free, and a listing that finds none is repeated", async () => {
    const files = new FilesDouble();
    files.filed = 50;
    await withoutDescriptors(async (probes) => {
      reclaimOf(files);
      await untilTrue("two checks", () => probes() >= 2);
      expect(files.pieces).to.equal(0);
      files.failure = new Error("cannot list", { cause: noDescriptorError() });
    });
    await untilTrue("two failed steps", () => files.pieces >= 2);
    files.failure = null;
    await untilTrue("the space is reclaimed", () => files.filed === 0);
    expect(failures).to.deep.equal([]);
  });

  it("fails the store on a disk error, and is left alone after close", async () => {
    const files = new FilesDouble();
    files.filed = 50;
    files.failure = new Error("the disk is broken");
    const reclaim = reclaimOf(files);
    await untilTrue("the failure", () => failures.length === 1);
    expect(failures).to.deep.equal([files.failure]);
    await reclaim.close();
    reclaim.onDropped(2, 0);
    await new Promise((resolve) => setImmediate(resolve));
    expect(files.pieces).to.equal(1);
  });

  it("is scheduled for reclaiming by the batch that drops, with the size of the deleted keys", async () => {
    const store = new SteppedStore(1);
    const key = new TextEncoder().encode("a");
    const removal = command({ kind: "delete", key, condition: { kind: "none" } }, 2);
    store.raft(applyMessage([put(1, "a", "x".repeat(1000)), removal, command({ kind: "compact", revision: 2 }, 3)]));
    await store.finishWrite();
    const { tasks, write } = await store.readHistory();
    expect(write?.meta.historyFrom).to.equal(2);
    const [requested] = tasks.filter(({ kind }) => kind === "reclaim");
    expect(requested).to.include({ kind: "reclaim", historyFrom: 2 });
    expect(requested?.kind === "reclaim" ? requested.deletedBytes : 0).to.be.within(1000, 1100);
  });
});
