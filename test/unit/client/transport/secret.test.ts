import { TLSSocket } from "node:tls";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { createCa, issueNode } from "../../../../src/base/tls/certificate-authority.ts";
import type { Credentials } from "../../../../src/base/tls/credentials.ts";
import { SecretCredentials } from "../../../../src/base/tls/secret-credentials.ts";
import { BalsaClient, type ClientOptions } from "../../../../src/client/balsa-client.ts";
import { BalsaClient as FetchClient } from "../../../../src/client/fetch-client.ts";
import { SecretAgent } from "../../../../src/client/transport/secret-agent.ts";
import { startFakeNode } from "../../../support/client/fake-node.ts";
import { failureOf } from "../../../support/until.ts";

const secret = `balsa-secret-${"ab".repeat(32)}`;
const other = `balsa-secret-${"cd".repeat(32)}`;
const elsewhere = { id: "n1", hosts: ["elsewhere.example"] };

describe("a client with a secret", () => {
  const cleanups: (() => unknown)[] = [];
  afterEach(() => Promise.all(cleanups.splice(0).map((cleanup) => cleanup())));

  /** The server records each request's headers and the names in its certificate. */
  async function connect({ cert, key, ca = "" }: Credentials): Promise<{ client: BalsaClient; seen: string[] }> {
    const seen: string[] = [];
    const node = await startFakeNode(
      ({ headers }, response) => {
        const { socket } = response;
        seen.push(JSON.stringify([headers, socket instanceof TLSSocket && socket.getPeerCertificate().subjectaltname]));
        response.writeHead(200, { etag: '"3"', "balsa-revision": "3" }).end("value");
      },
      { cert, key, ca },
    );
    const client = new BalsaClient({ endpoints: [node.endpoint.replace("https:", "http:")], secret, roundsMax: 1 });
    cleanups.push(
      () => client.close(),
      () => node.close(),
    );
    return { client, seen };
  }

  it("always uses TLS, accepts a holder at any address, and sends a certificate instead of the secret", async () => {
    const { client, seen } = await connect((await SecretCredentials.issue(secret, elsewhere)).newest);
    await client.get("a");
    expect(seen.join())
      .to.contain("URI:balsa://admin")
      .and.not.match(/abab|authorization/);
  });

  it("sends nothing to a server with another secret, or with a certificate that is valid for its address", async () => {
    const { certificate, key } = await issueNode(await createCa(), { id: "n1", hosts: ["127.0.0.1"] });
    for (const credentials of [(await SecretCredentials.issue(other, elsewhere)).newest, { cert: certificate, key }]) {
      const { client, seen } = await connect(credentials);
      expect(String(await failureOf(client.get("a")))).to.contain("the node has another secret");
      expect(seen).to.deep.equal([]);
    }
  });

  it("renews its certificate", async () => {
    const agent = await SecretAgent.create(secret, {});
    const [first, now] = [agent.options.secureContext, Date.now.bind(Date)];
    await agent.renewIfDue();
    expect(agent.options.secureContext).to.equal(first);
    cleanups.push(() => Object.assign(Date, { now }));
    Date.now = () => now() + 2 * 86_400_000;
    await agent.renewIfDue();
    expect(agent.options.secureContext).not.to.equal(first);
  });

  it("rejects options that cannot work, or would send the secret", () => {
    const endpoints = ["127.0.0.1:1"];
    const cases: readonly (readonly [Partial<ClientOptions>, string])[] = [
      [{ secret: "hunter2" }, "secret is not in the format of a secret"],
      [{ secret, tls: { ca: "ca.crt" } }, "tls cannot be used with secret"],
      [{ token: secret }, "must never be sent"],
    ];
    for (const [options, message] of cases) expect(() => new BalsaClient({ endpoints, ...options })).to.throw(message);
    expect(() => new FetchClient({ endpoints, secret })).to.throw("secret works in Node.js only");
  });
});
