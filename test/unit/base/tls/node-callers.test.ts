import { once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { connect, createServer, type TLSSocket } from "node:tls";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { NodeCallers } from "../../../../src/base/tls/node-callers.ts";
import { makeCa, makeCertificate, makeNodeCertificate, type TestCertificate } from "../../../support/certificates.ts";

const nodes = makeCa("nodes");
const clients = makeCa("clients");
const n1 = makeNodeCertificate(nodes, "n1");

describe("the identity of a caller", () => {
  const open: { destroy?(): unknown; close?(): unknown }[] = [];
  afterEach(() => {
    for (const one of open.splice(0)) {
      one.destroy?.();
      one.close?.();
    }
  });

  /** The server end of a connection whose client presents this certificate chain. */
  async function connectionOf(shown: readonly TestCertificate[]): Promise<Socket> {
    const { cert, key } = n1;
    const ca = [nodes.cert, clients.cert];
    const server = createServer({ cert, key, ca, requestCert: true, rejectUnauthorized: false }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const accepted = once(server, "secureConnection") as Promise<[TLSSocket]>;
    const [own] = shown;
    const client = connect({
      port: (server.address() as AddressInfo).port,
      host: "127.0.0.1",
      ca: nodes.cert,
      ...(own === undefined ? {} : { cert: shown.map((one) => one.cert).join(""), key: own.key }),
    });
    const [socket] = await accepted;
    open.push(client, socket, server);
    return socket;
  }

  it("is a node if it presents a certificate from the nodes' CA, also through an intermediate", async () => {
    const callers = new NodeCallers(nodes.cert);
    expect(callers.idOf(await connectionOf([n1]))).to.equal("n1");
    const between = makeCertificate({ name: "between", issuer: nodes, isAuthority: true });
    expect(callers.idOf(await connectionOf([makeNodeCertificate(between, "n2"), between]))).to.equal("n2");
  });

  it("is none without a certificate, with a client certificate, or with one signed only by the clients' CA", async () => {
    const callers = new NodeCallers(nodes.cert);
    expect(callers.idOf(await connectionOf([]))).to.equal(undefined);
    expect(callers.idOf(await connectionOf([makeCertificate({ name: "n1", issuer: nodes })]))).to.equal(undefined);
    expect(callers.idOf(await connectionOf([makeNodeCertificate(clients, "n1")]))).to.equal(undefined);
    const namesake = makeCa("nodes");
    expect(callers.idOf(await connectionOf([makeNodeCertificate(namesake, "n1")]))).to.equal(undefined);
  });

  it("is none for a resumed session without a certificate", async () => {
    const { cert, key } = n1;
    const server = createServer({ cert, key, ca: nodes.cert, requestCert: true, rejectUnauthorized: false });
    open.push(server.listen(0, "127.0.0.1"));
    await once(server, "listening");
    const to = { port: (server.address() as AddressInfo).port, host: "127.0.0.1", ca: nodes.cert };
    const first = connect(to);
    open.push(first.resume());
    const [session] = (await once(first, "session")) as [Buffer];
    const accepted = once(server, "secureConnection") as Promise<[TLSSocket]>;
    open.push(connect({ ...to, session }));
    const [socket] = await accepted;
    open.push(socket);
    expect(socket.isSessionReused()).to.equal(true);
    expect(new NodeCallers(nodes.cert).idOf(socket)).to.equal(undefined);
  });

  it("is none once its connection is closed", async () => {
    const socket = await connectionOf([n1]);
    socket.destroy();
    expect(new NodeCallers(nodes.cert).idOf(socket)).to.equal(undefined);
  });

  it("is the member whose host its certificate names", async () => {
    const socket = await connectionOf([makeCertificate({ name: "x", issuer: nodes, hosts: ["n2.example"] })]);
    expect(new NodeCallers(nodes.cert).idOf(socket, [["n2", "n2.example"]])).to.equal("n2");
    expect(new NodeCallers(nodes.cert).idOf(socket)).to.equal(undefined);
  });

  it("is validated again when the nodes' CA is replaced", async () => {
    const callers = new NodeCallers(nodes.cert);
    const socket = await connectionOf([n1]);
    expect(callers.idOf(socket)).to.equal("n1");
    callers.setCas(clients.cert);
    expect(callers.idOf(socket)).to.equal(undefined);
    expect(new NodeCallers("").idOf(socket)).to.equal(undefined);
  });
});
