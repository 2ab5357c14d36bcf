/**
 * @module
 * The child process of `balsa lock` and `balsa watch`.
 */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { ChildCommand } from "../../../src/cli/data/foreground.ts";
import { captureOutput } from "../../support/captured-output.ts";
import { skipOnWindows } from "../../support/host/platform.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { cleansUp } from "../storage/state/support.ts";

describe("the child process of a command", () => {
  const options = { env: {}, stdin: new Uint8Array() };
  cleansUp();

  it("receives its arguments as text", async () => {
    const file = join(temporaryDirectory(), "arguments");
    const words = ["a b", "c&d|e", '"', "%OS%", "$HOME", ""];
    const program = "fs.writeFileSync(process.argv[1], JSON.stringify(process.argv.slice(2))); process.exit(3)";
    expect(await new ChildCommand([process.execPath, "-e", program, file, ...words], options).exited).to.equal(3);
    expect(JSON.parse(readFileSync(file, "utf8"))).to.deep.equal(words);
  });

  // For a batch file on Windows, this also applies to an argument with a line break.
  it("has exit code 126 if an argument cannot be passed", async () => {
    const { result, stderr } = await captureOutput(() => new ChildCommand([process.execPath, "\0"], options).exited);
    expect(result).to.equal(126);
    expect(stderr).to.match(/^balsa: .* cannot be run: .*null bytes/);
  });

  it("points to the first line of a script with CRLF, also of one in the PATH", async function () {
    skipOnWindows(this, "#! lines");
    const directory = temporaryDirectory();
    writeFileSync(join(directory, "start"), "#!/bin/sh\r\ntrue\r\n", { mode: 0o755 });
    const causes = [
      [join(directory, "start"), /first line.*CRLF/],
      ["start", /first line.*CRLF/],
      [join(directory, "missing"), /no such command/],
      ["missing", /no such command/],
    ] as const;
    for (const [program, cause] of causes) {
      const start = () => new ChildCommand([program], { ...options, env: { PATH: directory } }).exited;
      const { result, stderr } = await captureOutput(start);
      expect(result).to.equal(127);
      expect(stderr).to.match(cause);
    }
  });

  it("can be terminated", async () => {
    const child = new ChildCommand([process.execPath, "-e", "setInterval(() => {}, 1000)"], options);
    await child.terminate(10_000);
    expect(await child.exited).not.to.equal(0);
  });
});
