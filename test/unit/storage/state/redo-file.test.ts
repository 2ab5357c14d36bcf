import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { StorageError } from "../../../../src/base/errors/balsa-error.ts";
import { fitsRedo, type RedoBatch, RedoFile, redoBytesMax } from "../../../../src/storage/state/redo-file.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { bytes, cleansUp, cleanUp } from "./support.ts";

const batch: RedoBatch = {
  number: 2 ** 40,
  afterIndex: 2 ** 41,
  rows: [
    { key: bytes("put"), value: bytes("value") },
    { key: bytes("deleted"), value: null },
    { key: bytes("empty"), value: bytes("") },
  ],
};

function fileIn(directory: string): RedoFile {
  const file = new RedoFile(directory);
  cleanUp(async () => file.close());
  return file;
}

describe("the redo file", () => {
  cleansUp();

  it("gives another handle the batch that was saved last, even a shorter one", async () => {
    const directory = temporaryDirectory();
    const [writer, reader] = [fileIn(directory), fileIn(directory)];
    expect(reader.load()).to.equal(null);
    writer.save(batch);
    const first = reader.load();
    const shorter = { number: 3, afterIndex: 0, rows: [{ key: bytes("k"), value: bytes("v") }] };
    writer.save(shorter);
    expect(reader.load()).to.deep.equal(shorter);
    expect(first).to.deep.equal(batch);
  });

  it("holds the largest batch that its limit allows", async () => {
    const rowsOf = (valueBytes: number) => [{ key: bytes("k"), value: new Uint8Array(valueBytes).fill(7) }];
    expect(fitsRedo(rowsOf(redoBytesMax - 9), redoBytesMax)).to.equal(true);
    expect(fitsRedo(rowsOf(redoBytesMax - 8), redoBytesMax)).to.equal(false);
    const file = fileIn(temporaryDirectory());
    const largest = { number: 1, afterIndex: 0, rows: rowsOf(redoBytesMax - 9) };
    file.save(largest);
    expect(file.load()).to.deep.equal(largest);
  });

  it("returns no batch if any byte is changed, or its end is missing", async () => {
    const directory = temporaryDirectory();
    const [file, path] = [fileIn(directory), join(directory, "redo")];
    file.save(batch);
    const whole = await readFile(path);
    for (let at = 0; at < whole.length; at++) {
      await writeFile(path, whole.with(at, (whole[at] ?? 0) ^ 0x80));
      expect(file.load(), `byte ${at} is changed`).to.equal(null);
    }
    // Its last bytes are a key: none of them is zero.
    for (let length = 0; length < whole.length; length++) {
      await writeFile(path, whole.subarray(0, length));
      expect(file.load(), `it ends at ${length}`).to.equal(null);
    }
  });

  it("reports its name when it cannot be written or read", async () => {
    const directory = temporaryDirectory();
    await mkdir(join(directory, "redo"));
    expect(() => fileIn(directory).save(batch)).to.throw(StorageError, /cannot write the state in .*redo: EISDIR/);
    expect(() => fileIn(directory).load()).to.throw(StorageError, /cannot read the state in .*redo: EISDIR/);
  });
});
