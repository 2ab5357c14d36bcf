import { once } from "node:events";
import type { Socket } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { encodeFrame } from "../../../../src/actors/transport/wire/frame.ts";
import { encodeHandshakeResponse } from "../../../../src/actors/transport/wire/handshake.ts";
import { type PeerMessage, peerMessageToWire } from "../../../../src/actors/transport/wire/message-parser.ts";
import { StartError } from "../../../../src/base/errors/balsa-error.ts";
import { connectionModes, serverOf } from "./connection-modes.ts";
import { closeNodes, heartbeat, startNode, TestNode, type TestNodeOptions } from "./harness.ts";
import { acceptedPeer, closeRawPeers } from "./raw-peer.ts";
import { sampleMessages, sampleServices } from "./sample.ts";

const fast: TestNodeOptions = { limits: { backoffMinMs: 1, backoffMaxMs: 5 } };

function frameOf(...messages: readonly PeerMessage[]): Uint8Array {
  return encodeFrame(messages.map(peerMessageToWire));
}

/** A message whose frame is written in parts. Each byte of its command is `id`. */
function largeProposal(id: number, bytes: number): PeerMessage {
  const proposal = { kind: "commands", commands: [new Uint8Array(bytes).fill(id)] } as const;
  const message = { kind: "forwardedProposal", from: "n1", to: "n2", term: 1, proposalId: id, proposal } as const;
  return { kind: "core", message, entries: undefined };
}

async function connectedPair(options: TestNodeOptions = fast): Promise<readonly [TestNode, TestNode]> {
  const n1 = await startNode("n1", options);
  const n2 = await startNode("n2", options);
  n1.connectTo(n2);
  n2.connectTo(n1);
  await Promise.all([n1.line("connected to peer n2"), n2.line("connected to peer n1")]);
  return [n1, n2];
}

for (const way of connectionModes) {
  describe(`Links, ${way.words}`, () => {
    way.use();
    const servers: { close(): unknown }[] = [];
    afterEach(async () => {
      closeRawPeers();
      for (const server of servers.splice(0)) server.close();
      await closeNodes();
    });

    it("carry messages of every kind in both directions, in order", async () => {
      const [n1, n2] = await connectedPair();
      for (const [sender, receiver] of [[n1, n2] as const, [n2, n1] as const]) {
        const sent: PeerMessage[] = [
          ...sampleMessages(sender.id, receiver.id).map(
            (message): PeerMessage => ({ kind: "core", message, entries: undefined }),
          ),
          ...sampleServices.map((message): PeerMessage => ({ kind: "service", message })),
        ];
        expect(sender.links.sendMessages(receiver.id, sent)).to.equal(true);
        const come = await receiver.messages(sent.length);
        expect(come.map(({ message }) => message)).to.deep.equal(sent.map(({ message }) => message));
      }
    });

    it("queue messages while the first connection is being made", async () => {
      const n1 = await startNode("n1");
      const n2 = await startNode("n2");
      n1.connectTo(n2);
      expect(n1.links.send("n2", frameOf(heartbeat("n1", "n2", 1)))).to.equal(true);
      expect(n1.links.queuedBytes()).to.be.above(0);
      expect(await n2.messages(1)).to.deep.equal([heartbeat("n1", "n2", 1)]);
    });

    for (const isConnected of [false, true]) {
      it(`drop a frame in parts as a whole, and deliver the others, ${isConnected ? "after partial writes" : "after a dial"}`, async () => {
        const limits = { queueBytesMax: 4_000_000, frameBytesMax: 2_000_000 };
        const [n1, n2] = [await startNode("n1", { limits }), await startNode("n2")];
        n1.connectTo(n2);
        if (isConnected) await n1.line("connected to peer n2");
        // The peer cannot read during this loop, so the kernel's buffer fills, and then the queue.
        const sent: PeerMessage[] = [];
        while (n1.links.sendMessages("n2", [largeProposal(sent.length, 1_500_000)])) {
          sent.push(largeProposal(sent.length, 1_500_000));
        }
        expect(n1.links.queuedBytes()).to.be.within(2_499_000, limits.queueBytesMax);
        expect(n1.links.counters.framesDropped).to.equal(1);
        sent.push(heartbeat("n1", "n2", 1));
        expect(n1.links.sendMessages("n2", sent.slice(-1))).to.equal(true);
        expect(isDeepStrictEqual(await n2.messages(sent.length), sent)).to.equal(true);
      });
    }

    it("dial a peer at its expected address, even after the membership is set again", async () => {
      const [n1, n2] = [await startNode("n1", fast), await startNode("n2", fast)];
      const nowhere = new Map([["n2", { host: "127.0.0.1", port: 1 }]]);
      n1.links.setPeers(nowhere);
      await n1.line("no connection to peer n2");
      n1.links.expectAt("n2", `127.0.0.1:${n2.port}`);
      n1.links.setPeers(nowhere);
      await n1.line("connected to peer n2");
      n1.links.expectAt("n3", `127.0.0.1:${n2.port}`);
      expect(n1.links.isConnected("n3"), "the membership does not have it").to.equal(false);
    });

    it("keep a peer's announced address when they later learn one from an old membership", async () => {
      const [n1, n2] = [await startNode("n1", fast), await startNode("n2", fast)];
      n2.connectTo(n1);
      await n1.line("connected to peer n2");
      n1.links.setPeers(new Map([["n2", { host: "127.0.0.1", port: 1 }]]));
      expect(n1.links.sendMessages("n2", [heartbeat("n1", "n2", 7)])).to.equal(true);
      expect(await n2.messages(1)).to.have.lengthOf(1);
    });

    it("disconnect both ways from a process whose data directory is no longer the member's", async () => {
      let expected = "";
      const n1 = await startNode("n1", { ...fast, expectedIncarnation: () => expected });
      const old = await startNode("n2", { ...fast, incarnation: "inc-old" });
      old.connectTo(n1);
      n1.connectTo(old);
      await Promise.all([n1.line("connected to peer n2"), old.line("connected to peer n1")]);
      const next = await startNode("n2", { ...fast, incarnation: "inc-new" });
      expected = "inc-new";
      n1.connectTo(next);
      expect(await n1.line("the connection from peer n2 is closed")).to.include("the cluster knows inc-new");
      expect(await old.refused()).to.have.property("code", "wrongIncarnation");
      next.connectTo(n1);
      await next.line("connected to peer n1");
      next.links.sendMessages("n1", [heartbeat("n2", "n1", 7)]);
      n1.links.sendMessages("n2", [heartbeat("n1", "n2", 8)]);
      const [received] = await next.messages(1);
      expect(received).to.deep.equal(heartbeat("n1", "n2", 8));
      await n1.messages(1);
      expect(n1.events.find(({ kind }) => kind === "messages")).to.include({ from: "n2", incarnation: "inc-new" });
      expect(old.events.some(({ kind }) => kind === "messages")).to.equal(false);
    });

    it("disconnect both ways from a process that does not support the new cluster version, and tell it what to do", async () => {
      let level = 1;
      const n1 = await startNode("n1", { ...fast, clusterVersionMax: 2, clusterLevel: () => level });
      const older = await startNode("n2", fast);
      older.connectTo(n1);
      n1.connectTo(older);
      await Promise.all([n1.line("connected to peer n2"), older.line("connected to peer n1")]);
      level = 2;
      n1.connectTo(older);
      const { code, detail } = await older.refused();
      expect(code).to.equal("wrongProtocol");
      expect(detail).to.include("the cluster writes those of version 2: start n2 with a release that reads them");
      await n1.refused();
      expect(n1.links.isConnected("n2")).to.equal(false);
    });

    it("cannot send to an unknown peer", async () => {
      const n1 = await startNode("n1");
      expect(n1.links.sendMessages("n2", [heartbeat("n1", "n2", 1)])).to.equal(false);
      expect(n1.links.isConnected("n2")).to.equal(false);
    });

    it("report a peer as unreachable when its connection is refused, and connect when it starts", async () => {
      const n1 = await startNode("n1", { limits: { backoffMinMs: 60_000, backoffMaxMs: 60_000 } });
      const late = new TestNode("n2", fast);
      const probe = await startNode("n9");
      const { port } = probe;
      await probe.links.close();
      n1.links.setPeers(new Map([["n2", { host: "127.0.0.1", port }]]));
      await n1.next("unreachable", "n2");
      expect(await n1.line("no connection to peer n2")).to.include("ECONNREFUSED");
      // The backoff is at least half a minute. The peer's own handshake ends it.
      expect(n1.links.sendMessages("n2", [heartbeat("n1", "n2", 1)])).to.equal(false);
      await late.listen(port);
      late.connectTo(n1);
      await n1.line("connected to peer n2");
      n1.links.sendMessages("n2", [heartbeat("n1", "n2", 2)]);
      expect(await late.messages(1)).to.deep.equal([heartbeat("n1", "n2", 2)]);
      await late.links.close();
    });

    it("report a peer whose connections close, and reconnect after its restart on the same port", async () => {
      const [n1, n2] = await connectedPair();
      const { port } = n2;
      const since = n1.events.length;
      await n2.links.close();
      await n1.next("disconnected", "n2", since);
      await n1.next("unreachable", "n2", since);
      const again = await startNode("n2", fast, port);
      again.connectTo(n1);
      await n1.line("connected to peer n2", since);
      n1.links.sendMessages("n2", [heartbeat("n1", "n2", 3)]);
      expect(await again.messages(1)).to.deep.equal([heartbeat("n1", "n2", 3)]);
    });

    it("survive a reset in the middle of a frame, and accept the peer's next connection", async () => {
      const node = await startNode("n1", fast);
      const frame = frameOf(heartbeat("n2", "n1", 1));
      for (const cut of [1, 4, 5, frame.byteLength - 1]) {
        const since = node.events.length;
        const peer = await acceptedPeer(node.address);
        peer.socket.write(frame.subarray(0, cut), () => peer.reset());
        await node.next("disconnected", "n2", since);
      }
      expect(await node.line("in the middle of a frame")).to.include("the connection from peer n2 ended");
      const peer = await acceptedPeer(node.address);
      peer.socket.write(frame);
      expect(await node.messages(1)).to.deep.equal([heartbeat("n2", "n1", 1)]);
    });

    it("replace a peer's connection with a newer one, without reporting a disconnect", async () => {
      const node = await startNode("n1", fast);
      const older = await acceptedPeer(node.address);
      const newer = await acceptedPeer(node.address);
      await older.closed();
      newer.socket.write(frameOf(heartbeat("n2", "n1", 2)));
      expect(await node.messages(1)).to.deep.equal([heartbeat("n2", "n1", 2)]);
      expect(node.events.filter(({ kind }) => kind === "disconnected")).to.deep.equal([]);
    });

    const wrongs: readonly (readonly [name: string, bytes: Uint8Array, code: string])[] = [
      ["a frame above the cap", new Uint8Array([0xff, 0, 0, 0]), "frameTooLarge"],
      ["a frame of no bytes", new Uint8Array(4), "frameEmpty"],
      ["what is not CBOR", new Uint8Array([0, 0, 0, 1, 0xff]), "messageMalformed"],
      ["what is no list", new Uint8Array([0, 0, 0, 1, 0x01]), "messageMalformed"],
      ["an unknown kind", encodeFrame([[99]]), "messageMalformed"],
      ["a message in another's name", frameOf(heartbeat("n3", "n1", 1)), "messageMisdirected"],
      ["a message for another node", frameOf(heartbeat("n2", "n3", 1)), "messageMisdirected"],
    ];
    for (const [name, bytes, code] of wrongs) {
      it(`close the connection of a peer that sends ${name}, log one line, and continue`, async () => {
        const node = await startNode("n1", fast);
        const peer = await acceptedPeer(node.address);
        peer.socket.write(bytes);
        await peer.closed();
        expect(await node.line("broke the protocol")).to.include(`(${code})`);
        expect(node.links.counters.protocolErrors).to.equal(1);
        const next = await acceptedPeer(node.address);
        next.socket.write(frameOf(heartbeat("n2", "n1", 4)));
        expect(await node.messages(1)).to.deep.equal([heartbeat("n2", "n1", 4)]);
      });
    }

    it("drop what exceeds the queue of a peer that does not read, and hold no more than its bound", async () => {
      const queueBytesMax = 2 * 1024 * 1024;
      const sockets: Socket[] = [];
      const deaf = serverOf("n2", (socket) => {
        sockets.push(socket);
        socket.on("error", () => undefined);
        socket.once("data", () => {
          socket.pause();
          socket.write(
            encodeHandshakeResponse({ accepted: true, nodeId: "n2", incarnation: "", clusterVersionMax: 1 }),
          );
        });
      }).listen(0, "127.0.0.1");
      servers.push(deaf, { close: () => sockets.forEach((socket) => socket.destroy()) });
      await once(deaf, "listening");
      const address = deaf.address();
      const port = typeof address === "object" && address !== null ? address.port : 0;
      const n1 = await startNode("n1", { limits: { queueBytesMax, frameBytesMax: 1024 * 1024 } });
      n1.links.setPeers(new Map([["n2", { host: "127.0.0.1", port }]]));
      await n1.line("connected to peer n2");
      const frame = encodeFrame([new Uint8Array(256 * 1024)]);
      let taken = 0;
      // The kernel accepts a few MiB in each event-loop iteration.
      for (let rejectedInRow = 0; rejectedInRow < 50;) {
        if (n1.links.send("n2", frame)) {
          taken += 1;
          rejectedInRow = 0;
        } else {
          rejectedInRow += 1;
          await new Promise(setImmediate);
        }
        expect(n1.links.queuedBytes()).to.be.at.most(queueBytesMax);
      }
      expect(taken).to.be.above(4);
      expect(n1.links.counters.framesDropped).to.be.above(49);
    });

    it("drop a peer that does not respond to pings, although its connection is open", async () => {
      const sockets: Socket[] = [];
      const mute = serverOf("n2", (socket) => {
        sockets.push(socket);
        socket.on("error", () => undefined);
        socket.once("data", () =>
          socket.write(
            encodeHandshakeResponse({ accepted: true, nodeId: "n2", incarnation: "", clusterVersionMax: 1 }),
          ),
        );
      }).listen(0, "127.0.0.1");
      servers.push(mute, { close: () => sockets.forEach((socket) => socket.destroy()) });
      await once(mute, "listening");
      const address = mute.address();
      const port = typeof address === "object" && address !== null ? address.port : 0;
      const n1 = await startNode("n1", { limits: { pingIntervalMs: 10, linkDeadMs: 300 } });
      n1.links.setPeers(new Map([["n2", { host: "127.0.0.1", port }]]));
      await n1.line("has not responded to pings for 300 ms");
      await n1.next("unreachable", "n2");
    });

    it("respond to a peer's ping", async () => {
      const node = await startNode("n1");
      const peer = await acceptedPeer(node.address);
      peer.socket.write(encodeFrame([]));
      expect(await peer.frame()).to.deep.equal(new Uint8Array([0x80]));
    });

    it("reach a peer known only from its handshake, and forget it with that connection", async () => {
      const joining = await startNode("n2", fast);
      const leader = await startNode("n1", fast);
      leader.connectTo(joining);
      await joining.line("connected to peer n1");
      joining.links.sendMessages("n1", [heartbeat("n2", "n1", 5)]);
      expect(await leader.messages(1)).to.deep.equal([heartbeat("n2", "n1", 5)]);
      await leader.links.close();
      await joining.next("disconnected", "n1");
      // Whichever of the two connections closes last, the link is gone with the incoming one.
      while (joining.links.sendMessages("n1", [heartbeat("n2", "n1", 6)])) await new Promise(setImmediate);
      expect(joining.links.isConnected("n1")).to.equal(false);
    });

    it("follow a peer to another address, and close the link to a peer that is no longer listed", async () => {
      const n1 = await startNode("n1", fast);
      const before = await startNode("n2", fast);
      const after = await startNode("n2", fast);
      n1.connectTo(before);
      await before.line("peer n1 has connected");
      await before.links.close();
      n1.connectTo(after);
      await after.line("peer n1 has connected");
      n1.links.sendMessages("n2", [heartbeat("n1", "n2", 7)]);
      expect(await after.messages(1)).to.deep.equal([heartbeat("n1", "n2", 7)]);
      n1.connectTo();
      await after.next("disconnected", "n1");
    });

    it("read nothing while paused, and everything after", async () => {
      const node = await startNode("n1", fast);
      const peer = await acceptedPeer(node.address);
      node.links.pause();
      const turned = new Promise((resolve) => peer.socket.write(frameOf(heartbeat("n2", "n1", 1)), resolve));
      await turned;
      // A second peer's handshake completes meanwhile, so the event loop has had a chance to read the first peer's
      // bytes.
      await acceptedPeer(node.address, { from: "n3" });
      expect(node.events.filter(({ kind }) => kind === "messages")).to.deep.equal([]);
      node.links.resume();
      expect(await node.messages(1)).to.deep.equal([heartbeat("n2", "n1", 1)]);
    });

    it("neither send nor deliver across a partition, and go on once it heals", async () => {
      const [n1, n2] = await connectedPair();
      const since = n1.events.length;
      n1.links.setCuts({ to: ["n2"], from: ["n2"] });
      expect(n1.links.sendMessages("n2", [heartbeat("n1", "n2", 1)])).to.equal(true);
      n2.links.sendMessages("n1", [heartbeat("n2", "n1", 1)]);
      // n3's message uses a later connection, so it is read after n2's, which is already in the kernel.
      const peer = await acceptedPeer(n1.address, { from: "n3" });
      peer.socket.write(frameOf(heartbeat("n3", "n1", 9)));
      await n1.messages(1);
      n1.links.setCuts({ to: [], from: [] });
      n1.links.sendMessages("n2", [heartbeat("n1", "n2", 2)]);
      n2.links.sendMessages("n1", [heartbeat("n2", "n1", 2)]);
      expect(await n2.messages(1)).to.deep.equal([heartbeat("n1", "n2", 2)]);
      expect(await n1.messages(2)).to.deep.equal([heartbeat("n3", "n1", 9), heartbeat("n2", "n1", 2)]);
      expect(n1.events.slice(since).filter(({ kind }) => kind === "disconnected")).to.deep.equal([]);
    });

    it("can be cut in one direction only, without dropping the peer", async () => {
      const [n1, n2] = await connectedPair();
      const since = n1.events.length;
      n1.links.setCuts({ to: ["n2"], from: [] });
      expect(n1.links.sendMessages("n2", [heartbeat("n1", "n2", 1)])).to.equal(true);
      n2.links.sendMessages("n1", [heartbeat("n2", "n1", 1)]);
      expect(await n1.messages(1)).to.deep.equal([heartbeat("n2", "n1", 1)]);
      n1.links.setCuts({ to: [], from: ["n2"] });
      n2.links.sendMessages("n1", [heartbeat("n2", "n1", 2)]);
      n1.links.sendMessages("n2", [heartbeat("n1", "n2", 2)]);
      expect(await n2.messages(1), "what was sent into the cut is lost").to.deep.equal([heartbeat("n1", "n2", 2)]);
      expect(n1.events.slice(since).filter(({ kind }) => kind === "disconnected")).to.deep.equal([]);
    });

    it("do not respond to a handshake across a partition until it heals", async () => {
      const n1 = await startNode("n1", fast);
      n1.links.setCuts({ to: ["n2"], from: ["n2"] });
      const n2 = await startNode("n2", fast);
      n1.connectTo(n2);
      n2.connectTo(n1);
      await new Promise(setImmediate);
      expect(n2.links.isConnected("n1")).to.equal(false);
      n1.links.setCuts({ to: [], from: [] });
      await Promise.all([n1.line("connected to peer n2"), n2.line("connected to peer n1")]);
    });

    it("fail to listen on an address in use, and name it", async () => {
      const n1 = await startNode("n1");
      const other = new TestNode("n2");
      const rejected = await other.listen(n1.port).catch((error: unknown) => error);
      expect(rejected).to.be.instanceOf(StartError);
      expect(String(rejected)).to.include(`127.0.0.1:${n1.port}: the port is in use`);
      await other.links.close();
    });

    it("reject limits under which no frame could be queued", () => {
      expect(() => new TestNode("n1", { limits: { queueBytesMax: 10, frameBytesMax: 10 } })).to.throw(RangeError);
    });

    it("run no callback after they are closed", async () => {
      const [n1, n2] = await connectedPair();
      const since = n1.events.length;
      n2.links.sendMessages("n1", [heartbeat("n2", "n1", 1)]);
      await n1.links.close();
      await n2.next("disconnected", "n1");
      expect(n1.events.slice(since).filter(({ kind }) => kind !== "log")).to.deep.equal([]);
    });
  });
}
