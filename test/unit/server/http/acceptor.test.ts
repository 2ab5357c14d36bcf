import { once } from "node:events";
import { connect as connectPlain, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { makeCa, makeNodeCertificate } from "../../../support/certificates.ts";
import {
  ManualBackend,
  type ManualOptions,
  ManualServer,
  manualOptions,
} from "../../../support/server/manual-backend.ts";
import { untilTrue } from "../../../support/until.ts";

const request = "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n";

describe("http: a port with TLS", () => {
  const authority = makeCa();
  const [first, second, client] = ["n1", "n1", "client"].map((name) => makeNodeCertificate(authority, name));
  const credentials = { cert: first?.cert ?? "", key: first?.key ?? "" };
  let server: ManualServer;
  let port: number;
  let sockets: Socket[];
  let warnings: string[];

  beforeEach(() => {
    sockets = [];
    warnings = [];
  });

  afterEach(async () => {
    for (const socket of sockets) socket.destroy();
    await server.stop(0);
  });

  async function serve(mode: "both" | "required", changes: Partial<ManualOptions> = {}): Promise<void> {
    const backend = new ManualBackend();
    Object.assign(backend, { warn: (message: string) => void warnings.push(message) });
    server = new ManualServer(backend, { ...manualOptions, tls: { mode, credentials }, ...changes });
    port = await server.listen("127.0.0.1", 0);
  }

  function plain(): Socket {
    const socket = connectPlain(port, "127.0.0.1").on("error", () => undefined);
    sockets.push(socket);
    return socket;
  }

  async function secure(options: ConnectionOptions = {}): Promise<TLSSocket> {
    const socket = connect({ port, host: "localhost", ca: authority.cert, ...options });
    sockets.push(socket);
    await once(socket, "secureConnect");
    return socket;
  }

  async function responseOn(socket: Socket): Promise<string> {
    socket.write(request);
    return String((await once(socket, "data"))[0]);
  }

  /** Reads until the peer closes. */
  async function restOf(socket: Socket): Promise<string> {
    let text = "";
    for await (const chunk of socket) text += String(chunk);
    return text;
  }

  it("accepts both plain and TLS connections when allowed", async () => {
    await serve("both");
    const [open, encrypted] = [plain(), await secure()];
    for (const socket of [open, encrypted, open, encrypted]) expect(await responseOn(socket)).match(/^HTTP\/1\.1 200 /);
    expect(server.connections).equal(2);
  });

  it("tells a client without TLS what to do, where TLS is required", async () => {
    await serve("required");
    const socket = plain();
    // More than the server reads.
    socket.write(`PUT /key/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 500000\r\n\r\n${"x".repeat(500_000)}`);
    expect(await restOf(socket)).match(/^HTTP\/1\.1 400 [^]*Connection: close[^]*accepts only TLS: use https:/);
    expect(await responseOn(await secure())).match(/^HTTP\/1\.1 200 /);
  });

  it("closes a connection that starts no request in time", async () => {
    await serve("required", { handshakeTimeoutMs: 50 });
    const stalled = plain();
    stalled.write(Buffer.from([22, 3, 1]));
    expect([await restOf(plain()), await restOf(stalled)]).deep.equal(["", ""]);
    await server.stop(0);
    await serve("both", { handshakeTimeoutMs: 50 });
    expect(await restOf(plain())).match(/^HTTP\/1\.1 408 /);
  });

  it("releases a client that closes before its first request", async () => {
    await serve("both", { handshakeTimeoutMs: 60_000 });
    const [mute, begun] = [plain(), plain()];
    mute.end();
    begun.end(Buffer.from([22, 3, 1]));
    await Promise.all([restOf(mute), restOf(begun)]);
    const socket = await secure();
    while (server.connections > 1) await responseOn(socket);
  });

  it("does not wait for a handshake when it stops", async () => {
    await serve("required", { handshakeTimeoutMs: 60_000 });
    const stalled = plain();
    stalled.write(Buffer.from([22, 3, 1]));
    expect(await responseOn(await secure())).match(/^HTTP\/1\.1 200 /);
    await server.stop(60_000);
    expect(await restOf(stalled)).equal("");
    expect(warnings, "of what this node has ended itself").deep.equal([]);
  });

  it("uses replaced credentials for new connections, and keeps existing connections", async () => {
    await serve("required");
    const before = await secure();
    server.setCredentials({ cert: second?.cert ?? "", key: second?.key ?? "" });
    const after = await secure();
    const shown = [before, after].map((socket) => socket.getPeerX509Certificate()?.fingerprint256);
    expect(shown).deep.equal([first?.certificate.fingerprint256, second?.certificate.fingerprint256]);
    for (const socket of [before, after]) expect(await responseOn(socket)).match(/^HTTP\/1\.1 200 /);
  });

  it("requests a client certificate when CAs are configured, but does not require one", async () => {
    await serve("required", { peerCas: authority.cert });
    for (const options of [{}, { cert: client?.cert, key: client?.key }] as readonly ConnectionOptions[])
      expect(await responseOn(await secure(options))).match(/^HTTP\/1\.1 200 /);
  });

  /** Ends a connection when the server has responded to the first message of its handshake. */
  async function abandonHandshake(end: "destroy" | "resetAndDestroy"): Promise<void> {
    const [socket, before] = [plain(), server.connections];
    const outgoing = new Duplex({ read: () => undefined, write: (chunk, _, done) => socket.write(chunk, done) });
    sockets.push(connect({ socket: outgoing }).on("error", () => undefined));
    await once(socket, "data");
    socket[end]();
    await untilTrue("the server has noticed", () => server.connections === before);
  }

  for (const end of ["destroy", "resetAndDestroy"] as const) {
    it(`logs a handshake that ends by ${end} only if its address has completed none with this certificate`, async () => {
      await serve("required");
      await responseOn(await secure());
      await abandonHandshake(end);
      await responseOn(await secure());
      expect(warnings).deep.equal([]);
      server.setCredentials({ cert: second?.cert ?? "", key: second?.key ?? "" });
      await abandonHandshake(end);
      await untilTrue("it is logged", () => warnings.length > 0);
      expect(warnings[0]).match(/^a TLS handshake with 127\.0\.0\.1 failed: /);
    });
  }

  it("supports TLS 1.2 and newer, and logs failed handshakes at a limited rate", async () => {
    await serve("required");
    expect((await secure({ maxVersion: "TLSv1.2" })).getProtocol()).equal("TLSv1.2");
    const old: ConnectionOptions = { minVersion: "TLSv1", maxVersion: "TLSv1.1", ciphers: "DEFAULT@SECLEVEL=0" };
    for (let times = 0; times < 3; times++) {
      const failure = await secure(old).catch((cause: unknown) => cause);
      expect(String(failure)).match(/alert protocol version/);
    }
    expect(warnings).have.length(1);
    expect(warnings[0]).match(/^a TLS handshake with 127\.0\.0\.1 failed: unsupported protocol$/);
  });
});
