import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { connect, createServer, type PeerCertificate, type TLSSocket } from "node:tls";
import { expect } from "chai";
import { before, describe, it } from "mocha";
import { createCa, issueClient, issueNode, type KeyPair } from "../../../../src/base/tls/certificate-authority.ts";

const dayMs = 86_400_000;

describe("certificates", () => {
  let authority: KeyPair;
  before(async () => {
    authority = await createCa({});
  });

  it("of a node and a client are accepted in a mutual TLS handshake, for each of the node's hosts", async () => {
    const node = await issueNode(authority, { id: "n.1_a", hosts: ["localhost", "127.0.0.1", "N1.Example"] });
    const client = await issueClient(authority, { name: 'a "client", \\#1' });
    const handshake = await shake(node, client, authority);
    expect(handshake.client.subject.CN).to.equal('a "client", \\#1');
    expect(handshake.node.subject.CN).to.equal("n.1_a");
    const parsed = new X509Certificate(node.certificate);
    expect(parsed.subjectAltName).to.equal(
      "URI:balsa://node/n.1_a, DNS:localhost, IP Address:127.0.0.1, DNS:n1.example",
    );
    expect(parsed.checkHost("n1.example")).to.equal("n1.example");
    expect(parsed.checkIP("127.0.0.1")).to.equal("127.0.0.1");
    expect(parsed.checkHost("n2.example")).to.equal(undefined);
  });

  it("of a node identify it in both directions of a link, and a client's cannot act as a server", async () => {
    const node = await issueNode(authority, { id: "n1", hosts: ["localhost"] });
    const client = await issueClient(authority, { name: "ci" });
    expect((await shake(node, node, authority)).client.subjectaltname).to.include("URI:balsa://node/n1");
    expect(await failure(shake(client, node, authority))).to.match(/purpose/);
  });

  it("of another CA are rejected, also under the same name", async () => {
    const [first, second] = [await createCa({ name: "ours" }), await createCa({ name: "ours" })];
    const node = await issueNode(second, { id: "n1", hosts: ["localhost"] });
    expect(await failure(shake(node, node, first))).to.match(/unable to verify the first certificate/);
  });

  it("can be concatenated, and each one counts", async () => {
    const second = await createCa({});
    const both = { ...authority, certificate: authority.certificate + second.certificate };
    for (const signer of [authority, second]) {
      const node = await issueNode(signer, { id: "n1", hosts: ["localhost"] });
      expect((await shake(node, node, both)).node.subject.CN).to.equal("n1");
    }
  });

  it("last as long as requested, and never longer than their CA", async () => {
    const short = await createCa({ days: 30 });
    const lifetimes = [
      [authority, 3650],
      [await issueNode(authority, { id: "n1", hosts: [] }), 365],
      [await issueNode(authority, { id: "n1", hosts: [], days: 7 }), 7],
      [await issueClient(short, { name: "ci" }), 30],
    ] as const;
    for (const [{ certificate }, days] of lifetimes) {
      const { validFrom, validTo } = new X509Certificate(certificate);
      expect((Date.parse(validTo) - Date.now()) / dayMs).to.be.closeTo(days, 0.01);
      expect(Date.parse(validFrom), "clocks that are behind").to.be.lessThan(Date.now() - 1_800_000);
    }
  });

  it("are not issued for invalid options or a non-CA issuer, with a clear error", async () => {
    const node = await issueNode(authority, { id: "n1", hosts: [] });
    const other = await createCa({});
    const rejected: readonly (readonly [Promise<KeyPair>, RegExp])[] = [
      [createCa({ days: 0 }), /1 to 36500 days, not 0/],
      [createCa({ name: "" }), /1 to 64 printable/],
      [issueClient(authority, { name: "a\nb" }), /1 to 64 printable/],
      [issueNode(authority, { id: "a b", hosts: [] }), /not a node's id/],
      [issueNode(authority, { id: "n1", hosts: ["0.0.0.0"] }), /every address/],
      [issueNode(node, { id: "n2", hosts: [] }), /not a CA's/],
      [issueNode({ ...authority, key: other.key }, { id: "n2", hosts: [] }), /another certificate/],
      [issueNode({ certificate: "", key: "" }, { id: "n2", hosts: [] }), /cannot be read/],
    ];
    for (const [made, why] of rejected) expect(await failure(made)).to.match(why);
  });
});

async function failure(attempt: Promise<unknown>): Promise<string> {
  try {
    await attempt;
  } catch (cause) {
    return (cause as Error).message;
  }
  return "no failure";
}

/** Runs one handshake, and returns what each side verified about the other. */
async function shake(
  server: KeyPair,
  client: KeyPair,
  { certificate: ca }: KeyPair,
): Promise<{ readonly client: PeerCertificate; readonly node: PeerCertificate }> {
  const listener = createServer({
    ...{ cert: server.certificate, key: server.key, ca },
    ...{ requestCert: true, rejectUnauthorized: true },
  });
  listener.on("tlsClientError", () => undefined);
  listener.listen(0, "127.0.0.1");
  await once(listener, "listening");
  const accepted = once(listener, "secureConnection") as Promise<[TLSSocket]>;
  const socket = connect({
    ...{ host: "127.0.0.1", port: (listener.address() as AddressInfo).port, servername: "localhost" },
    ...{ cert: client.certificate, key: client.key, ca },
  });
  try {
    await once(socket, "secureConnect");
    const [inbound] = await accepted;
    return { client: inbound.getPeerCertificate(), node: socket.getPeerCertificate() };
  } finally {
    socket.destroy();
    listener.close();
  }
}
