import { mkdir, readdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import type { PeerRecords } from "../../../src/raft/rollback/record.ts";
import { DirectoryWatch } from "../../../src/storage/directory/directory-watch.ts";
import { PeerRecordFile } from "../../../src/storage/directory/peer-record-file.ts";
import { skipOnWindows } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

const record: PeerRecords = {
  start: { number: 7, token: 2 ** 46 },
  startsBefore: [{ number: 6, token: 5 }],
  voteFloor: { term: 2, index: 9 },
  isRolledBack: true,
  committedChange: { term: 2, index: 7 },
  peers: [
    { nodeId: "n2", incarnation: "b", start: { number: 4, token: 77 }, durablePosition: { term: 3, index: 2 ** 34 } },
  ],
};

describe("witness.json", () => {
  let directory: string;
  let path: string;

  beforeEach(() => {
    directory = temporaryDirectory();
    path = join(directory, "witness.json");
  });

  it("keeps what was written last", async () => {
    const file = new PeerRecordFile(path, "a");
    expect(await file.read()).to.equal(null);
    await file.write({ ...record, voteFloor: null });
    await file.write(record);
    expect(await new PeerRecordFile(path, "a").read()).to.deep.include(record);
  });

  it("is not written into a directory that has replaced its own", async function () {
    skipOnWindows(this, "way to replace a directory with open files");
    const data = join(directory, "data");
    await mkdir(data);
    const watch = DirectoryWatch.open(data);
    try {
      const file = new PeerRecordFile(join(data, "witness.json"), "a", watch.held);
      await file.write(record);
      await rename(data, join(directory, "moved"));
      await mkdir(data);
      expect(String(await failureOf(file.write(record)))).to.include(data);
      expect(await readdir(data)).to.deep.equal([]);
    } finally {
      watch.close();
    }
  });

  it("has the keys that version 0.2 wrote and reads", async () => {
    await new PeerRecordFile(path, "a").write(record);
    expect(JSON.parse(await readFile(path, "utf8"))).to.deep.include({
      floor: { term: 2, index: 9 },
      isSetBack: true,
      witnessed: [
        { nodeId: "n2", incarnation: "b", start: { number: 4, token: 77 }, reach: { term: 3, index: 2 ** 34 } },
      ],
    });
  });

  it("is ignored by another data directory, and if any of its bytes has changed", async () => {
    await new PeerRecordFile(path, "a").write(record);
    const whole = await readFile(path);
    expect(await new PeerRecordFile(path, "another").read()).to.equal(null);
    for (let position = 0; position < whole.byteLength; position += 1) {
      const damaged = Buffer.from(whole);
      damaged[position] = (damaged[position] ?? 0) ^ 1;
      await writeFile(path, damaged);
      const found = await new PeerRecordFile(path, "a").read();
      // Changes to white space do not matter.
      if (found !== null) expect(found).to.deep.include(record);
    }
    await writeFile(path, whole.subarray(0, 40));
    expect(await new PeerRecordFile(path, "a").read()).to.equal(null);
  });
});
