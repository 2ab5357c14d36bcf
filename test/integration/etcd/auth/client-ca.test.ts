/**
 * @module
 * `etcdClientCa`: the port for etcd's clients requires a certificate, which grants its calls and nothing else.
 */

import { writeFile } from "node:fs/promises";
import { type ClientHttp2Session, connect } from "node:http2";
import { request } from "node:https";
import { join } from "node:path";
import { expect } from "chai";
import { after, afterEach, before, describe, it } from "mocha";
import { type BalsaNode, type StartOptions, startCluster, startNode } from "../../../../src/index.ts";
import { makeCa, makeCertificate, makeNodeCertificate, type TestCertificate } from "../../../support/certificates.ts";
import { base64, callGrpc } from "../../../support/etcd/method-call.ts";
import { etcdUrlOf } from "../../../support/etcd/node.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";
import { failureOf, untilTrue } from "../../../support/until.ts";

const [nodes, clients] = [makeCa("nodes"), makeCa("clients")];
const usages = ["1.3.6.1.5.5.7.3.2"];
const apiserver = makeCertificate({ name: "apiserver", issuer: clients, usages });
const put = { key: base64("a"), value: base64("b") };
const sessions: ClientHttp2Session[] = [];

function tlsOf(own: TestCertificate | undefined): { ca: string; cert?: string; key?: string } {
  return { ca: nodes.cert, ...(own && { cert: own.cert, key: own.key }) };
}

function open(node: BalsaNode, own?: TestCertificate): ClientHttp2Session {
  const session = connect(etcdUrlOf(node), tlsOf(own)).on("error", () => undefined);
  sessions.push(session);
  return session;
}

/** The gRPC code of a put; 1 if the connection fails. */
async function putCode(session: ClientHttp2Session, metadata: Record<string, string> = {}): Promise<number> {
  return (await callGrpc(session, "Put", put, metadata).status).code;
}

/** The status of an HTTP/1 request, or "closed". */
function statusOf(url: string, own?: TestCertificate, body?: object): Promise<number | "closed"> {
  return new Promise((resolve) => {
    request(url, { method: body ? "POST" : "GET", agent: false, ...tlsOf(own) }, (response) =>
      resolve(response.resume().statusCode ?? 0),
    )
      .on("error", () => resolve("closed"))
      .end(body && JSON.stringify(body));
  });
}

async function startWith(own: TestCertificate, options: StartOptions): Promise<BalsaNode> {
  const files = { cert: own.cert, key: own.key, ca: nodes.cert };
  const node = await startNode({ etcd: true, tls: files, peerTls: files, ...options });
  await node.ready();
  return node;
}

describe("etcd's API with a client CA", function () {
  this.timeout(120_000);
  const n1 = makeNodeCertificate(nodes, "n1");

  afterEach(() => {
    for (const session of sessions.splice(0)) session.destroy();
  });

  describe("of its own, where tokens are required", () => {
    const logged: string[] = [];
    let node: BalsaNode;
    before(async () => {
      const log: StartOptions["log"] = ({ message, fields }) => void logged.push(`${message} by ${fields["by"]}`);
      node = await startWith(n1, { tokens: "required", etcdClientCa: clients.cert, log });
    });
    after(() => node.close());

    it("grants every call to a certificate's holder, and names it in the audit log", async () => {
      const session = open(node, apiserver);
      expect(await putCode(session)).to.equal(0);
      expect(await statusOf(`${etcdUrlOf(node)}/v3/kv/put`, apiserver, put)).to.equal(200);
      for (const name of ["Status", "MemberList", "Defragment"] as const)
        expect((await callGrpc(session, name, {}).status).code, name).to.equal(0);
      expect((await callGrpc(session, "Compact", { revision: 2 }).status).code).to.equal(0);
      await untilTrue("the audit line", () => logged.some((line) => line.endsWith("by certificate apiserver")));
    });

    const others = {
      "no certificate": undefined,
      "an expired certificate": makeCertificate({ name: "old", issuer: clients, usages, fromDays: -3, toDays: -1 }),
      "a certificate of another CA with the same name": makeCertificate({ name: "x", issuer: makeCa("clients") }),
      "a node's certificate of the peer CA": n1,
    };
    for (const [name, own] of Object.entries(others)) {
      it(`rejects ${name}, even with an admin token`, async () => {
        const { token } = await node.client.tokens.create(name, { admin: true });
        expect(await putCode(open(node, own), { token })).to.equal(1);
        expect(await statusOf(`${etcdUrlOf(node)}/v3/kv/put`, own, put)).to.equal("closed");
        expect(await statusOf(`${etcdUrlOf(node)}/version`, own)).to.equal("closed");
      });
    }

    it("applies a token's permissions to a holder that sends one", async () => {
      const { token } = await node.client.tokens.create("reader", { read: [""] });
      const session = open(node, apiserver);
      expect(await putCode(session, { token })).to.equal(7);
      expect(await putCode(session, { token: "unknown" })).to.equal(16);
    });

    it("grants nothing on the HTTP port, even to a certificate that names a node", async () => {
      for (const own of [apiserver, makeNodeCertificate(clients, "n1")])
        expect(await statusOf(`${node.httpUrl}/status`, own)).to.equal(401);
      expect(await statusOf(`${node.httpUrl}/status`, n1)).to.equal(200);
    });
  });

  const byHost = (name: string, host: string): TestCertificate =>
    makeCertificate({ name, issuer: nodes, hosts: [host, "127.0.0.1"] });
  const namings = {
    URI: [n1, makeNodeCertificate(nodes, "n2")],
    host: [byHost("n1", "n1.example"), byHost("n2", "localhost")],
  } as const;
  for (const [naming, [own, n2]] of Object.entries(namings)) {
    it(`keeps out a removed node that is named by its ${naming}, if the nodes have the same CA`, async () => {
      await using node = await startWith(own, { tokens: "accepted", etcdClientCa: nodes.cert });
      const { token } = await node.client.tokens.create("admin", { admin: true });
      const member = { id: "n2", httpAddr: "localhost:1", raftAddr: "localhost:2", role: "learner" };
      expect(await statusOf(`${node.httpUrl}/cluster/members`, undefined, member)).to.equal(201);
      const session = open(node, n2);
      expect(await putCode(session)).to.equal(0);
      const observers = [{}, { token }].map((metadata) =>
        callGrpc(session, "Watch", { createRequest: { key: base64("w") } }, metadata),
      );
      await Promise.all(observers.map(({ first }) => first));

      expect(await statusOf(`${node.httpUrl}/remove`, undefined, { id: "n2" })).to.equal(200);
      for (const { status } of observers) expect((await status).code).to.equal(16);
      expect([await putCode(session), await putCode(open(node, n2)), await putCode(session, { token })]).to.deep.equal([
        3, 3, 16,
      ]);
      expect(await putCode(open(node, makeCertificate({ name: "app", issuer: nodes, usages })))).to.equal(0);
    });
  }

  it("rejects plain connections in mode both, warns of the open HTTP port, and follows a replaced file", async () => {
    const directory = temporaryDirectory();
    const [etcdClientCa, next] = [join(directory, "ca.crt"), makeCa("next")];
    await writeFile(etcdClientCa, clients.cert);
    const logged: string[] = [];
    const tls = { cert: n1.cert, key: n1.key, mode: "both" } as const;
    await using node = await startWith(n1, { tls, etcdClientCa, log: ({ message }) => void logged.push(message) });
    expect(logged.join()).to.include("the HTTP port serves the same keys to every client");
    const plain = await fetch(`${etcdUrlOf(node).replace("https:", "http:")}/version`);
    expect(await plain.text()).to.include("accepts only TLS");
    const session = open(node, apiserver);
    expect(await putCode(session)).to.equal(0);

    const closed = new Promise((resolve) => session.once("close", resolve));
    await writeFile(etcdClientCa, next.cert);
    await closed;
    expect(await putCode(open(node, apiserver))).to.equal(1);
    expect(await putCode(open(node, makeCertificate({ name: "app", issuer: next, usages })))).to.equal(0);
  });

  it("does not start with settings that would leave the port open", async () => {
    const tls = { cert: n1.cert, key: n1.key };
    const cases: readonly (readonly [options: object, words: string])[] = [
      [{ etcd: true, etcdClientCa: clients.cert }, "needs TLS"],
      [{ etcd: true, tls: { ...tls, mode: "off" }, etcdClientCa: clients.cert }, "needs TLS"],
      [{ tls, etcdClientCa: clients.cert }, "only be used with etcd"],
      [{ etcd: true, tls, etcdClientCa: "" }, "the path of a PEM file"],
      [{ etcd: true, tls, etcdClientCa: clients.key }, "holds no CA certificate"],
      [{ etcd: true, tls, etcdClientCA: clients.cert }, "Did you mean etcdClientCa?"],
      [{ etcd: true, tls, trustedCaFile: clients.cert }, "Did you mean etcdClientCa?"],
    ];
    for (const [options, words] of cases) expect(String(await failureOf(startNode(options)))).to.include(words);
    expect(String(await failureOf(startCluster({ etcd: true, etcdClientCa: clients.cert })))).to.include("needs TLS");
  });
});
