/**
 * @module
 * `balsa cert`: the files that it creates, their modes, and that it loses none.
 */

import { X509Certificate } from "node:crypto";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { callCli } from "../../support/cluster/call-cli.ts";
import { type CliResult, runCli } from "../../support/cluster/run-cli.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("balsa cert", function () {
  this.timeout(60_000);
  let dir = "";

  beforeEach(() => {
    dir = temporaryDirectory();
  });

  const cert = (...args: string[]): Promise<CliResult> => callCli(["cert", ...args, "--dir", dir]);
  const read = async (file: string): Promise<X509Certificate> => new X509Certificate(await readFile(join(dir, file)));

  it("creates a CA and node and client certificates, with private key files", async () => {
    const init = await runCli(["cert", "init", "--dir", dir]);
    expect(init.stderr).to.match(/next.* balsa cert node/);
    const node = await cert("node", "n1", "--host", "https://N1.example:8091/", "--host", "10.0.0.1,fd00::1");
    expect(node.stdout.toString()).to.match(/certificate=\S+node-n1\.crt key=\S+node-n1\.key until=\d{4}-\d\d-\d\d/);
    expect((await runCli(["cert", "client", "ci@example.com", "--days", "7", "--dir", dir])).code).to.equal(0);
    const files = (await readdir(dir)).toSorted();
    expect(files).to.deep.equal(
      ["ca", "client-ci@example.com", "node-n1"].flatMap((name) => [`${name}.crt`, `${name}.key`]),
    );
    for (const file of files) {
      const { mode } = await stat(join(dir, file));
      if (file.endsWith(".key")) expect(mode & 0o777, file).to.equal(0o600);
    }
    const authority = await read("ca.crt");
    const issued = await read("node-n1.crt");
    expect(issued.verify(authority.publicKey)).to.equal(true);
    for (const host of ["localhost", "n1.example"]) expect(issued.checkHost(host), host).to.equal(host);
    for (const address of ["127.0.0.1", "::1", "10.0.0.1", "fd00::1"])
      expect(issued.checkIP(address), address).to.equal(address);
  });

  it("overwrites a certificate only with --yes, keeping its hosts, and never a CA", async () => {
    await cert("init");
    await cert("node", "n1", "--host", "n1.example");
    const [authority, first] = [await read("ca.crt"), await read("node-n1.crt")];
    const rejected = await cert("node", "n1");
    expect(rejected).to.include({ code: 1 });
    expect(rejected.stderr).to.match(/exists, and is kept; --yes replaces it/);
    expect((await read("node-n1.crt")).fingerprint256).to.equal(first.fingerprint256);
    expect(await cert("node", "n1", "--yes")).to.include({ code: 0 });
    const renewed = await read("node-n1.crt");
    expect(renewed.fingerprint256).not.to.equal(first.fingerprint256);
    expect(renewed.subjectAltName).to.equal(first.subjectAltName);
    expect((await cert("init")).stderr).to.match(/exists, and is kept/);
    expect((await read("ca.crt")).fingerprint256).to.equal(authority.fingerprint256);
  });

  it("explains a missing CA, and an invalid name, host or number of days", async () => {
    expect(await cert("node", "n1")).to.include({ code: 1 });
    expect((await cert("node", "n1")).stderr).to.match(/ca\.crt does not exist: balsa cert init/);
    await cert("init");
    for (const [args, why] of [
      [["node", "n1", "--host", "0.0.0.0"], /every address/],
      [["node", "a/b"], /not a node's id/],
      [["client", "../x"], /not a client's name/],
      [["client", "ci", "--days", "1.5"], /not a whole number/],
      [["client", "ci", "--days", "0"], /1 to 36500 days/],
    ] as const) {
      const { code, stderr } = await cert(...args);
      expect(stderr).to.match(why);
      expect(code).to.equal(2);
    }
    expect(await readdir(dir)).to.have.length(2);
  });
});
