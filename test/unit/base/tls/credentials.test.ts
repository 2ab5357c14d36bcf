import { generateKeyPairSync } from "node:crypto";
import { chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { expect } from "chai";
import { beforeEach, describe, it } from "mocha";
import { StartError } from "../../../../src/base/errors/balsa-error.ts";
import {
  type CredentialFiles,
  type Credentials,
  inspectCredentials,
  isForHost,
} from "../../../../src/base/tls/credentials.ts";
import { makeCa, makeCertificate, makeNodeCertificate } from "../../../support/certificates.ts";
import { skipOnWindows } from "../../../support/host/platform.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

/** The usual form of credentials: one file each. */
type Paths = Readonly<Record<"cert" | "key", string>> & { readonly ca?: string };

async function readCredentials(files: CredentialFiles): Promise<Credentials> {
  return (await inspectCredentials(files, [])).credentials;
}

describe("credentials in files", () => {
  const authority = makeCa();
  const node = makeNodeCertificate(authority, "n1");
  let directory = "";

  beforeEach(() => {
    directory = temporaryDirectory();
  });

  async function file(name: string, content: string | Buffer): Promise<string> {
    const path = join(directory, name);
    await writeFile(path, content, { mode: 0o600 });
    return path;
  }

  async function filesOf(cert: string | Buffer, key: string | Buffer, ca?: string | Buffer): Promise<Paths> {
    const files = { cert: await file("node.pem", cert), key: await file("node.key", key) };
    return ca === undefined ? files : { ...files, ca: await file("ca.pem", ca) };
  }

  /** Returns the error message. */
  async function errorOf(files: CredentialFiles): Promise<string> {
    const rejected = await readCredentials(files).then(
      () => expect.fail("the files were taken"),
      (cause: unknown) => cause,
    );
    expect(rejected).instanceOf(StartError);
    return (rejected as StartError).message;
  }

  it("are loaded in the form that TLS accepts", async () => {
    const credentials = await readCredentials(await filesOf(node.cert, node.key, authority.cert));
    expect(credentials).deep.equal({ cert: node.cert, key: node.key, ca: authority.cert });
    createSecureContext(credentials);
  });

  const wide = (text: string): Buffer => Buffer.concat([Buffer.from([0xff, 0xfe]), Buffer.from(text, "utf16le")]);
  const savedAs: Readonly<Record<string, (pem: string) => string | Buffer>> = {
    "with a byte-order mark": (pem) => `\ufeff${pem}`,
    "with CRLF": (pem) => pem.replaceAll("\n", "\r\n"),
    "in UTF-16": wide,
    "in UTF-16, big-endian": (pem) => wide(pem).swap16(),
    "by openssl pkcs12, with a name in Latin-1": (pem) => Buffer.from(`friendlyName: Müller\n${pem}`, "latin1"),
    "with its line ends written out": (pem) => pem.replaceAll("\n", "\\n"),
    "indented, below other text": (pem) => `subject: n1\n${pem.replaceAll(/^/gm, "    ")}`,
    "as DER": (pem) => Buffer.from(pem.replaceAll(/-----.*-----/g, ""), "base64"),
  };
  for (const [how, save] of Object.entries(savedAs)) {
    it(`reads files saved ${how}`, async () => {
      const files = await filesOf(save(node.cert), save(node.key), save(authority.cert));
      expect(await readCredentials(files)).deep.equal({ cert: node.cert, key: node.key, ca: authority.cert });
    });
  }

  it("reads keys in the older forms, with their parameters", async () => {
    const sec1 = String(node.privateKey.export({ type: "sec1", format: "pem" }));
    const parameters = "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n";
    expect((await readCredentials(await filesOf(node.cert, parameters + sec1))).key).equal(node.key);
  });

  it("reads certificate and key from one file", async () => {
    const both = await file("both.pem", node.key + node.cert);
    expect(await readCredentials({ cert: both, key: both })).deep.equal({ cert: node.cert, key: node.key });
  });

  it("accepts file contents instead of paths, and shows no key in an error", async () => {
    expect(await readCredentials({ cert: Buffer.from(node.cert), key: node.key })).deep.equal({
      cert: node.cert,
      key: node.key,
    });
    const { key } = makeNodeCertificate(authority, "n2");
    const rejection =
      "the key given as text: this key does not belong to the certificate in the certificate given as text";
    expect(await errorOf({ cert: node.cert, key })).equal(rejection);
  });

  it("puts a chain in order", async () => {
    const between = makeCertificate({ name: "between", issuer: authority, isAuthority: true });
    const lower = makeCertificate({ name: "lower", issuer: between, isAuthority: true });
    const leaf = makeNodeCertificate(lower, "n1");
    const { cert } = await readCredentials(await filesOf(between.cert + leaf.cert + lower.cert, leaf.key));
    expect(cert).equal(leaf.cert + lower.cert + between.cert);
  });

  it("reports the earliest expiry in the certificate chain", async () => {
    const between = makeCertificate({ name: "between", issuer: authority, isAuthority: true, toDays: 5 });
    const renewed = makeCertificate({ ...between, issuer: authority, isAuthority: true, toDays: 9 });
    const leaf = makeNodeCertificate(between, "n1", 20);
    const short = await inspectCredentials(await filesOf(leaf.cert + between.cert, leaf.key, authority.cert));
    expect(short.endMs).equal(Date.parse(between.certificate.validTo));
    const longer = await inspectCredentials(await filesOf(leaf.cert + between.cert + renewed.cert, leaf.key));
    expect(longer.endMs).equal(Date.parse(renewed.certificate.validTo));
  });

  it("warns of a key that every user can read", async function () {
    skipOnWindows(this, "file modes");
    const files = await filesOf(node.cert, node.key);
    expect((await inspectCredentials(files)).warnings).deep.equal([]);
    await chmod(files.key, 0o644);
    const [warning, ...more] = (await inspectCredentials(files)).warnings;
    expect(more).deep.equal([]);
    expect(warning).contain(files.key).and.contain("chmod 600");
  });

  it("accepts an expired or not yet valid certificate with a warning", async () => {
    const ended = makeCertificate({ name: "n1", issuer: authority, fromDays: -9, toDays: -2 });
    const files = await filesOf(ended.cert, ended.key);
    const day = new Date(ended.certificate.validTo).toISOString().slice(0, 10);
    expect((await inspectCredentials(files)).warnings.join()).contain(
      `${files.cert}: this certificate expired on ${day}`,
    );
    const early = makeCertificate({ name: "n1", issuer: authority, fromDays: 2, toDays: 9 });
    const { warnings } = await inspectCredentials(await filesOf(early.cert, early.key));
    expect(warnings.join()).contain(`${files.cert}: this certificate becomes valid on`);
  });

  it("warns of a client-only certificate", async () => {
    const client = makeCertificate({ name: "ci", issuer: authority, usages: ["1.3.6.1.5.5.7.3.2"] });
    const { warnings } = await inspectCredentials(await filesOf(client.cert, client.key));
    expect(warnings.join()).contain("node.pem: this certificate is one for clients");
  });

  it("know the hosts that they are for", () => {
    const hosts = ["localhost", "127.0.0.1", "n1.example", "10.0.0.1", "::1"];
    expect(hosts.filter((host) => isForHost(node, host))).deep.equal(["localhost", "127.0.0.1"]);
  });

  describe("names the file and the cause when", () => {
    const unidentified = makeNodeCertificate(authority, "n2");
    const pem = (label: string): string => `-----BEGIN ${label}-----\nMAA=\n-----END ${label}-----\n`;
    const encrypted = (): string =>
      String(node.privateKey.export({ type: "pkcs8", format: "pem", cipher: "aes-256-cbc", passphrase: "secret" }));
    const encryptedOldForm =
      "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\n\nMAA=\n-----END RSA PRIVATE KEY-----\n";
    const cases: readonly (readonly [string, cert: string, key: string, file: "cert" | "key", cause: string])[] = [
      ["the two are swapped", node.key, node.cert, "key", "swapped"],
      ["the certificate's file holds a key", node.key, node.key, "cert", "swapped"],
      [
        "the key belongs to another certificate",
        node.cert,
        unidentified.key,
        "key",
        "does not belong to the certificate",
      ],
      ["the key is encrypted", node.cert, encrypted(), "key", "encrypted"],
      ["the key is encrypted in the older form", node.cert, encryptedOldForm, "key", "encrypted"],
      ["the key is one of SSH", node.cert, pem("OPENSSH PRIVATE KEY"), "key", "SSH"],
      ["the key is damaged", node.cert, pem("PRIVATE KEY"), "key", "damaged"],
      ["there are two keys", node.cert, node.key + unidentified.key, "key", "2 private keys"],
      ["the certificate is only asked for", pem("CERTIFICATE REQUEST"), node.key, "cert", "sign"],
      ["the certificate is damaged", pem("CERTIFICATE"), node.key, "cert", "damaged"],
      ["a file is empty", "", node.key, "cert", "empty"],
      ["a file holds something else", "hello\n", node.key, "cert", "neither PEM"],
      ["a file is binary and something else", "0\u0003\u0002\u0001\u0003", node.key, "cert", "pkcs12"],
    ];
    for (const [what, cert, key, which, cause] of cases) {
      it(what, async () => {
        const files = await filesOf(cert, key);
        const error = await errorOf(files);
        expect(error.split(": ", 1)).to.deep.equal([files[which]]);
        expect(error).to.match(new RegExp(`: .*${cause}`));
      });
    }

    it("a file is missing, or a directory", async () => {
      const files = await filesOf(node.cert, node.key);
      const missing = join(directory, "missing.pem");
      expect(await errorOf({ ...files, key: missing })).equal(`${missing}: there is no such file`);
      expect(await errorOf({ ...files, ca: directory })).equal(`${directory}: it is a directory`);
    });

    it("the key is too weak for TLS", async () => {
      const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 512 });
      const weak = makeCertificate({ name: "n1", issuer: authority, privateKey });
      const files = await filesOf(weak.cert, weak.key);
      expect(await errorOf(files)).equal(`${files.cert}: TLS cannot use it (ee key too small)`);
    });

    it("the CA's file holds no certificate", async () => {
      const files = await filesOf(node.cert, node.key, node.key);
      expect(await errorOf(files)).equal(`${files.ca}: it holds no CA certificate`);
    });
  });
});
