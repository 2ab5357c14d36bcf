import { execFileSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { TokenFile } from "../../../../src/base/tls/token-file.ts";
import { skipOnWindows } from "../../../support/host/platform.ts";

describe("a token file", () => {
  let directory: string;
  let path: string;

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "balsa-token-file-"));
    path = join(directory, "token");
  });
  afterEach(() => rm(directory, { recursive: true }));

  it("returns the newest token, and the previous one while the file is missing or invalid", async () => {
    const file = TokenFile.of(path, "first");
    expect(await file?.read()).to.equal("first");
    for (const content of [Buffer.from("\ufeffsecond\r\n", "utf16le"), "", "an error message"]) {
      await writeFile(path, content);
      expect(await file?.read()).to.equal("second");
    }
  });

  it("is not read again if it is a pipe", async function () {
    skipOnWindows(this, "mkfifo");
    execFileSync("mkfifo", [path]);
    expect(await TokenFile.of(path, "first")?.read()).to.equal("first");
  });
});
