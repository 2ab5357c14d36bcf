/**
 * @module
 * Nodes with TLS: which ones the client trusts, and its errors for bad certificates.
 */

import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, before, describe, it } from "mocha";
import { createCa, issueClient, issueNode, type KeyPair } from "../../../../src/base/tls/certificate-authority.ts";
import { BalsaClient, type BalsaError, type ClientOptions } from "../../../../src/client/index.ts";
import { backupBytes } from "../../../support/backup-bytes.ts";
import { expiredPair } from "../../../support/client/expired-pair.ts";
import { type FakeNode, type Respond, respondJson, startFakeNode } from "../../../support/client/fake-node.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { temporaryDirectory } from "../../../support/host/temporary.ts";

const respondWithValue: Respond = (_, response) => {
  response.writeHead(200, { etag: '"3"', "balsa-revision": "3" });
  response.end("value");
};

describe("a client of nodes with TLS", () => {
  const fakeClock = fakeClocks();
  const none: KeyPair = { certificate: "", key: "" };
  let [authority, other, node] = [none, none, none];
  const open: { close(): unknown }[] = [];

  before(async () => {
    authority = await createCa({});
    other = await createCa({});
    node = await issueNode(authority, { id: "n1", hosts: ["127.0.0.1"] });
  });
  afterEach(async () => {
    await Promise.all(open.splice(0).map((one) => one.close()));
  });

  async function start(respond: Respond, pair?: KeyPair): Promise<FakeNode> {
    const tls = pair === undefined ? undefined : { cert: pair.certificate, key: pair.key, ca: authority.certificate };
    const started = await startFakeNode(respond, tls);
    open.push(started);
    return started;
  }

  function clientOf(endpoint: string, more: Partial<ClientOptions> = {}): BalsaClient {
    const tls = { ca: authority.certificate };
    const client = new BalsaClient({ endpoints: [endpoint], tls, token: "secret", roundsMax: 1, ...more });
    open.push(client);
    return client;
  }

  it("reads, writes, watches and streams there, also at an endpoint without a scheme", async () => {
    const { endpoint, requests } = await start(({ path }, response) => {
      if (path.startsWith("/watch")) {
        response.writeHead(200, { "content-type": "text/event-stream", "balsa-revision": "3" });
        const data = { key: "a", value: "1", createRevision: 4, modRevision: 4, version: 1, lease: null };
        response.write(`id: 4\nevent: put\ndata: ${JSON.stringify(data)}\n\n`);
      } else if (path.startsWith("/snapshot")) response.writeHead(200, { "balsa-revision": "3" }).end(backupBytes([]));
      else respondWithValue({} as never, response);
    }, node);
    const client = clientOf(endpoint.replace("https://", ""));
    expect(client.endpoints[0]?.protocol).to.equal("https:");
    expect(await client.getText("a")).to.equal("value");
    for await (const change of client.watch({ prefix: "a" })) {
      expect(change).to.include({ kind: "put", revision: 4 });
      break;
    }
    const chunks = await Array.fromAsync(await client.snapshot());
    expect(Buffer.concat(chunks).toString()).to.equal(String(backupBytes([])));
    for (const { headers } of requests) expect(headers.authorization).to.equal("Bearer secret");
  });

  it("identifies itself by its certificate, given as text or as the bytes of a file", async () => {
    const { endpoint, requests } = await start(respondWithValue, node);
    const ci = await issueClient(authority, { name: "ci" });
    const tls = { ca: authority.certificate, cert: Buffer.from(ci.certificate), key: ci.key };
    await clientOf(endpoint, { tls }).get("a");
    expect(requests.map(({ client }) => client)).to.deep.equal(["ci"]);
    await clientOf(endpoint).get("a");
    expect(requests[1]?.client, "none is needed").to.equal(undefined);
  });

  it("says what is wrong with a certificate or a scheme, and has sent nothing there", async () => {
    const elsewhere = await issueNode(authority, { id: "n1", hosts: ["n1.example", "10.0.0.1"] });
    const expired = await expiredPair("127.0.0.1");
    const asClient = await issueClient(authority, { name: "ci" });
    const cases: readonly (readonly [KeyPair | undefined, Partial<ClientOptions>, RegExp])[] = [
      [node, { tls: {} }, /CA that is not trusted here.*\(ca\.crt\)/],
      [node, { tls: { ca: other.certificate } }, /CA that is not trusted here/],
      [elsewhere, {}, /not for 127\.0\.0\.1, but for n1\.example, 10\.0\.0\.1: /],
      [expired, { tls: { ca: expired.certificate } }, /has expired: renew it/],
      [asClient, {}, /one for clients/],
      [undefined, {}, /speaks plain HTTP and no TLS: its endpoint begins with http:/],
    ];
    for (const [pair, options, why] of cases) {
      const { endpoint, requests } = await start(respondWithValue, pair);
      const client = clientOf(endpoint.replace("http://", "https://"), options);
      const failure = await failureOf(client.put("a", "1"));
      expect(failure.message).to.match(why);
      expect(failure, failure.message).to.include({ code: "UNREACHABLE", outcome: "not-applied" });
      expect(failure.message).not.to.include("secret");
      expect(requests).to.have.length(0);
    }
  });

  it("follows a redirect to a node that has switched to TLS, but none away from TLS", async () => {
    const secure = await start(respondWithValue, node);
    const plain = await start((_, response) => response.writeHead(307, { location: `${secure.endpoint}/key/a` }).end());
    const endpoints = [plain.endpoint, secure.endpoint.replace("https:", "http:")];
    expect(await clientOf("", { endpoints }).getText("a")).to.equal("value");
    expect(secure.requests[0]?.headers.authorization).to.equal("Bearer secret");

    const bare = await start(respondWithValue);
    const back = await start(
      (_, response) => response.writeHead(307, { location: `${bare.endpoint}/key/a` }).end(),
      node,
    );
    const both = [back.endpoint, bare.endpoint.replace("http:", "https:")];
    expect(await failureOf(clientOf("", { endpoints: both }).get("a"))).to.include({ code: "INTERNAL" });
    expect(bare.requests).to.have.length(0);
  });

  it("gives a handshake more time than a machine that does not respond", async () => {
    const tls = { cert: node.certificate, key: node.key };
    const secure = createSecureServer(tls, (_, response) => respondWithValue({} as never, response));
    const busy = createServer().listen(0, "127.0.0.1");
    open.push(busy);
    await once(busy, "listening");
    const { port } = busy.address() as AddressInfo;
    const clock = fakeClock();
    const text = clientOf(`https://127.0.0.1:${port}`).getText("a");
    const [socket] = (await once(busy, "connection")) as [Socket];
    // The first bytes of the handshake show that the client has seen the connection open.
    await once(socket, "readable");
    clock.tick(4_000);
    secure.emit("connection", socket);
    expect(await text).to.equal("value");
  });

  it("sends its token only to its endpoints", async () => {
    const [own, foreign] = [await start(respondWithObject), await start(respondWithObject)];
    const client = clientOf(own.endpoint, { token: " secret\n" });
    await client.status(new URL(own.endpoint));
    await client.status(new URL(foreign.endpoint));
    expect(own.requests[0]?.headers.authorization).to.equal("Bearer secret");
    expect(foreign.requests[0]?.headers).not.to.have.property("authorization");
  });

  it("sends no token on a plain connection to another machine unless the endpoint says http", () => {
    const protocolOf = (endpoint: string, token?: string): string | undefined => {
      const client = new BalsaClient({ endpoints: [endpoint], token });
      client.close();
      return client.endpoints[0]?.protocol;
    };
    for (const endpoint of ["db:8091", "10.0.0.1:8091", "127.example:8091", "[::2]:8091"]) {
      expect(protocolOf(endpoint, "secret"), endpoint).to.equal("https:");
      expect(protocolOf(endpoint), endpoint).to.equal("http:");
      expect(protocolOf(`http://${endpoint}`, "secret"), endpoint).to.equal("http:");
    }
    for (const endpoint of ["localhost:8091", "127.0.0.1:8091", "[::1]:8091", "127.0.0.1"])
      expect(protocolOf(endpoint, "secret"), endpoint).to.equal("http:");
  });

  it("rejects a malformed certificate or token before any request, without revealing it", () => {
    for (const [options, why] of [
      [{ tls: { ca: 5 as never } }, /tls\.ca has to be the path of a PEM file/],
      [{ tls: { cert: node.certificate } }, /tls\.cert and tls\.key go together/],
      [{ tls: "ca.crt" as never }, /the options of tls/],
      [{ token: "se cret" }, /^token has to be a text/],
      [{ token: "" }, /^token has to be a text/],
    ] as const) {
      expect(() => clientOf("127.0.0.1:1", options))
        .to.throw(why)
        .which.satisfies(({ message }: Error) => !message.includes("se cret"));
    }
  });

  it("trusts another CA once it is in the file, without a restart", async () => {
    const directory = temporaryDirectory();
    const ca = join(directory, "ca.crt");
    await writeFile(ca, other.certificate);
    const { endpoint } = await start(respondWithValue, node);
    const client = clientOf(endpoint, { tls: { ca } });
    expect((await failureOf(client.get("a"))).message).to.match(/CA that is not trusted here/);
    await writeFile(ca, `${other.certificate.trim()}${authority.certificate}`);
    await failureOf(client.get("a"));
    expect(await client.getText("a")).to.equal("value");
    await writeFile(ca, "half a fi");
    expect(await client.getText("a")).to.equal("value");
  });

  it("reads files given by path, and names the one that is unusable", async () => {
    const { endpoint } = await start(respondWithValue, node);
    const directory = temporaryDirectory();
    const ca = join(directory, "ca.crt");
    const client = clientOf(endpoint, { tls: { ca } });
    const missing = await failureOf(client.get("a"));
    expect(missing.message).to.match(/in tls cannot be used: .*no such file.*ca\.crt/);
    await writeFile(ca, authority.certificate);
    expect(await client.getText("a"), "once it is there").to.equal("value");
    const tls = { ca: authority.certificate, cert: node.certificate, key: other.key };
    const failure = await failureOf(clientOf(endpoint, { tls }).get("a"));
    expect(failure.message).to.match(/in tls cannot be used: .*key values mismatch/);
    expect(failure.code).to.equal("BAD_REQUEST");
  });
});

const respondWithObject: Respond = (_, response) => respondJson(response, 200, {});

async function failureOf(call: Promise<unknown>): Promise<BalsaError> {
  return (await call.then(
    () => new Error("it did not fail"),
    (cause: unknown) => cause,
  )) as BalsaError;
}
