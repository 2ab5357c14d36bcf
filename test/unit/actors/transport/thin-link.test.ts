import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { encodeFrame } from "../../../../src/actors/transport/wire/frame.ts";
import { type PeerMessage, peerMessageToWire } from "../../../../src/actors/transport/wire/message-parser.ts";
import type { PeerContact } from "../../../../src/raft/input.ts";
import { type FakeClock, fakeClocks } from "../../../support/fake-clock.ts";
import { untilTrue } from "../../../support/until.ts";
import { closeNodes, heartbeat, startNode, type TestNode } from "./harness.ts";
import { sampleConfiguration } from "./sample.ts";

const bytes = new Uint8Array(30_000);
const partBytes = 1_000;
const large: PeerMessage = { kind: "service", message: { kind: "relay", bytes } };

/** A proxied connection whose forward direction can be held, and passed in parts. */
class Valve {
  readonly sender: Socket;
  readonly #receiver: Socket;
  #held: Buffer | null = null;
  returnedBytes = 0;

  constructor(sender: Socket, port: number) {
    this.sender = sender;
    this.#receiver = connect({ port, host: "127.0.0.1", noDelay: true });
    sender.on("data", (chunk: Buffer) => {
      if (this.#held === null) this.#receiver.write(chunk);
      else this.#held = Buffer.concat([this.#held, chunk]);
    });
    this.#receiver.on("data", (chunk: Buffer) => {
      this.returnedBytes += chunk.length;
      sender.write(chunk);
    });
    sender.on("error", () => undefined).on("close", () => this.#receiver.destroy());
    this.#receiver.on("error", () => undefined).on("close", () => sender.end());
  }

  hold(): void {
    this.#held = Buffer.alloc(0);
  }

  async pass(count: number): Promise<void> {
    await untilTrue("held bytes", () => (this.#held?.length ?? 0) >= count);
    this.#receiver.write(this.#held?.subarray(0, count) ?? "");
    this.#held = this.#held?.subarray(count) ?? null;
  }

  open(): void {
    this.#receiver.write(this.#held ?? "");
    this.#held = null;
  }
}

function contactsOf(node: TestNode): PeerContact[] {
  return node.events.filter((event) => event.kind === "peerContact");
}

describe("a thin link", () => {
  const useClock = fakeClocks();
  let clock: FakeClock;
  let sender: TestNode;
  let receiver: TestNode;
  let link: Valve;
  /** The connection that the sender has dialled last. */
  let newest: Valve;
  let senderTerm: number;
  let receiverPort: number;
  const proxy = createServer({ noDelay: true }, (socket) => {
    newest = new Valve(socket, receiverPort);
  });

  beforeEach(async () => {
    clock = useClock();
    senderTerm = 7;
    sender = await startNode("n1", { contactTerm: () => senderTerm, limits: { snapshotFinishMs: 10_000 } });
    receiver = await startNode("n2", {
      contactTerm: () => 8,
      onSnapshotChunk: async (offset, chunk) => ({ accepted: true, offset: offset + chunk.length }),
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    receiverPort = receiver.port;
    receiver.port = (proxy.address() as AddressInfo).port;
    receiver.links.advertise(`127.0.0.1:${receiver.port}`);
    sender.connectTo(receiver);
    await Promise.all([sender.line("connected to peer n2"), receiver.line("connected to peer n1")]);
    link = newest;
    await flush();
  });

  afterEach(async () => {
    await closeNodes();
    await once(proxy.close(), "close");
  });

  async function exchange(from: TestNode, to: TestNode): Promise<void> {
    const since = to.events.length;
    from.links.sendMessages(to.id, [heartbeat(from.id, to.id, 0)]);
    await to.event((event) => event.kind === "messages", since);
  }

  /** Lets the pings in flight and their receipts arrive. */
  async function flush(): Promise<void> {
    for (let round = 0; round < 2; round += 1) {
      await exchange(sender, receiver);
      await exchange(receiver, sender);
    }
  }

  /** Passes some bytes after `ms`, and waits for their receipt. */
  async function trickle(ms: number, count = partBytes, valve = link): Promise<void> {
    clock.tick(ms);
    if (valve !== link) await flush();
    const before = link.returnedBytes;
    await valve.pass(count);
    await untilTrue("a receipt", () => link.returnedBytes > before);
  }

  function sendLarge(): void {
    link.hold();
    sender.links.sendMessages("n2", [large]);
  }

  it("reports a partial frame as contact at both ends, with the other end's term", async () => {
    sendLarge();
    for (let count = 1; count <= 3; count += 1) {
      await trickle(100);
      await untilTrue("contact", () => [sender, receiver].every((node) => contactsOf(node).length === count));
    }
    expect(contactsOf(sender)[2]).to.include({ peer: "n2", incarnation: "inc-n2", term: 8 });
    expect(contactsOf(receiver)[2]).to.include({ peer: "n1", incarnation: "inc-n1", term: 7, ageMs: 0 });
  });

  it("stays open while a frame grows, which counts as contact for only ten seconds", async () => {
    sendLarge();
    for (let part = 0; part < 7; part += 1) await trickle(2_000);
    const contactsBefore = contactsOf(receiver).length;
    for (let part = 0; part < 8; part += 1) await trickle(2_000);
    expect(contactsOf(sender)).to.have.length(5);
    expect(contactsOf(receiver)).to.have.length(contactsBefore);
    const since = receiver.events.length;
    link.open();
    expect(await receiver.event((event) => event.kind === "messages", since)).to.deep.include({ messages: [large] });
  });

  it("stays open while its pings wait behind complete frames", async () => {
    link.hold();
    const frame = encodeFrame([peerMessageToWire(heartbeat("n1", "n2", 0))]);
    for (let count = 0; count < 6; count += 1) sender.links.send("n2", frame);
    for (let count = 0; count < 6; count += 1) await trickle(2_000, frame.length);
    expect(sender.links.isConnected("n2")).to.equal(true);
    expect(newest).to.equal(link);
  });

  it("is closed when a frame stops growing, and its contact ages", async () => {
    sendLarge();
    await trickle(100);
    await untilTrue("contact", () => contactsOf(receiver).length === 1);
    clock.tick(1_400);
    await untilTrue("the response to a ping", () => contactsOf(receiver).length === 2);
    expect(contactsOf(receiver)[1]).to.include({ ageMs: 1_400 });
    clock.tick(6_000);
    await sender.line("has not responded to pings");
  });

  it("gives no new contact while the connection in the other direction is stuck", async () => {
    sender.links.pause();
    sendLarge();
    for (let part = 0; part < 3; part += 1) await trickle(500);
    await untilTrue("three receipts", () => contactsOf(sender).length === 3);
    expect(contactsOf(sender)[2]).to.include({ ageMs: 1_500 });
    expect(contactsOf(receiver)).to.deep.equal([]);
  });

  it("gives no contact with a sender that names no term, like a former leader or release 0.9", async () => {
    senderTerm = 0;
    sendLarge();
    for (let part = 0; part < 3; part += 1) await trickle(500);
    expect(contactsOf(receiver)).to.deep.equal([]);
  });

  it("writes no receipt for small frames, and reports no contact for pings", async () => {
    const before = link.returnedBytes;
    clock.tick(500);
    await flush();
    expect(link.returnedBytes).to.equal(before);
    clock.tick(500);
    await untilTrue("the response to a ping", () => link.returnedBytes > before);
    await flush();
    expect([sender, receiver].flatMap(contactsOf)).to.deep.equal([]);
  });

  it("is closed with a reason if a receipt is malformed", async () => {
    link.sender.write(encodeFrame([9, 1]));
    expect(await sender.line("broke the protocol")).to.include("not the cause of a receipt");
  });

  for (const ending of ["arrives", "stops"] as const) {
    it(`waits for a snapshot chunk that grows for longer than its timeout, until it ${ending}`, async () => {
      const snapshot = {
        lastIncludedIndex: 9,
        lastIncludedTerm: 2,
        lastIncludedTime: 5,
        configuration: sampleConfiguration,
      };
      const message = { kind: "installSnapshotRequest", from: "n1", to: "n2", term: 7, snapshot } as const;
      let isRead = false;
      const sent = sender.links.sendSnapshot("n2", message, async () => {
        newest.hold();
        isRead = true;
        return { bytes, last: true };
      });
      await untilTrue("a chunk", () => isRead);
      for (let part = 0; part < 10; part += 1) await trickle(2_000, partBytes, newest);
      await flush();
      expect([sender, receiver].flatMap(contactsOf)).to.deep.equal([]);
      if (ending === "arrives") newest.open();
      else clock.tick(10_000);
      expect(await sent).to.equal(ending === "arrives");
    });
  }
});
