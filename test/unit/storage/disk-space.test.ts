import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect } from "chai";
import { describe, it } from "mocha";
import { StorageError } from "../../../src/base/errors/balsa-error.ts";
import { diskSpaceOf, isDiskFull } from "../../../src/storage/disk/disk-space.ts";

describe("disk space", () => {
  it("is what the file system says, and null where it says nothing", async () => {
    const { blocks, bsize } = statfsSync(tmpdir());
    const space = await diskSpaceOf(tmpdir());
    expect(space?.totalBytes).to.equal(blocks * bsize);
    expect(space?.availableBytes).to.be.within(0, blocks * bsize);
    expect(await diskSpaceOf("/nowhere/at/all")).to.equal(null);
  });

  it("is known to be used up by the system's code, wherever it stands, and by LevelDB's words", () => {
    const full = Object.assign(new Error("write failed"), { code: "ENOSPC" });
    expect(isDiskFull(full)).to.equal(true);
    expect(isDiskFull(new StorageError("cannot write", { cause: full }))).to.equal(true);
    expect(isDiskFull(new Error("IO error: /data/log/000013.ldb: No space left on device"))).to.equal(true);
    expect(isDiskFull(new Error("cannot write /data/log: EDQUOT"))).to.equal(true);
    expect(isDiskFull(new StorageError("cannot write /data/log: EIO"))).to.equal(false);
    expect(isDiskFull(undefined)).to.equal(false);
  });
});
