import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { Versions } from "../../../../src/cli/command/settings/versions.ts";
import { durableWriteOf, fileCallsOf } from "../../../support/host/file-calls.ts";
import { skipOnWindows, symbolicLinks } from "../../../support/host/platform.ts";
import { cleansUp, cleanUp, temporaryDirectory } from "../../storage/state/support.ts";

describe("a version of balsa follow", () => {
  cleansUp();

  it("is synced, and so is the name of the last good one, before the link moves", async function () {
    skipOnWindows(this, symbolicLinks);
    const root = join(await temporaryDirectory(), "settings");
    const versions = new Versions(root, 0o600);
    cleanUp(async () => versions.close());
    await versions.open();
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
});
