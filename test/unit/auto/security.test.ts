/**
 * @module
 * Whom an instance without a node tells its status, and whom the client of `auto` trusts.
 */

import { Agent } from "node:https";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { freePortRange } from "../../../scripts/stage/ports.ts";
import { makeClusterClient } from "../../../src/auto/client.ts";
import { statusPath } from "../../../src/auto/polls.ts";
import { StatusServer } from "../../../src/auto/status-server.ts";
import { createCa, issueClient, issueNode } from "../../../src/base/tls/certificate-authority.ts";
import type { Credentials } from "../../../src/base/tls/credentials.ts";
import { newSecret, SecretCredentials } from "../../../src/base/tls/secret-credentials.ts";
import { exchangeJson } from "../../../src/cluster/join/http-exchange.ts";
import type { NodeOptions, StartOptions } from "../../../src/cluster/options/options.ts";
import { completeOptions } from "../../../src/cluster/options/start-options.ts";

type Presented = Partial<Pick<Credentials, "cert" | "key">>;

const node = { id: "n1", hosts: ["127.0.0.1"] };

async function optionsWith(given: StartOptions): Promise<NodeOptions> {
  return (await completeOptions({ data: "unused", ...given })).options;
}

describe("the security of an instance", () => {
  const open: { close(): unknown }[] = [];

  afterEach(async () => {
    await Promise.all(open.splice(0).map((one) => one.close()));
  });

  /** The HTTP status that each client gets from an instance without a node. */
  async function statusesFor(credentials: Credentials, clients: readonly Presented[]): Promise<number[]> {
    const http = `127.0.0.1:${await freePortRange(1)}`;
    const options = await optionsWith({ http, tokens: "required" });
    const report = { status: {}, waitsFor: null, alarm: null, backupAlarm: null, clusterVersionLimit: 9 };
    const server = new StatusServer(options, { of: () => ({ mode: "required", credentials }) }, () => report);
    open.push(server);
    await server.open();
    const requests = clients.map(({ cert, key }) => {
      const agent = new Agent({ cert, key, ca: credentials.ca });
      return exchangeJson("GET", `https://${http}${statusPath}`, undefined, { timeoutMs: 30_000, agent });
    });
    return (await Promise.all(requests)).map(({ status }) => status);
  }

  it("shows its status only to holders of the secret", async () => {
    const secret = newSecret();
    const own = (await SecretCredentials.issue(secret, node)).newest;
    const admin = (await SecretCredentials.issue(secret, "admin")).newest;
    const stranger = (await SecretCredentials.issue(newSecret(), "admin")).newest;
    expect(await statusesFor(own, [own, admin, stranger, {}])).to.deep.equal([200, 200, 401, 401]);
  });

  it("shows its status to a node's certificate, and not to a client's from the same CA", async () => {
    const ca = await createCa();
    const [own, client] = [await issueNode(ca, node), await issueClient(ca, { name: "ci" })];
    const credentials = { cert: own.certificate, key: own.key, ca: ca.certificate };
    const clients = [credentials, { cert: client.certificate, key: client.key }];
    expect(await statusesFor(credentials, clients)).to.deep.equal([200, 401]);
  });

  it("starts no recovery whose parameters are in the body", async () => {
    const http = `127.0.0.1:${await freePortRange(1)}`;
    const server = new StatusServer(await optionsWith({ http }), { of: () => ({ mode: "off" }) }, () => expect.fail());
    open.push(server);
    await server.open();
    const statuses = [];
    for (const body of ["dead=127.0.0.1:1", "x".repeat(1_000), "{}", "null", ""])
      statuses.push((await fetch(`http://${http}/cluster/recover`, { method: "POST", body })).status);
    expect(statuses).to.deep.equal([400, 400, 202, 202, 202]);
  });

  it("uses TLS with a secret, even if another process on its directory names plain endpoints", async () => {
    const endpoints = [`http://127.0.0.1:${await freePortRange(1)}`];
    const options = await optionsWith({ secret: newSecret() });
    const client = await makeClusterClient(options, { localNode: () => undefined, seedSource: () => endpoints });
    open.push(client);
    expect(client.endpoints.map(({ protocol }) => protocol)).to.deep.equal(["https:"]);
  });
});
