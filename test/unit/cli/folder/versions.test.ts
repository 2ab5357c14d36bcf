import { lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { Versions } from "../../../../src/cli/settings/versions.ts";
import { durableWriteOf, fileCallsOf } from "../../../support/host/file-calls.ts";
import { skipOnWindows, symbolicLinks } from "../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { cleansUp, cleanUp } from "../../storage/state/support.ts";

describe("a version of balsa follow", () => {
  cleansUp();

  async function opened(root: string): Promise<Versions> {
    const versions = new Versions(root, 0o600);
    cleanUp(async () => versions.close());
    await versions.open();
    return versions;
  }

  const publish = (versions: Versions, text: string) =>
    versions.publish([{ name: "a", bytes: Buffer.from(text) }], 1, new AbortController().signal);

  it("is synced, and so is the name of the last good one, before the link moves", async function () {
    skipOnWindows(this, symbolicLinks);
    const root = join(temporaryDirectory(), "settings");
    const versions = await opened(root);
    const files = [{ name: "db/host", bytes: Buffer.from("a") }];
    const recorded = await fileCallsOf(root, () => versions.publish(files, 7, new AbortController().signal));
    const calls = recorded
      .map((call) => call.replace(/\.balsa-7-[\w*]+/, "V"))
      .filter((call) => !call.startsWith("remove"));
    expect(calls.slice(0, 4)).to.have.members(["write V/db/host", "sync V/db/host", "sync V/db", "sync V"]);
    expect(calls.slice(4)).to.deep.equal([
      ...durableWriteOf(".balsa-unconfirmed"),
      "rename .balsa-link current",
      "sync .",
    ]);
  });

  /** A directory in the middle of its second delivery. */
  async function unconfirmed(root: string): Promise<Versions> {
    const versions = await opened(root);
    await publish(versions, "good");
    await versions.confirm();
    await publish(versions, "bad");
    return versions;
  }

  it("is rolled back without a new inode", async function () {
    skipOnWindows(this, symbolicLinks);
    const root = temporaryDirectory();
    const versions = await unconfirmed(root);
    const inodes = () => readdirSync(root).map((name) => lstatSync(join(root, name)).ino);
    const before = inodes();
    const calls = await fileCallsOf(root, () => versions.rollBack());
    expect(calls.slice(0, 2)).to.deep.equal(["rename .balsa-rollback current", "sync ."]);
    expect(before).to.include.members(inodes());
    expect(readFileSync(join(root, "current/a"), "utf8")).to.equal("good");
  });

  it("is rolled back at the next start, also without the prepared link", async function () {
    skipOnWindows(this, symbolicLinks);
    const root = temporaryDirectory();
    (await unconfirmed(root)).close();
    rmSync(join(root, ".balsa-rollback"));
    await opened(root);
    expect(readFileSync(join(root, "current/a"), "utf8")).to.equal("good");
  });

  it("is not rolled back by a follow that has lost the directory", async function () {
    skipOnWindows(this, symbolicLinks);
    const root = join(temporaryDirectory(), "settings");
    const former = await opened(root);
    rmSync(root, { recursive: true });
    const owner = await opened(root);
    await publish(owner, "old");
    await owner.confirm();
    await publish(owner, "new");
    expect(await former.rollBack()).to.equal(false);
    expect(await publish(former, "other").catch(String)).to.include("another balsa follow");
    expect(await former.rollBack()).to.equal(false);
    expect(readFileSync(join(root, "current/a"), "utf8")).to.equal("new");
  });

  it("has a readable name of the last good one, whatever the umask", async function () {
    skipOnWindows(this, symbolicLinks);
    const root = temporaryDirectory();
    const versions = await opened(root);
    const umask = process.umask(0o777);
    await publish(versions, "1").finally(() => process.umask(umask));
    expect(statSync(join(root, ".balsa-unconfirmed")).mode & 0o777).to.equal(0o600);
  });

  it("is in the directory that the system finds behind a link", async function () {
    skipOnWindows(this, symbolicLinks);
    const parent = temporaryDirectory();
    mkdirSync(join(parent, "far/away"), { recursive: true });
    symlinkSync("far/away", join(parent, "link"));
    const root = `${parent}/link/../settings`;
    await publish(await opened(root), "1");
    expect(readFileSync(`${root}/current/a`, "utf8")).to.equal("1");
  });
});
