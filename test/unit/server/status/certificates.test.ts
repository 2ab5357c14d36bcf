import { expect } from "chai";
import { describe, it } from "mocha";
import { makeCa, makeCertificate, makeNodeCertificate } from "../../../support/certificates.ts";
import { sendRequest } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";

describe("ingress: a certificate's expiry date", () => {
  const authority = makeCa();
  const own = makeNodeCertificate(authority, "n1", 20);
  const end = new Date(own.certificate.validTo);

  it("is marked in the last fifth of the lifetime", async () => {
    const { cert, key } = makeCertificate({ name: "n1", issuer: authority, fromDays: -20, toDays: 2 });
    const node = await FakeNode.start({ peerTls: { mode: "both", credentials: { cert, key, ca: authority.cert } } });
    try {
      const { tls } = JSON.parse(String((await sendRequest(node.port, "GET", "/status")).body));
      expect(tls.peer.expiring).equal(true);
    } finally {
      await node.stop();
    }
  });

  it("is in /status and a metric, along with each port's TLS mode", async () => {
    const credentials = { cert: own.cert, key: own.key, ca: authority.cert };
    const node = await FakeNode.start({ peerTls: { mode: "both", credentials } });
    try {
      const { tls } = JSON.parse(String((await sendRequest(node.port, "GET", "/status")).body));
      expect(tls).deep.equal({ http: { mode: "off" }, peer: { mode: "both", expiresAt: end.toISOString() } });
      const metrics = String((await sendRequest(node.port, "GET", "/metrics")).body);
      const value = end.getTime() / 1_000;
      expect(metrics).contain(`\nbalsa_certificate_expiry_time_seconds{port="peer"} ${value}\n`);
      expect(metrics).not.contain('{port="http"}');
    } finally {
      await node.stop();
    }
  });
});
