import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../random.ts";
import type { World } from "../world.ts";
import { SimulatedDisk } from "./disk.ts";
import { LogDisk } from "./log-disk.ts";

const written = Buffer.alloc(16, 1);

/** A disk with the file `next`, and with an unsynced write to it: the write happened, and then failed. */
async function withUnsyncedWrite() {
  const random = Object.assign(new Random(1, "disk"), { chance: () => true });
  const world = {
    now: 0,
    random: () => random,
    hits: () => false,
    requestDrain: () => undefined,
    schedule: { at: (_time: number, work: () => void) => work() },
    coverage: { sometimes: () => undefined },
  } as unknown as World;
  const disk = new SimulatedDisk(world, "n1");
  const files = new LogDisk(world, disk);
  await files.create("next", written.length);
  disk.fail(1);
  await files.write("next", 0, written).catch(() => undefined);
  const contentsOf = (name: string) => {
    const contents = Buffer.alloc(files.size(name));
    files.read(name, 0, contents);
    return contents;
  };
  expect(contentsOf("next")).to.deep.equal(written);
  /** The first of a write's fates is to be lost, and the second to be complete. */
  const cutPower = (fate: "lost" | "complete") => {
    random.below = () => ["lost", "complete"].indexOf(fate);
    disk.end(false);
  };
  return { files, contentsOf, cutPower };
}

describe("a power cut on the simulated disk", () => {
  for (const bytes of [8, 32]) {
    it(`leaves zeros in a file that was created again with ${bytes} bytes after an unsynced write`, async () => {
      const { files, contentsOf, cutPower } = await withUnsyncedWrite();
      await files.create("next", bytes);
      cutPower("complete");
      expect(contentsOf("next")).to.deep.equal(Buffer.alloc(bytes));
    });
  }

  it("does not bring back a file that was removed after an unsynced write", async () => {
    const { files, cutPower } = await withUnsyncedWrite();
    await files.remove("next");
    cutPower("complete");
    expect(await files.open()).to.deep.equal([]);
  });

  it("can lose an unsynced write to a file that was renamed since", async () => {
    const { files, contentsOf, cutPower } = await withUnsyncedWrite();
    await files.rename("next", "renamed");
    cutPower("lost");
    expect(contentsOf("renamed")).to.deep.equal(Buffer.alloc(written.length));
  });

  it("does not apply an unsynced write to the file that has replaced its own", async () => {
    const { files, contentsOf, cutPower } = await withUnsyncedWrite();
    await files.create("other", written.length);
    await files.rename("other", "next");
    cutPower("complete");
    expect(contentsOf("next")).to.deep.equal(Buffer.alloc(written.length));
  });
});
