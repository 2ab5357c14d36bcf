import { mkdir, rename, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { loggerOf } from "../../../../src/base/logger.ts";
import type { Credentials } from "../../../../src/base/tls/credentials.ts";
import { ReloadingCredentials } from "../../../../src/base/tls/reloading-credentials.ts";
import { peerFaultOf } from "../../../../src/cluster/host/node-credentials.ts";
import { makeCa, makeCertificate, makeNodeCertificate, type TestCertificate } from "../../../support/certificates.ts";
import { skipOnWindows, symbolicLinks } from "../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

const secondMs = 1_000;
const dayMs = 86_400_000;

describe("credentials whose files are replaced", () => {
  const authority = makeCa();
  const first = makeNodeCertificate(authority, "n1");
  const second = makeNodeCertificate(authority, "n1", 60);
  let directory: string;
  let cert: string;
  let key: string;
  let logged: string[];

  beforeEach(() => {
    directory = temporaryDirectory();
    [cert, key] = [join(directory, "node.pem"), join(directory, "node.key")];
    logged = [];
  });

  async function save(path: string, content: string): Promise<void> {
    await writeFile(`${path}.new`, content, { mode: 0o600 });
    await rename(`${path}.new`, path);
  }

  async function keep(node: TestCertificate): Promise<ReloadingCredentials> {
    await save(cert, node.cert);
    await save(key, node.key);
    return await ReloadingCredentials.read(
      { cert, key },
      loggerOf(({ level, message }) => void logged.push(`${level} ${message}`)),
    );
  }

  it("are reloaded once both files are there, without a log line in between", async () => {
    const kept = await keep(first);
    const nowMs = Date.now();
    expect(await kept.poll(nowMs)).equal(false);
    await save(key, second.key);
    expect(await kept.poll(nowMs)).equal(false);
    expect([kept.newest.key, logged]).deep.equal([first.key, []]);
    await save(cert, second.cert);
    expect(await kept.poll(nowMs + secondMs)).equal(true);
    expect(kept.newest).deep.equal({ cert: second.cert, key: second.key });
    const day = new Date(second.certificate.validTo).toISOString().slice(0, 10);
    expect(logged).deep.equal([`info ${cert}: reloaded; this certificate expires on ${day}`]);
    expect(await kept.poll(nowMs + secondMs)).equal(false);
  });

  it("are reloaded when a symbolic link is switched, as Kubernetes does", async function () {
    skipOnWindows(this, symbolicLinks);
    for (const [name, node] of [
      ["1", first],
      ["2", second],
    ] as const) {
      await mkdir(join(directory, name));
      await save(join(directory, name, "tls.crt"), node.cert);
      await save(join(directory, name, "tls.key"), node.key);
    }
    const link = join(directory, "..data");
    await symlink("1", link);
    [cert, key] = [join(directory, "tls.crt"), join(directory, "tls.key")];
    await symlink("..data/tls.crt", cert);
    await symlink("..data/tls.key", key);
    const kept = await ReloadingCredentials.read(
      { cert, key },
      loggerOf(() => undefined),
    );
    await symlink("2", `${link}_tmp`);
    await rename(`${link}_tmp`, link);
    expect(await kept.poll(Date.now())).equal(true);
    expect(kept.newest.cert).equal(second.cert);
  });

  it("stay in use while the new ones are broken, which is logged once, and again on recovery", async () => {
    const kept = await keep(first);
    const nowMs = Date.now();
    await save(cert, "-----BEGIN CERT");
    for (const afterMs of [0, 10 * secondMs]) expect(await kept.poll(nowMs + afterMs)).equal(false);
    expect(logged).deep.equal([]);
    for (const afterMs of [20 * secondMs, 30 * secondMs]) expect(await kept.poll(nowMs + afterMs)).equal(false);
    expect(logged).have.length(1);
    expect(logged[0]).match(/^error replaced files cannot be used, .* stays: .*node\.pem: it holds neither PEM/);
    expect(kept.newest.cert).equal(first.cert);
    await rm(cert);
    await kept.poll(nowMs + 40 * secondMs);
    expect(logged[1]).contain("node.pem: there is no such file");
    await save(cert, first.cert);
    expect(await kept.poll(nowMs + 50 * secondMs)).equal(false);
    expect(logged[2]).contain("valid again");
  });

  it("are not replaced by an expired certificate", async () => {
    const kept = await keep(first);
    const ended = makeCertificate({ name: "n1", issuer: authority, fromDays: -9, toDays: -2 });
    await save(cert, ended.cert);
    await save(key, ended.key);
    expect(await kept.poll(Date.now())).equal(false);
    await kept.poll(Date.now() + 20 * secondMs);
    expect(logged.join()).contain("this certificate expired on");
    expect(kept.newest.cert).equal(first.cert);
  });

  it("are not replaced by ones that other nodes would reject, until they accept them", async () => {
    const other = makeCa("new authority");
    const ca = join(directory, "ca.pem");
    await save(ca, authority.cert);
    await save(cert, first.cert);
    await save(key, first.key);
    const validate = (shown: Credentials): string | undefined => peerFaultOf("n1", shown);
    const kept = await ReloadingCredentials.read(
      { cert, key, ca },
      loggerOf(({ message }) => void logged.push(message)),
      validate,
    );
    const nowMs = Date.now();
    for (const [node, why] of [
      [makeNodeCertificate(authority, "n2"), "has for other nodes is that of n2"],
      [makeNodeCertificate(other, "n1"), "from a CA that n1 itself does not trust"],
    ] as const) {
      await save(cert, node.cert);
      await save(key, node.key);
      expect(await kept.poll(nowMs)).equal(false);
      await kept.poll(nowMs + 20 * secondMs);
      expect(logged.at(-1))
        .match(/^replaced files cannot be used, .* stays: /)
        .contain(why);
      expect(kept.newest.cert).equal(first.cert);
    }
    await save(ca, authority.cert + other.cert);
    expect(await kept.poll(nowMs + 30 * secondMs)).equal(true);
  });

  it("warn of their expiry increasingly often, and once after it", async () => {
    const kept = await keep(makeCertificate({ name: "n1", issuer: authority, fromDays: 0, toDays: 90 }));
    const nowMs = Date.now();
    const daysWithWords: number[] = [];
    for (let day = 0; day <= 100; day++) {
      const before = logged.length;
      await kept.poll(nowMs + day * dayMs + secondMs);
      if (logged.length > before) daysWithWords.push(day);
    }
    expect(daysWithWords).deep.equal([72, 81, 86, 88, 89, 90]);
    expect(logged[0]).match(/^warn .*node\.pem: this certificate expires on \d{4}-\d\d-\d\d, in 17 days; renew it$/);
    expect(logged.at(-1)).match(/^error .*node\.pem: this certificate expired on /);
  });
});
