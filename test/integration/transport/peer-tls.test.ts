import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect } from "chai";
import { afterEach, before, describe, it } from "mocha";
import { PeerTls } from "../../../src/actors/transport/peer-tls.ts";
import { ThrottledLog } from "../../../src/actors/transport/throttled-log.ts";
import { encodeHandshake, encodeHandshakeResponse } from "../../../src/actors/transport/wire/handshake.ts";
import { createCa, issueClient, issueNode, type KeyPair } from "../../../src/base/tls/certificate-authority.ts";
import type { Credentials } from "../../../src/base/tls/credentials.ts";
import type { PortTls, TlsMode } from "../../../src/base/tls/mode.ts";
import { credentialsBy } from "../../unit/actors/transport/connection-modes.ts";
import { foreignCertificate } from "../../unit/actors/transport/foreign-certificate.ts";
import { closeNodes, heartbeat, startNode, type TestNode } from "../../unit/actors/transport/harness.ts";
import { closeRawPeers, validHandshake } from "../../unit/actors/transport/raw-peer.ts";

const n2Uri = { type: "url", value: "balsa://node/n2" } as const;
const limits = { backoffMinMs: 1, backoffMaxMs: 5 };

let authority: KeyPair;
let unidentified: KeyPair;
const own = new Map<string, Credentials>();

async function issued(id: string, by = authority, hosts = ["127.0.0.1"]): Promise<Credentials> {
  return credentialsBy(by, await issueNode(by, { id, hosts }));
}

function tls(id: string, mode: TlsMode = "required"): PortTls {
  const credentials = own.get(id);
  if (mode === "off" || credentials === undefined) return { mode: "off" };
  return { mode, credentials };
}

async function exchange(one: TestNode, other: TestNode): Promise<void> {
  one.links.sendMessages(other.id, [heartbeat(one.id, other.id, 1)]);
  other.links.sendMessages(one.id, [heartbeat(other.id, one.id, 1)]);
  await Promise.all([one.messages(1), other.messages(1)]);
}

describe("mutual TLS between nodes", () => {
  before(async () => {
    [authority, unidentified] = await Promise.all([createCa(), createCa()]);
    for (const id of ["n1", "n2", "n3"]) own.set(id, await issued(id));
  });
  afterEach(async () => {
    closeRawPeers();
    await closeNodes();
  });

  const wrongs: readonly (readonly [name: string, make: () => Promise<Credentials>, words: string])[] = [
    ["another node's", () => issued("n3"), "n2 has the certificate of n3: it needs the name balsa://node/n2"],
    [
      "from another CA",
      async () => ({ ...(await issued("n2", unidentified)), ca: authority.certificate }),
      "the certificate of n2 is not signed by a trusted CA",
    ],
    [
      "one that has expired",
      async () => credentialsBy(authority, await foreignCertificate(authority, [n2Uri], Date.now() - 1)),
      "the certificate of n2 has expired",
    ],
    [
      "a client's",
      async () => credentialsBy(authority, await issueClient(authority, { name: "n2" })),
      "the certificate of n2 is made for another use",
    ],
  ];
  for (const [name, make, words] of wrongs) {
    it(`rejects a listener whose certificate is ${name}, with one line at both ends`, async () => {
      const dialing = await startNode("n1", { limits, tls: tls("n1") });
      const accepting = await startNode("n2", { limits, tls: { mode: "both", credentials: await make() } });
      dialing.connectTo(accepting);
      expect(await dialing.refused()).to.have.property("code", "wrongCertificate");
      await dialing.line(words);
      expect(await accepting.line("has dialled this one and rejects it (wrongCertificate)")).to.include(words);
    });
  }

  it("reports another node's certificate from another CA also in a managed cluster", async () => {
    const dialing = await startNode("n1", { limits, tls: tls("n1"), isManaged: true });
    const credentials = { ...(await issued("n3", unidentified)), ca: authority.certificate };
    dialing.connectTo(await startNode("n2", { limits, tls: { mode: "both", credentials } }));
    expect(await dialing.refused()).to.have.property("code", "wrongCertificate");
  });

  for (const [name, make, words] of wrongs.slice(0, 3)) {
    it(`rejects a dialler whose certificate is ${name}, with one line at both ends`, async () => {
      const accepting = await startNode("n1", { limits, tls: tls("n1", "both") });
      const dialing = await startNode("n2", { limits, tls: { mode: "both", credentials: await make() } });
      dialing.connectTo(accepting);
      expect(await dialing.refused()).to.have.property("code", "wrongCertificate");
      await dialing.line(words);
      expect(await accepting.line("is rejected (wrongCertificate)")).to.include(words);
      expect(dialing.links.isConnected("n1")).to.equal(false);
    });
  }

  it("rejects a dialler with a client certificate, although the same CA signed it", async () => {
    const accepting = await startNode("n1", { limits, tls: tls("n1") });
    const credentials = credentialsBy(authority, await issueClient(authority, { name: "n2" }));
    const dialing = await startNode("n2", { limits, tls: { mode: "required", credentials } });
    dialing.connectTo(accepting);
    expect((await dialing.refused()).detail).to.include("n2 has a certificate that names no single member");
    await accepting.line("is rejected (wrongCertificate): n2 has a certificate that names no single member");
  });

  it("rejects a connection that closed before its certificate was checked", async () => {
    const node = await startNode("n1", { tls: tls("n1") });
    const { cert, key, ca } = own.get("n2") ?? expect.fail();
    const socket = connectTls({ ...node.address, cert, key, ca, checkServerIdentity: () => undefined });
    await once(socket, "secureConnect");
    const validate = new PeerTls(tls("n2"), () => [], new ThrottledLog(() => undefined, 0));
    expect(validate.validateCertificate("n1", socket)).to.equal(undefined);
    socket.destroy();
    expect(validate.validateCertificate("n1", socket)).to.include({ code: "wrongCertificate" });
  });

  it("rejects a dialler without a certificate", async () => {
    const node = await startNode("n1", { tls: tls("n1") });
    const socket = connectTls({ ...node.address, rejectUnauthorized: false });
    const closed = once(socket, "close");
    await once(socket, "secureConnect");
    socket.write(encodeHandshake(validHandshake));
    socket.resume();
    expect(await node.line("is rejected (wrongCertificate)")).to.include("the certificate of n2 is missing");
    await closed;
  });

  const pairs: readonly (readonly [TlsMode, TlsMode, "over TLS" | "plain"])[] = [
    ["off", "both", "plain"],
    ["both", "both", "over TLS"],
    ["both", "required", "over TLS"],
    ["required", "required", "over TLS"],
  ];
  for (const [one, other, way] of pairs) {
    it(`connects a node with \`${one}\` and one with \`${other}\`: ${way}`, async () => {
      const n1 = await startNode("n1", { limits, tls: tls("n1", one) });
      const n2 = await startNode("n2", { limits, tls: tls("n2", other) });
      n1.connectTo(n2);
      n2.connectTo(n1);
      const lines = [n1.line("connected to peer n2"), n2.line("connected to peer n1")];
      for (const line of await Promise.all(lines)) expect(line.endsWith("over TLS")).to.equal(way === "over TLS");
      await exchange(n1, n2);
    });
  }

  it("dials a node of an older release without TLS as soon as it rejects the first TLS bytes", async () => {
    const firstBytes: (number | undefined)[] = [];
    const older = createServer((socket) => {
      socket.on("error", () => undefined);
      socket.once("data", (chunk: Buffer) => {
        firstBytes.push(chunk[0]);
        if (chunk[0] === 0) {
          socket.write(
            encodeHandshakeResponse({ accepted: true, nodeId: "n2", incarnation: "", clusterVersionMax: 1 }),
          );
          return;
        }
        // The older node reads them as the length of a frame.
        socket.end(encodeHandshakeResponse({ accepted: false, code: "wrongProtocol", detail: "it begins wrongly" }));
        socket.destroySoon();
      });
    }).listen(0, "127.0.0.1");
    await once(older, "listening");
    const { port } = older.address() as AddressInfo;
    const [n1, strict] = [
      await startNode("n1", { limits, tls: tls("n1", "both") }),
      await startNode("n3", { limits, tls: tls("n3") }),
    ];
    n1.links.setPeers(new Map([["n2", { host: "127.0.0.1", port }]]));
    expect(await n1.line("connected to peer n2")).not.to.include("over TLS");
    expect(firstBytes).to.deep.equal([22, 0]);
    strict.links.setPeers(new Map([["n2", { host: "127.0.0.1", port }]]));
    expect((await strict.refused()).detail).to.include("n2 does not accept TLS, and n3 requires it");
    expect(firstBytes.slice(2).every((byte) => byte === 22)).to.equal(true);
    older.close();
  });

  it("keeps a node with `off` and one with `required` apart, and tells both what to do", async () => {
    const open = await startNode("n1", { limits, tls: { mode: "off" } });
    const closed = await startNode("n2", { limits, tls: tls("n2") });
    open.connectTo(closed);
    expect(await open.refused()).to.have.property("code", "wrongProtocol");
    await open.line("n1 does not use TLS, and n2 requires it: start n1 with --peer-tls-cert");
    await closed.line("n1 does not use TLS, and n2 requires it");
    closed.connectTo(open);
    expect(await closed.refused()).to.have.property("code", "wrongProtocol");
    await closed.line("n1 does not accept TLS, and n2 requires it: start n1 with --peer-tls both");
    await open.line("it uses TLS, and n1 does not accept it");
    expect(open.events.some((event) => event.kind === "log" && event.message.includes("peer n2 from"))).to.equal(false);
  });

  it("uses replaced credentials for new connections, and keeps existing connections", async () => {
    const [n1, n2] = await Promise.all([
      startNode("n1", { limits, tls: tls("n1") }),
      startNode("n2", { limits, tls: tls("n2") }),
    ]);
    n1.connectTo(n2);
    n2.connectTo(n1);
    await Promise.all([n1.line("connected to peer n2"), n2.line("connected to peer n1")]);
    const next = await createCa();
    for (const node of [n1, n2]) node.links.setCredentials(await issued(node.id, next));
    await exchange(n1, n2);
    const n3 = await startNode("n3", { limits, tls: { mode: "required", credentials: await issued("n3", next) } });
    n3.connectTo(n1, n2);
    await Promise.all([n3.line("connected to peer n1"), n3.line("connected to peer n2")]);
    const late = await startNode("n3", { limits, tls: tls("n3") });
    late.connectTo(n1);
    expect(await late.refused()).to.have.property("code", "wrongCertificate");
  });

  it("attributes a certificate without a node URI to the member at the host that it names", async () => {
    const certificate = await foreignCertificate(authority, [{ type: "dns", value: "localhost" }]);
    const credentials = credentialsBy(authority, certificate);
    const n1 = await startNode("n1", { limits, tls: tls("n1") });
    const n2 = await startNode("n2", { limits, tls: { mode: "required", credentials } });
    n1.links.setPeers(new Map([["n2", { host: "localhost", port: n2.port }]]));
    await n1.line("connected to peer n2");
    n1.links.setPeers(
      new Map([
        ["n2", { host: "127.0.0.1", port: n2.port }],
        ["n3", { host: "localhost", port: n2.port }],
      ]),
    );
    expect(await n1.refused()).to.have.property("code", "wrongCertificate");
  });

  it("identifies a member by its host as soon as it has its address, before it knows the cluster", async () => {
    const certificate = await foreignCertificate(authority, [{ type: "dns", value: "localhost" }]);
    const n1 = await startNode("n1", {
      limits,
      tls: { mode: "required", credentials: credentialsBy(authority, certificate) },
    });
    const joining = await startNode("n2", { limits, tls: tls("n2") });
    n1.connectTo(joining);
    expect(await n1.refused()).to.have.property("code", "wrongCertificate");
    joining.links.expectAt("n1", `localhost:${n1.port}`);
    await joining.line("peer n1 has connected");
  });

  it("fully connects many nodes that start at once", async () => {
    const ids = Array.from({ length: 9 }, (_, at) => `m${at}`);
    const nodes = await Promise.all(
      ids.map(async (id) => startNode(id, { limits, tls: { mode: "required", credentials: await issued(id) } })),
    );
    for (const node of nodes) node.connectTo(...nodes);
    const lines = nodes.flatMap((node) =>
      ids.filter((id) => id !== node.id).map((id) => node.line(`connected to peer ${id} at`)),
    );
    expect((await Promise.all(lines)).every((line) => line.endsWith("over TLS"))).to.equal(true);
  });

  it("logs no text from an unidentified peer", async () => {
    const node = await startNode("n1", { tls: tls("n1") });
    const { certificate, key } = await issueNode(unidentified, { id: "n2", hosts: [] });
    const socket = connectTls({ ...node.address, cert: certificate, key, rejectUnauthorized: false });
    socket.write(encodeHandshakeResponse({ accepted: false, code: "wrongCertificate", detail: "run: rm -rf data" }));
    expect(await node.line("rejects it (wrongCertificate)")).not.to.include("rm");
    socket.destroy();
  });

  it("closes a connection that does not finish its handshake in time", async () => {
    const node = await startNode("n1", { tls: tls("n1"), limits: { handshakeTimeoutMs: 50 } });
    // The connection is reset if the time ends before the node has read the bytes.
    const socket = connect(node.port, "127.0.0.1").on("error", () => undefined);
    const closed = new Promise((resolve) => socket.once("close", resolve));
    socket.write(Buffer.from([22, 3, 1, 1, 0, 1]));
    await closed;
    await node.line("sent no handshake within 50 ms");
  });

  it("lets a newer connection replace a stalled handshake", async () => {
    const node = await startNode("n1", { tls: tls("n1"), limits: { unidentifiedConnectionsMax: 2 } });
    const hanging = [0, 1].map(() => connect(node.port, "127.0.0.1"));
    for (const socket of hanging) socket.write(Buffer.from([22, 3, 1, 1, 0, 1]));
    const closed = once(hanging[0] ?? expect.fail(), "close");
    await Promise.all(hanging.map((socket) => once(socket, "connect")));
    const n2 = await startNode("n2", { limits, tls: tls("n2") });
    n2.connectTo(node);
    await n2.line("connected to peer n1");
    await closed;
    for (const socket of hanging) socket.destroy();
  });

  it("closes a connection that requests renegotiation", async () => {
    const node = await startNode("n1", { tls: tls("n1") });
    const { cert, key } = own.get("n2") ?? expect.fail();
    const socket = connectTls({ ...node.address, cert, key, rejectUnauthorized: false, maxVersion: "TLSv1.2" });
    await once(socket, "secureConnect");
    const rejected = await new Promise<Error | null>((resolve) => {
      socket.on("error", resolve);
      socket.renegotiate({}, resolve);
    });
    expect(rejected).to.be.instanceOf(Error);
    socket.destroy();
  });
});
