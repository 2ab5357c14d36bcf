import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { Random } from "../../../scripts/stage/random.ts";
import { encodeFrame } from "../../../src/actors/transport/wire/frame.ts";
import { type PeerMessage, peerMessageToWire } from "../../../src/actors/transport/wire/message-parser.ts";
import { closeNodes, heartbeat, startNode } from "../../unit/actors/transport/harness.ts";
import { acceptedPeer, closeRawPeers, RawPeer } from "../../unit/actors/transport/raw-peer.ts";
import { sampleMessages, sampleServices } from "../../unit/actors/transport/sample.ts";
import { fuzzSeed, mutated } from "./random.ts";

const cases = Number(process.env["BALSA_FUZZ_CASES"] ?? 10_000);

function validFrames(from: string): readonly Uint8Array[] {
  const messages: PeerMessage[] = [
    ...sampleMessages(from, "n1").map((message): PeerMessage => ({ kind: "core", message, entries: undefined })),
    ...sampleServices.map((message): PeerMessage => ({ kind: "service", message })),
  ];
  return [...messages.map((message) => encodeFrame([peerMessageToWire(message)])), encodeFrame([])];
}

/** Mutates either the body under a correct length, or the whole frame including its length. */
function malformed(frames: readonly Uint8Array[], random: Random): Uint8Array {
  const frame = random.pick(frames);
  if (random.below(4) === 0) return mutated(frame, random);
  const body = mutated(frame.subarray(4), random);
  const honest = new Uint8Array(4 + body.byteLength);
  new DataView(honest.buffer).setUint32(0, body.byteLength);
  honest.set(body, 4);
  return honest;
}

describe(`fuzzed frames (BALSA_FUZZ_SEED=${fuzzSeed})`, () => {
  afterEach(async () => {
    closeRawPeers();
    await closeNodes();
  });

  it(`${cases} of them over real connections leave the node listening and serving well-formed peers`, async () => {
    const node = await startNode("n1", { limits: { logIntervalMs: 60_000 } });
    const random = new Random(fuzzSeed);
    const lanes = 16;
    const lane = async (from: string): Promise<void> => {
      const frames = validFrames(from);
      for (let position = 0; position < cases / lanes; position += 1) {
        const peer = await acceptedPeer(node.address, { from });
        peer.socket.end(malformed(frames, random));
        await peer.closed();
      }
    };
    await Promise.all(Array.from({ length: lanes }, (_, number) => lane(`f${number}`)));
    expect(node.links.counters.accepted).to.equal(Math.ceil(cases / lanes) * lanes);
    expect(node.links.counters.protocolErrors).to.be.above(cases / 2);
    // Some mutations must leave a valid message, or nothing beyond the structure would be tested.
    expect(node.links.counters.messagesReceived).to.be.above(cases / 100);
    const peer = await acceptedPeer(node.address);
    const since = node.events.length;
    peer.socket.write(encodeFrame([peerMessageToWire(heartbeat("n2", "n1", 3))]));
    const isFromPeer = (event: (typeof node.events)[number]): event is typeof event & { kind: "messages" } =>
      event.kind === "messages" && event.from === "n2";
    expect((await node.event(isFromPeer, since)).messages).to.deep.equal([heartbeat("n2", "n1", 3)]);
  }).timeout(120_000);

  it("1 000 of them in place of a handshake leave the node listening", async () => {
    const node = await startNode("n1", { limits: { logIntervalMs: 60_000 } });
    const random = new Random(fuzzSeed + 2);
    const frames = validFrames("n2");
    for (let position = 0; position < 1000; position += 1) {
      const peer = new RawPeer(node.address);
      peer.socket.end(malformed(frames, random));
      await peer.closed();
    }
    expect(node.links.counters.accepted).to.equal(0);
    await acceptedPeer(node.address);
  }).timeout(60_000);
});
