import { appendFileSync, readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { Level } from "level";
import { describe, it } from "mocha";
import { createRandom, drawBelow } from "../../../../src/raft/random.ts";
import { stateDatabaseOptions } from "../../../../src/storage/state/generation.ts";
import { inspectTable } from "../../../../src/storage/state/verify/table-file.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { bytes, cleansUp } from "./support.ts";

/** A table of several blocks, written by LevelDB. */
async function tableOf(rows: number): Promise<string> {
  const path = temporaryDirectory();
  const open = async (): Promise<Level<Uint8Array, Uint8Array>> => {
    const database = new Level<Uint8Array, Uint8Array>(path, { ...stateDatabaseOptions });
    await database.open();
    return database;
  };
  const first = await open();
  const values = Array.from({ length: rows }, (_, at) => ({
    type: "put" as const,
    key: bytes(`key ${at}`),
    value: new Uint8Array(300).fill(at),
  }));
  await first.batch(values);
  await first.close();
  await (await open()).close(); // It makes a table of its journal.
  return join(path, readdirSync(path).find((name) => name.endsWith(".ldb")) ?? "");
}

describe("a LevelDB table", () => {
  cleansUp();

  it("is intact as written", async () => {
    expect(inspectTable(await tableOf(1))).to.equal(null);
    expect(inspectTable(await tableOf(500))).to.equal(null);
  });

  it("is damaged when its footer names a block of gigabytes, also in a file of that size", async () => {
    const path = await tableOf(1);
    const footer = readFileSync(path).subarray(-48).fill(0, 0, 40);
    footer.set([0, 0x80, 0x80, 0x80, 0x80, 8]); // Two varints: 2^31 bytes at offset 0.
    truncateSync(path, 3 * 2 ** 30);
    appendFileSync(path, footer);
    expect(inspectTable(path)).to.equal(`the block at 0 has an impossible length, ${2 ** 31} bytes`);
  });

  it("is damaged wherever a bit flips, and wherever it is truncated", async () => {
    const path = await tableOf(200);
    const whole = readFileSync(path);
    const random = createRandom(1);
    // The middle of the footer is padding. Setting the top bit just before it only extends a varint by a zero.
    const footer = Array.from({ length: 48 }, (_, at) => whole.byteLength - 48 + at).filter((at) => whole[at] !== 0);
    const places = [...footer, ...Array.from({ length: 100 }, () => drawBelow(random, whole.byteLength - 48))];
    for (const at of places) {
      const damaged = Buffer.from(whole);
      damaged[at] = (damaged[at] ?? 0) ^ (1 << drawBelow(random, at < whole.byteLength - 48 ? 8 : 7));
      writeFileSync(path, damaged);
      expect(inspectTable(path), `byte ${at} of ${whole.byteLength}`).to.be.a("string");
    }
    const misled = Buffer.from(whole);
    const [handle] = [whole.subarray(whole.byteLength - 48, whole.byteLength - 40)];
    // Two numbers a block: the footer names the index of filters twice, and no key.
    let numbers = 0;
    const end = handle.findIndex((byte) => byte < 128 && (numbers += 1) === 2) + 1;
    misled.fill(0, whole.byteLength - 48, whole.byteLength - 8);
    for (const at of [0, end]) handle.copy(misled, whole.byteLength - 48 + at, 0, end);
    writeFileSync(path, misled);
    expect(inspectTable(path)).to.equal("its footer does not lead to all of its blocks");
    for (const length of [0, 1, 47, 48, 1000, whole.byteLength - 1]) {
      writeFileSync(path, whole.subarray(0, length));
      expect(inspectTable(path), `cut to ${length}`).to.be.a("string");
    }
  });
});
