import { generateKeyPairSync } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { describe, it } from "mocha";
import { loggerOf } from "../../../../src/base/logger.ts";
import { inspectCredentials } from "../../../../src/base/tls/credentials.ts";
import { ReloadingCredentials } from "../../../../src/base/tls/reloading-credentials.ts";
import type { TlsRole } from "../../../../src/base/tls/trial-handshake.ts";
import { type CertificateSpec, makeCa, makeCertificate, type TestCertificate } from "../../../support/certificates.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

const issuer = makeCa();
const both: readonly TlsRole[] = ["server", "client"];
const serverOnly = { usages: ["1.3.6.1.5.5.7.3.1"] };
const make = (wish: Partial<CertificateSpec>): TestCertificate => makeCertificate({ name: "n1", issuer, ...wish });
const onCurve = (namedCurve: string): TestCertificate =>
  make({ privateKey: generateKeyPairSync("ec", { namedCurve }).privateKey });

async function faultOf({ cert, key }: TestCertificate, roles = both, chain = ""): Promise<string | undefined> {
  return (await inspectCredentials({ cert: cert + chain, key }, roles)).fault;
}

describe("a certificate that cannot work", () => {
  it("is reported for a curve that TLS does not use", async () => {
    for (const curve of ["secp256k1", "secp224r1"])
      expect(await faultOf(onCurve(curve), ["server"]), curve).to.include("no TLS handshake succeeds");
  });

  it("is reported for server-only usage where it must also identify a client", async () => {
    expect(await faultOf(make(serverOnly))).to.include("clientAuth");
    expect(await faultOf(make(serverOnly), both, issuer.cert)).to.include("clientAuth");
    expect(await faultOf(make(serverOnly), ["server"])).to.equal(undefined);
  });

  it("is reported when its issuer is not a CA", async () => {
    const notCa = make({ name: "not a CA" });
    expect(await faultOf(make({ issuer: notCa }), both, notCa.cert)).to.be.a("string");
  });

  it("is not confused with one that works, is self-signed, or has only expired", async () => {
    const keys = [generateKeyPairSync("ed25519"), generateKeyPairSync("rsa", { modulusLength: 2048 })];
    const working = [
      ...["P-256", "P-384", "P-521"].map(onCurve),
      ...keys.map(({ privateKey }) => make({ privateKey })),
      makeCertificate({ name: "self-signed" }),
      issuer,
      make({ fromDays: -9, toDays: -2 }),
    ];
    for (const [at, made] of working.entries()) expect(await faultOf(made), String(at)).to.equal(undefined);
  });

  it("is loaded with a warning at the start, and never replaces one that works", async () => {
    const directory = temporaryDirectory();
    const path = join(directory, "node.pem");
    const save = ({ cert, key }: TestCertificate): Promise<void> => writeFile(path, cert + key, { mode: 0o600 });
    const lines: string[] = [];
    await save(make(serverOnly));
    const log = loggerOf(({ level, message }) => void lines.push(`${level} ${message}`));
    const kept = await ReloadingCredentials.read({ cert: path, key: path }, log, undefined, both);
    expect(lines.splice(0).join()).to.match(/^warn .*node\.pem: .*clientAuth/);
    const working = make({});
    await save(working);
    expect(await kept.poll(Date.now())).to.equal(true);
    await save(onCurve("secp256k1"));
    await kept.poll(Date.now());
    await kept.poll(Date.now() + 20_000);
    expect(kept.newest.cert).to.equal(working.cert);
    expect(lines.at(-1)).to.match(/^error replaced files cannot be used.*no TLS handshake succeeds/);
  });
});
