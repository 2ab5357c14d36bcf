/**
 * @module
 * TLS handshakes through a proxy, which is a mock that is also the server at the tunnel's end.
 */

import { once } from "node:events";
import { createServer, type Server, type ServerResponse, setGlobalProxyFromEnv } from "node:http";
import { createServer as createSecureServer, get, type Server as SecureServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { s3ConfigOf, s3VariablesOf } from "../../../scripts/stage/s3-server.ts";
import { urlStore } from "../../../src/auto/backups/s3/url-store.ts";
import { TunnelAgent, tunnelMsMax } from "../../../src/base/http/tunnel-agent.ts";
import { createCa, issueNode } from "../../../src/base/tls/certificate-authority.ts";
import { HttpCaller } from "../../../src/server/peers/http-call.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { collect } from "../../support/streams.ts";
import { failureOf } from "../../support/until.ts";

describe("a tunnel through a proxy", () => {
  const useFakeClock = fakeClocks();
  const original = { ...process.env };
  const cleanUps: (() => void)[] = [];
  let proxy: Server;
  let proxyEnv: { HTTPS_PROXY: string };

  async function listen(server: Server | SecureServer): Promise<number> {
    server.on("connection", (socket: Socket) => cleanUps.push(() => socket.destroy()));
    cleanUps.push(() => server.close());
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  async function nextTunnel(): Promise<Socket> {
    const [, socket] = (await once(proxy, "connect")) as [unknown, Socket];
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    return socket;
  }

  /** Resolves once the client has given up the next tunnel, in which nothing responds to its handshake. */
  async function hang(tick: (ms: number) => void): Promise<void> {
    const socket = await nextTunnel();
    await once(socket, "data");
    tick(tunnelMsMax);
    await once(socket.resume(), "end");
  }

  beforeEach(async () => {
    proxy = createServer();
    proxyEnv = { HTTPS_PROXY: `http://127.0.0.1:${await listen(proxy)}` };
  });

  afterEach(() => {
    for (const cleanUp of cleanUps.splice(0)) cleanUp();
    for (const name of Object.keys(process.env).filter((each) => each.startsWith("AWS_"))) delete process.env[name];
    Object.assign(process.env, original);
  });

  it("frees the only connection for origins if its handshake hangs", async () => {
    const clock = useFakeClock();
    const caller = new HttpCaller(1, proxyEnv);
    cleanUps.push(() => caller.close());
    const port = await listen(createServer());
    const call = { protocol: "https:", hostname: "127.0.0.1", port, method: "GET", path: "/", headers: {} } as const;
    for (const [timeoutMs, expected] of [
      [2_000, { reason: "silent" }],
      [60_000, { code: "ETIMEDOUT" }],
    ] as const) {
      const failure = failureOf(caller.call({ ...call, timeoutMs, bodyBytesMax: 1 }));
      await hang((ms) => clock.tick(ms));
      expect(await failure).to.include(expected);
    }
  });

  it("is closed if its handshake with a bucket hangs", async () => {
    const clock = useFakeClock();
    cleanUps.push(setGlobalProxyFromEnv(proxyEnv));
    const endpoint = `https://127.0.0.1:${await listen(createServer())}`;
    Object.assign(process.env, s3VariablesOf(s3ConfigOf(endpoint, "owner")), { AWS_MAX_ATTEMPTS: "1" });
    const failure = failureOf(collect(urlStore("s3://acme").list(new AbortController().signal)));
    await hang((ms) => clock.tick(ms));
    expect(String(await failure)).to.include("the tunnel through the proxy did not open within 20 s");
  });

  for (const NO_PROXY of ["", "127.0.0.1"]) {
    it(`does not limit a request ${NO_PROXY === "" ? "once it is open" : "to a host in NO_PROXY"}`, async () => {
      const ca = await createCa();
      const { certificate: cert, key } = await issueNode(ca, { id: "n1", hosts: ["127.0.0.1"] });
      const server = createSecureServer({ cert, key });
      const url = `https://127.0.0.1:${await listen(server)}`;
      const clock = useFakeClock();
      const request = get(url, { agent: new TunnelAgent({ ca: ca.certificate, proxyEnv: { ...proxyEnv, NO_PROXY } }) });
      if (NO_PROXY === "") server.emit("connection", await nextTunnel());
      const [, response] = (await once(server, "request")) as [unknown, ServerResponse];
      clock.tick(tunnelMsMax);
      response.end();
      expect((await once(request, "response"))[0]).to.include({ statusCode: 200 });
    });
  }
});
