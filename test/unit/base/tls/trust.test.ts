import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { connect, type Server, type TLSSocket } from "node:tls";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { createTrustingServer, setTrustingContext } from "../../../../src/base/tls/trust.ts";
import { makeCa, makeCertificate, makeNodeCertificate, type TestCertificate } from "../../../support/certificates.ts";

const root = makeCa("root");
const issuing = makeCertificate({ name: "issuing", issuer: root, isAuthority: true });
const sibling = makeCertificate({ name: "sibling", issuer: root, isAuthority: true });
const expired = makeCertificate({ name: "expired", issuer: root, isAuthority: true, fromDays: -9, toDays: -2 });

describe("a server whose CA is an intermediate", () => {
  const { cert, key } = makeNodeCertificate(issuing, "n1");
  const options = { cert, key, requestCert: true, rejectUnauthorized: false };
  let server: Server;

  beforeEach(async () => {
    server = createTrustingServer({ ...options, ca: issuing.cert + expired.cert }).listen(0, "127.0.0.1");
    await once(server, "listening");
  });
  afterEach(() => void server.close());

  async function acceptsClientOf(issuer: TestCertificate, chain = issuer.cert + root.cert): Promise<boolean> {
    const own = makeNodeCertificate(issuer, "n2");
    const { port } = server.address() as AddressInfo;
    const client = connect({ port, host: "127.0.0.1", cert: own.cert + chain, key: own.key, ...anyServer });
    const [socket] = (await once(server, "secureConnection")) as [TLSSocket];
    for (const end of [client, socket]) end.on("error", () => undefined).destroy();
    return socket.authorized;
  }
  const anyServer = { rejectUnauthorized: false };

  it("accepts what it has issued, with or without the chain", async () => {
    expect([await acceptsClientOf(issuing), await acceptsClientOf(issuing, "")]).to.deep.equal([true, true]);
  });

  it("rejects what its sibling, its root or an expired intermediate has issued", async () => {
    for (const issuer of [sibling, root, expired]) expect(await acceptsClientOf(issuer), issuer.name).to.equal(false);
  });

  it("trusts the new intermediate alone after a replacement", async () => {
    setTrustingContext(server, { ...options, ca: sibling.cert });
    expect([await acceptsClientOf(sibling), await acceptsClientOf(issuing)]).to.deep.equal([true, false]);
  });
});
