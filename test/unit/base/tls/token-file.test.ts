import { execFileSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { TokenFile } from "../../../../src/base/tls/token-file.ts";
import { skipOnWindows } from "../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

describe("a token file", () => {
  let directory: string;
  let path: string;

  beforeEach(() => {
    directory = temporaryDirectory();
    path = join(directory, "token");
  });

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
