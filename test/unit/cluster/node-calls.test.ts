import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, createServer as createTcpServer, type Server } from "node:net";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { StartError } from "../../../src/base/errors/balsa-error.ts";
import { fingerprintOf, fingerprintPath } from "../../../src/base/tls/fingerprint.ts";
import type { PortTls, TlsMode } from "../../../src/base/tls/mode.ts";
import { NodeCallers } from "../../../src/base/tls/node-callers.ts";
import { onFirstByte } from "../../../src/base/tls/secure-server.ts";
import { findSeed } from "../../../src/cluster/join/join.ts";
import { NodeCalls, readinessPauseMs, TlsCallError } from "../../../src/cluster/join/node-calls.ts";
import { findCluster } from "../../../src/cluster/join/other-cluster.ts";
import { makeCa, makeCertificate, makeNodeCertificate, type TestCertificate } from "../../support/certificates.ts";
import { plainCalls } from "../../support/cluster/plain-calls.ts";
import { failureOf } from "../../support/until.ts";

const nodes = makeCa("nodes");
const others = makeCa("others");
const n1 = makeNodeCertificate(nodes, "n1");
const n2 = makeNodeCertificate(nodes, "n2");
const limits = { timeoutMs: 5_000 };

/** The calls of n1, with these TLS modes on its two ports. */
function callsWith(http: TlsMode, peer: TlsMode = http, token?: string): NodeCalls {
  const credentials = { cert: n1.cert, key: n1.key, ca: nodes.cert };
  const by = (mode: TlsMode): PortTls => (mode === "off" ? { mode } : { mode, credentials });
  const [httpTls, peerTls] = [by(http), by(peer)];
  return new NodeCalls({ of: (port) => (port === "http" ? httpTls : peerTls) }, token);
}

describe("a node's calls to nodes", () => {
  const servers: Server[] = [];
  afterEach(() => {
    for (const server of servers.splice(0)) server.close();
  });

  /** Returns `host:port`. */
  async function listening(server: Server): Promise<string> {
    servers.push(server);
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    return `127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  function secure(
    { cert, key }: TestCertificate,
    response: RequestListener = (_, response) => response.end("{}"),
  ): Server {
    return createSecureServer({ cert, key, ca: nodes.cert, requestCert: true, rejectUnauthorized: false }, response);
  }

  it("are authenticated by the node's certificate", async () => {
    const callers = new NodeCallers(nodes.cert);
    const address = await listening(
      secure(n2, ({ socket }, response) => response.end(JSON.stringify({ id: callers.idOf(socket) }))),
    );
    const response = await callsWith("required").request("GET", `https://${address}`, "/status", undefined, limits);
    expect(response).to.deep.equal({ status: 200, body: { id: "n1" }, url: `https://${address}` });
  });

  it("use the scheme of this node's own port when only an address is known", async () => {
    const [closed, open] = [
      await listening(secure(n2)),
      await listening(createServer((_, response) => response.end())),
    ];
    const urlOf = async (mode: TlsMode, address: string): Promise<string> =>
      (await callsWith(mode).request("GET", address, "/status", undefined, limits)).url;
    expect(await urlOf("required", closed)).to.equal(`https://${closed}`);
    expect(await urlOf("both", closed)).to.equal(`https://${closed}`);
    expect(await urlOf("both", open)).to.equal(`http://${open}`);
    expect(await urlOf("off", open)).to.equal(`http://${open}`);
    expect(await failureOf(urlOf("required", open)), "never in plain text").to.be.instanceOf(TlsCallError);
  });

  it("switch to TLS for a node that now requires it, although its URL is older", async () => {
    const closed = secure(n2, (_, response) => response.end('{"id":"n2"}'));
    const plain = createServer((_, response) => response.writeHead(400).end('{"code":"BAD_REQUEST"}'));
    const address = await listening(
      createTcpServer((socket) => onFirstByte(socket, (isTls) => (isTls ? closed : plain).emit("connection", socket))),
    );
    const url = `http://${address}`;
    const response = await callsWith("required").request("GET", url, "/status", undefined, limits);
    expect(response).to.deep.equal({ status: 200, body: { id: "n2" }, url: `https://${address}` });
    const unidentified = await plainCalls.request("GET", url, "/status", undefined, limits);
    expect(unidentified, "without the authority").to.include({ status: 400, url });
  });

  it("trust a CA of Node.js for a host, but not for a node", async () => {
    const web = makeCertificate({ name: "web", issuer: others, hosts: ["127.0.0.1"] });
    const node = makeCertificate({ name: "n2", issuer: others, hosts: ["x.example"], uris: ["balsa://node/n2"] });
    const [webAddress, nodeAddress] = [await listening(secure(web)), await listening(secure(node))];
    const original = getCACertificates();
    setDefaultCACertificates([others.cert]);
    try {
      const get = (address: string) => callsWith("required").request("GET", address, "/status", undefined, limits);
      expect(await get(webAddress)).to.include({ status: 200 });
      expect(String(await failureOf(get(nodeAddress)))).to.include("is not for 127.0.0.1");
    } finally {
      setDefaultCACertificates(original);
    }
  });

  const wrongs: readonly (readonly [name: string, certificate: TestCertificate, words: string])[] = [
    ["from another CA", makeNodeCertificate(others, "n2"), "signed the certificate there: name it with --tls-ca"],
    ["that has expired", makeCertificate({ name: "n2", issuer: nodes, fromDays: -3, toDays: -1 }), "has expired"],
    ["for another host", makeCertificate({ name: "x", issuer: nodes, hosts: ["x.example"] }), "is not for 127.0.0.1"],
  ];
  for (const [name, certificate, words] of wrongs) {
    it(`say what is wrong with a certificate ${name}`, async () => {
      const address = await listening(secure(certificate));
      const failure = await failureOf(callsWith("both").request("GET", address, "/status", undefined, limits));
      expect(failure).to.be.instanceOf(TlsCallError);
      expect(String(failure)).to.include(words);
    });
  }

  for (const [ending, how] of [
    ["closed", "end"],
    ["reset", "resetAndDestroy"],
  ] as const) {
    it(`treat a node as down if the connection is ${ending} during the handshake, as by a proxy`, async () => {
      const node = secure(n2, (_, response) => response.end('{"clusterId":"c1"}'));
      const reasons: string[] = [];
      const proxy = createTcpServer((socket) => {
        if (reasons.length === 0) socket.once("data", () => socket[how]());
        else node.emit("connection", socket);
      });
      const [calls, url] = [callsWith("required"), `https://${await listening(proxy)}`];
      expect(await findCluster(calls, [url], null)).to.equal(null);
      expect(await findSeed(calls, [url], (reason) => reasons.push(reason))).to.deep.equal({ url, clusterId: "c1" });
      expect(reasons.join()).to.match(/^no node responds at .*; trying again$/);
    });
  }

  it("find a node at an address that its certificate does not name", async () => {
    const uris = ["balsa://node/n2"];
    const address = await listening(secure(makeCertificate({ name: "n2", issuer: nodes, hosts: ["x.example"], uris })));
    expect((await callsWith("required").request("GET", address, "/status", undefined, limits)).status).to.equal(200);
  });

  /** A server with this response at `fingerprintPath`. Other responses have the request's token. */
  function echoingToken(status: number, body: object): Promise<string> {
    return listening(
      createServer(({ url, headers }, response) => {
        const sent = headers.authorization ?? "";
        const isProbe = url === fingerprintPath && sent === "";
        response.writeHead(isProbe ? status : 200).end(JSON.stringify(isProbe ? body : { sent }));
      }),
    );
  }

  const servings: readonly (readonly [name: string, status: number, body: object, sent: string | undefined])[] = [
    ["a member", 200, { fingerprint: fingerprintOf("c1") }, "Bearer balsa_1"],
    ["a node that waits for its resync", 503, { type: "urn:balsa:error:NO_LEADER" }, "Bearer balsa_1"],
    ["a server without the route", 404, { type: "urn:balsa:error:ROUTE_NOT_FOUND" }, ""],
    ["a node of another cluster", 200, { fingerprint: fingerprintOf("c2") }, ""],
    ["a node that requires TLS, in plain text", 400, { type: "urn:balsa:error:BAD_REQUEST" }, ""],
    ["a service that requires a login", 401, {}, ""],
    ["a service that serves every path", 200, {}, ""],
    ["a proxy without a backend", 502, {}, undefined],
    ["a proxy that limits its rate", 429, {}, undefined],
  ];
  for (const [name, status, body, sent] of servings) {
    it(`send ${sent ? "the" : "no"} token to ${name}`, async () => {
      const [calls, address] = [callsWith("off", "off", "balsa_1"), await echoingToken(status, body)];
      const response = await calls.request("GET", address, "/", undefined, { ...limits, memberOf: "c1" });
      expect(response.body["sent"]).to.equal(sent);
    });
  }

  for (const status of [403, 404, 405, 501]) {
    it(`send the token through a proxy that responds ${status} for the fingerprint, if a node is behind it`, async () => {
      const sentTo = async (identity: object): Promise<unknown> => {
        const proxy = createServer(({ url, headers }, response) => {
          if (url === fingerprintPath) response.writeHead(status).end("<h1>No</h1>");
          else response.end(JSON.stringify(url === "/whoami" ? identity : { sent: headers.authorization ?? "" }));
        });
        const calls = callsWith("off", "off", "balsa_1");
        return (await calls.request("GET", await listening(proxy), "/", undefined, limits)).body["sent"];
      };
      expect(await sentTo({ kind: "anonymous", tokens: "required" })).to.equal("Bearer balsa_1");
      expect(await sentTo({ user: "ada" })).to.equal("");
    });
  }

  it("send the node token to other nodes, and the local token only to this one", async () => {
    const address = await echoingToken(200, { fingerprint: fingerprintOf("c1") });
    const calls = callsWith("off", "off", "balsa_1");
    const sent = async (): Promise<unknown> =>
      (await calls.request("GET", address, "/", undefined, limits)).body["sent"];
    expect(await sent()).to.equal("Bearer balsa_1");
    calls.setOwn(address, "own");
    expect(await sent()).to.equal("Bearer own");
  });

  it("assume that a peer that denies access may have a cluster", async () => {
    const found = (url: string): Promise<unknown> => failureOf(findCluster(plainCalls, [url], null));
    const rejections: readonly (readonly [status: number, body: object])[] = [
      [401, {}],
      [403, {}],
      [421, {}],
      [400, { code: "BAD_REQUEST" }],
    ];
    for (const [status, body] of rejections) {
      const address = await listening(
        createServer((_, response) => response.writeHead(status).end(JSON.stringify(body))),
      );
      const failure = await found(`http://${address}`);
      expect(failure, String(status)).to.be.instanceOf(StartError);
      expect(String(failure)).to.include(`a cluster may be known at http://${address}`);
    }
    const closed = await listening(secure(n2));
    expect(String(await found(`https://${closed}`))).to.include("no CA that this node trusts has signed");
    const gone = createServer();
    const address = await listening(gone);
    gone.close();
    await once(gone, "close");
    expect(await findCluster(plainCalls, [`http://${address}`], null)).to.equal(null);
  });
});

describe("the pause between two readiness polls", () => {
  it("is short for a node that starts, and never long", () => {
    expect([0, 50, 500, 60_000].map(readinessPauseMs)).to.deep.equal([10, 10, 50, 200]);
  });
});
