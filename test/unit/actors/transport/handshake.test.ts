import { type AddressInfo, createServer, type Server } from "node:net";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { encodeFrame, PeerFrameReader } from "../../../../src/actors/transport/wire/frame.ts";
import {
  encodeHandshake,
  encodeHandshakeResponse,
  type HandshakeResponse,
  parseHandshake,
  parseHandshakeResponse,
  type RejectionCode,
} from "../../../../src/actors/transport/wire/handshake.ts";
import { decodeUntrusted } from "../../../../src/base/cbor/codec.ts";
import { defaultCodecLimits } from "../../../../src/base/cbor/well-formed.ts";
import { connectionModes } from "./connection-modes.ts";
import { closeNodes, heartbeat, startNode, type TestNodeOptions } from "./harness.ts";
import { acceptedPeer, closeRawPeers, RawPeer, validHandshake } from "./raw-peer.ts";

const servers: Server[] = [];

/**
 * Starts n1 as a node of a release that supports only protocol version 2. It records the handshakes that it receives.
 */
async function olderNode() {
  const hellos: (readonly unknown[])[] = [];
  const server = createServer((socket) => {
    const reader = new PeerFrameReader(4096);
    socket.on("error", () => undefined);
    socket.on("data", (chunk: Buffer) => {
      const [frame] = reader.push(chunk);
      if (frame === undefined) return;
      const fields = decodeUntrusted(frame, defaultCodecLimits) as readonly unknown[];
      hellos.push(fields);
      if (fields[1] === 2) socket.write(encodeFrame(["balsa-peer", 2, true, "n1", "inc-n1"]));
      else socket.end(encodeFrame(["balsa-peer", 2, false, "wrongProtocol", "its version is 3, here it is 2"]));
    });
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  return { hellos, address: { host: "127.0.0.1", port } };
}

const dialler: TestNodeOptions = {};
const rejected: readonly (readonly [
  name: string,
  listener: TestNodeOptions & { readonly id?: string },
  dialer: TestNodeOptions & { readonly id?: string },
  code: RejectionCode,
  words: string,
])[] = [
  ["of another cluster", { clusterId: "c9" }, dialler, "wrongCluster", "n2 belongs to cluster c1, n1 to c9"],
  ["meant for another node", { id: "n3" }, dialler, "wrongNode", "n2 wants n1, but this address is that of n3"],
  ["under the listener's own id", { id: "n2" }, dialler, "ownId", "n2 is this node's own id"],
  [
    "from another data directory than the membership knows",
    { expectedIncarnation: () => "inc-old" },
    dialler,
    "wrongIncarnation",
    "the data directory of n2 is inc-n2, the cluster knows inc-old",
  ],
  [
    "with another word on leases",
    { voteHoldMs: 1000 },
    dialler,
    "otherLease",
    "n2 has no lease reads, n1 has lease reads of 1000 ms: start all nodes with the same --lease-reads",
  ],
  [
    "from a node that cannot read what the cluster writes",
    { clusterVersionMax: 2, clusterLevel: () => 2 },
    dialler,
    "wrongProtocol",
    "n2 reads formats up to cluster version 1, and the cluster writes those of version 2: start n2 with a release that reads them",
  ],
  [
    "by a node that cannot read what the dialer's cluster writes",
    dialler,
    { clusterVersionMax: 2, clusterLevel: () => 2 },
    "wrongProtocol",
    "n1 reads formats up to cluster version 1, and the cluster writes those of version 2: start n1 with a release that reads them",
  ],
  [
    "beyond the connection limit",
    { limits: { connectionsMax: 0 } },
    dialler,
    "tooManyConnections",
    "this node accepts at most 0 connections",
  ],
];
for (const way of connectionModes) {
  describe(`the handshake, ${way.words}`, () => {
    way.use();
    afterEach(closeNodes);

    for (const [name, listener, dialer, code, words] of rejected) {
      // Over TLS, the certificate has already identified the listener.
      if (way.words === "over TLS" && listener.id !== undefined) continue;
      it(`is rejected ${name}, with one line on both sides`, async () => {
        const accepting = await startNode(listener.id ?? "n1", listener);
        const dialing = await startNode(dialer.id ?? "n2", dialer);
        dialing.links.setPeers(new Map([["n1", accepting.address]]));
        expect(await dialing.refused()).to.have.property("code", code);
        expect(await accepting.line(words)).to.include(`is rejected (${code})`);
        expect(await dialing.line(words)).to.include(`peer n1 at 127.0.0.1:${accepting.port}`);
      });
    }

    it("causes no warning in a managed cluster if a new node has the peer's address", async () => {
      const accepting = await startNode("n3");
      const dialing = await startNode("n2", { isManaged: true });
      dialing.links.setPeers(new Map([["n1", accepting.address]]));
      expect(await dialing.line("no connection to peer n1")).to.include("n3");
      await accepting.line("(wrongNode)");
      const events = [...dialing.events, ...accepting.events];
      expect(events.filter((event) => event.kind === "log" && event.level === "warn")).to.deep.equal([]);
      expect(dialing.links.isConnected("n1")).to.equal(false);
    });
  });
}

describe("the handshake", () => {
  afterEach(async () => {
    for (const server of servers.splice(0)) server.close();
    closeRawPeers();
    await closeNodes();
  });

  it("is not repeated for a node of peer protocol 2, and the log says what to do", async () => {
    const dialing = await startNode("n2", { clusterVersionMax: 18, clusterLevel: () => 18 });
    const { hellos, address } = await olderNode();
    dialing.links.setPeers(new Map([["n1", address]]));
    expect(await dialing.line("reject each other")).to.include("by way of Balsa 0.15");
    expect(new Set(hellos.map(([, version]) => version))).to.deep.equal(new Set([3]));
  });

  it("of peer protocol 2 is rejected, and both sides learn what to do", async () => {
    const accepting = await startNode("n1");
    const peer = new RawPeer(accepting.address);
    peer.socket.write(encodeFrame(["balsa-peer", 2, "c1", "n2", "n1", "inc-n2", "messages", "127.0.0.1:9", 0]));
    const response = decodeUntrusted((await peer.frame()) ?? new Uint8Array(0), defaultCodecLimits) as unknown[];
    expect(response.slice(0, 4)).to.deep.equal(["balsa-peer", 3, false, "wrongProtocol"]);
    expect(response[4]).to.include("by way of Balsa 0.15");
    expect(await accepting.line("is rejected")).to.include("by way of Balsa 0.15");
  });

  it("of a node that reads less than cluster version 18 is rejected, and both sides log what to do", async () => {
    const accepting = await startNode("n1", { clusterVersionMax: 18, clusterLevel: () => 18 });
    const dialing = await startNode("n2", { clusterVersionMax: 16 });
    dialing.connectTo(accepting);
    for (const node of [accepting, dialing])
      expect(await node.line("n2 reads formats up to cluster version 16")).to.include("by way of Balsa 0.15");
  });

  it("announces the node's highest cluster version, which accompanies all its messages", async () => {
    const [one, other] = [
      await startNode("n1", { clusterVersionMax: 5 }),
      await startNode("n2", { clusterVersionMax: 4 }),
    ];
    other.connectTo(one);
    other.links.sendMessages("n1", [heartbeat("n2", "n1", 1)]);
    await one.messages(1);
    expect(one.events.at(-1)).to.include({ kind: "messages", from: "n2", clusterVersionMax: 4 });
  });

  it("is not logged again on every attempt", async () => {
    const accepting = await startNode("n1", { clusterId: "c9" });
    const dialing = await startNode("n2", { limits: { backoffMinMs: 1, backoffMaxMs: 1 } });
    dialing.connectTo(accepting);
    for (let since = 0, attempts = 0; attempts < 5; attempts += 1) {
      await dialing.next("unreachable", "n1", since);
      since = dialing.events.length;
    }
    for (const node of [accepting, dialing]) {
      const lines = node.events.filter((event) => event.kind === "log" && event.message.includes("wrongCluster"));
      expect(lines.length).to.equal(1);
    }
  });

  it("is accepted from a peer whose data directory is not known yet", async () => {
    const accepting = await startNode("n1", { expectedIncarnation: () => "" });
    await acceptedPeer(accepting.address);
  });

  it("is accepted from another data directory without leader contact, unless the known one is connected", async () => {
    let hearsLeader = false;
    const options = { expectedIncarnation: () => "inc-old", hearsLeader: () => hearsLeader };
    const accepting = await startNode("n1", options);
    const successor = await startNode("n2");
    successor.connectTo(accepting);
    await successor.line("connected to peer n1");
    const another = await startNode("n2", { incarnation: "inc-third" });
    another.connectTo(accepting);
    expect(await another.refused(), "one stands").to.have.property("code", "wrongIncarnation");
    hearsLeader = true;
    const late = await startNode("n3");
    late.connectTo(accepting);
    expect(await late.refused(), "the membership is of now").to.have.property("code", "wrongIncarnation");
  });

  it("from another data directory holds until there is leader contact, and then the member's own is dialled", async () => {
    const limits = { backoffMinMs: 1, backoffMaxMs: 5 };
    let hearsLeader = false;
    const options = { expectedIncarnation: () => "inc-new", hearsLeader: () => hearsLeader };
    const n1 = await startNode("n1", { limits, ...options });
    const gone = await startNode("n2");
    n1.connectTo(gone);
    await gone.links.close();
    const old = await startNode("n2", { limits, incarnation: "inc-old" });
    old.connectTo(n1);
    await n1.line(`connected to peer n2 at 127.0.0.1:${old.port}`);
    const next = await startNode("n2", { limits, incarnation: "inc-new" }, gone.port);
    hearsLeader = true;
    expect(await n1.line("the connection from peer n2 is closed")).to.include("the cluster knows inc-new");
    // The new node has an empty log, so it dials no peer and must be dialled.
    await next.line("peer n1 has connected");
  });

  it("lets the dialer reject a listener with another data directory than the membership knows", async () => {
    const accepting = await startNode("n1");
    const dialing = await startNode("n2", { expectedIncarnation: () => "inc-old" });
    dialing.connectTo(accepting);
    const rejected = await dialing.refused();
    expect(rejected).to.have.property("code", "wrongIncarnation");
    expect(JSON.stringify(rejected)).to.include("balsa member replace");
  });

  it("of another version or protocol gets a response with both versions, or that the protocol is wrong", async () => {
    const node = await startNode("n1");
    const cases: readonly (readonly [unknown[], string])[] = [
      [["balsa-peer", 4, "what", "comes", "then"], "its version of the peer protocol is 4, here it is 3"],
      [["etcd", 1], "it does not speak Balsa's peer protocol"],
      [["balsa-peer", 3, "c1"], "its first frame is invalid"],
    ];
    for (const [fields, words] of cases) {
      const peer = new RawPeer(node.address);
      peer.socket.write(encodeFrame(fields));
      const response = parseHandshakeResponse((await peer.frame()) ?? new Uint8Array(0));
      expect(response).to.include({ accepted: false, code: "wrongProtocol" });
      expect(response.accepted ? "" : response.detail).to.include(words);
      await peer.closed();
    }
  });

  it("is not awaited from an HTTP client, whose first bytes are a length above the cap", async () => {
    const node = await startNode("n1");
    const peer = new RawPeer(node.address);
    peer.socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    await peer.closed();
    expect(await node.line("wrongProtocol")).to.include("a frame of 1195725856 bytes, where 4096 are allowed");
  });

  it("must not be followed by data before its response", async () => {
    const node = await startNode("n1");
    const peer = new RawPeer(node.address);
    peer.socket.write(Buffer.concat([encodeHandshake(validHandshake), encodeFrame([])]));
    await peer.closed();
    expect(await node.line("sent more data before the handshake response")).to.include("peer n2");
  });

  it("times out", async () => {
    const node = await startNode("n1", { limits: { handshakeTimeoutMs: 20 } });
    await new RawPeer(node.address).closed();
    expect(await node.line("sent no handshake within 20 ms")).to.include("127.0.0.1");
  });

  it("evicts an unidentified connection for the newest one when there are too many", async () => {
    const node = await startNode("n1", { limits: { unidentifiedConnectionsMax: 2 } });
    const mute = [new RawPeer(node.address)];
    await new Promise((resolve) => mute[0]?.socket.once("connect", resolve));
    mute.push(new RawPeer(node.address));
    await acceptedPeer(node.address);
    await acceptedPeer(node.address, { from: "n3" });
    const peers = await Promise.all([acceptedPeer(node.address, { from: "n4" }), mute[0]?.closed()]);
    expect(peers[0].socket.destroyed).to.equal(false);
  });

  it("and its response survive encoding and decoding", () => {
    const responses: readonly HandshakeResponse[] = [
      { accepted: true, nodeId: "n1", incarnation: "i", clusterVersionMax: 4 },
      { accepted: false, version: 3, code: "notMember", detail: "removed" },
    ];
    for (const response of responses) {
      expect(parseHandshakeResponse(encodeHandshakeResponse(response).subarray(4))).to.deep.equal(response);
    }
    expect(parseHandshakeResponse(new Uint8Array([0xff]))).to.include({ accepted: false, code: "wrongProtocol" });
    expect(parseHandshake(new Uint8Array([0x80]))).to.include({ code: "wrongProtocol" });
  });
});
