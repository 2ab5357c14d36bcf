import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import { createCa, issueClient, issueNode, type KeyPair } from "../../../src/base/tls/certificate-authority.ts";
import { describeCertificate, showCertificates } from "../../../src/cli/admin/cert-show.ts";
import { captureOutput } from "../../support/captured-output.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";

describe("balsa cert show", () => {
  let dir: string;
  let node: KeyPair;

  before(async () => {
    dir = temporaryDirectory();
    const ca = await createCa({ name: "Test CA" });
    node = await issueNode(ca, { id: "n1", hosts: ["n1.example", "fd00::1"], days: 200 });
    const files = {
      "ca.crt": ca.certificate,
      "node-n1.crt": node.certificate,
      "node-n1.key": node.key,
      "client-ci.crt": (await issueClient(ca, { name: "ci" })).certificate,
      "bundle.pem": node.key + node.certificate + ca.certificate,
      junk: "no certificate",
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
  });

  const show = (argument?: string, flags = {}) => captureOutput(() => showCertificates(argument, { dir, ...flags }));

  it("lists the certificates of the directory", async () => {
    const listed: Record<string, unknown>[] = JSON.parse((await show(undefined, { output: "json" })).stdout);
    expect(listed.map(({ kind, name, hosts, issuer, status }) => [kind, name, hosts, issuer, status])).to.deep.equal([
      ["ca", "Test CA", [], "Test CA", "valid"],
      ["client", "ci", [], "Test CA", "valid"],
      ["node", "n1", ["n1.example", "fd00::1"], "Test CA", "valid"],
    ]);
  });

  it("finds a certificate by its name, and shows all of a file without its key", async () => {
    expect((await show("n1")).stdout).to.match(/^\S+node-n1\.crt kind=node name=n1 hosts=n1.example,fd00::1 .*\n$/);
    const { stdout } = await show(join(dir, "bundle.pem"));
    expect(stdout.match(/kind=\w+/g)).to.deep.equal(["kind=node", "kind=ca"]);
    expect(stdout).not.to.include(node.key.split("\n")[1]);
  });

  it("explains a file that is missing or has no certificate", async () => {
    expect(() => showCertificates("n9", { dir })).to.throw(/^n9 does not exist/);
    for (const [name, reason] of Object.entries({ "node-n1.key": "only a key", junk: "neither PEM" })) {
      const { result, stdout, stderr } = await show(join(dir, name));
      expect([result, stdout, stderr.includes(reason)], stderr).to.deep.equal([1, "", true]);
    }
  });

  it("says whether a certificate is valid, and for how many days", () => {
    const certificate = new X509Certificate(node.certificate);
    const withDaysLeft = (days: number): unknown[] => {
      const nowMs = Date.parse(certificate.validTo) - days * 86_400_000;
      const { status, daysLeft } = describeCertificate("", certificate, nowMs);
      return [status, daysLeft];
    };
    expect([300, 22, 20.5, -1].map(withDaysLeft)).to.deep.equal([
      ["not-yet-valid", 300],
      ["valid", 22],
      ["expiring", 20],
      ["expired", 0],
    ]);
  });
});
