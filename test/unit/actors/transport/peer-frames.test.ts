import { expect } from "chai";
import { describe, it } from "mocha";
import {
  encodeFrame,
  frameLengthBytes,
  groupIntoFrames,
  type PeerFrame,
} from "../../../../src/actors/transport/wire/frame.ts";
import { type PeerMessage, peerMessageToWire } from "../../../../src/actors/transport/wire/message-parser.ts";
import { PeerProtocolError } from "../../../../src/actors/transport/wire/protocol-error.ts";
import { decode } from "../../../../src/base/cbor/codec.ts";
import type { Entry } from "../../../../src/raft/types.ts";
import { encodeEntries } from "../../../../src/storage/format/entries.ts";

const heartbeat: PeerMessage = {
  kind: "core",
  message: { kind: "heartbeatRequest", from: "a", to: "b", term: 1, leaderCommit: 1, readRound: 0 },
  entries: undefined,
};

function append(bytes: number): PeerMessage {
  const entry: Entry = { kind: "command", term: 1, index: 2, time: 0, command: new Uint8Array(bytes) };
  const place = { from: "a", to: "b", term: 1, prevLogIndex: 1, prevLogTerm: 1, leaderCommit: 1 };
  return {
    kind: "core",
    message: { kind: "appendEntriesRequest", ...place, entries: [entry] },
    entries: encodeEntries([entry]),
  };
}

function proposal(...sizes: readonly number[]): PeerMessage {
  const commands = sizes.map((bytes, at) => new Uint8Array(bytes).fill(at + 1));
  const message = { kind: "forwardedProposal", from: "a", to: "b", term: 1, proposalId: 1 } as const;
  return { kind: "core", message: { ...message, proposal: { kind: "commands", commands } }, entries: undefined };
}

const partsOf = (frame: PeerFrame): readonly Uint8Array[] => (frame instanceof Uint8Array ? [frame] : frame.parts);
const bytesOf = (frame: PeerFrame): Buffer => Buffer.concat(partsOf(frame));

describe("frames for a peer", () => {
  const large = 1 << 20;
  const small = 1000;
  const sizesOf = (messages: readonly PeerMessage[]): number[] =>
    groupIntoFrames(messages, 1 << 25).map(
      (frame) => (decode(bytesOf(frame).subarray(frameLengthBytes)) as unknown[]).length,
    );

  it("combine small messages, and end with a large one", () => {
    expect(sizesOf([])).to.deep.equal([]);
    expect(sizesOf([append(small), append(small), heartbeat])).to.deep.equal([3]);
    expect(sizesOf([append(large), append(large), heartbeat])).to.deep.equal([1, 1, 1]);
    expect(sizesOf([heartbeat, proposal(large), heartbeat, proposal(small)])).to.deep.equal([2, 2]);
  });

  it("keep the order", () => {
    const messages = [heartbeat, append(large), append(small), proposal(large), heartbeat];
    const come = groupIntoFrames(messages, 1 << 25).flatMap(
      (frame) => decode(bytesOf(frame).subarray(frameLengthBytes)) as unknown[],
    );
    expect(come).to.deep.equal(messages.map(peerMessageToWire));
  });

  it("refer to large entries and a large command, instead of copying them", () => {
    for (const message of [append(large), proposal(large)]) {
      const payload = (peerMessageToWire(message) as unknown[]).find((field) => field instanceof Uint8Array);
      expect(groupIntoFrames([heartbeat, message], 1 << 25).flatMap(partsOf)).to.include(payload);
    }
    expect(groupIntoFrames([append(small)], 1 << 25)[0]).to.be.instanceOf(Uint8Array);
  });

  it("have the same bytes in parts as in one piece", () => {
    const service: PeerMessage = { kind: "service", message: { kind: "clockReport", wallMs: 2 ** 41 } };
    for (const bytes of [16_383, 16_384, 65_535, 65_536, 200_000]) {
      const many = Array.from({ length: 30 }, () => heartbeat);
      for (const messages of [
        [append(bytes)],
        [proposal(bytes)],
        [service, append(bytes), ...many, proposal(3, bytes)],
      ]) {
        const whole = encodeFrame(messages.map(peerMessageToWire));
        const frames = groupIntoFrames(messages, 1 << 25);
        expect(frames.map(({ length }) => length)).to.deep.equal([whole.length]);
        expect(Buffer.concat(frames.flatMap(partsOf)).equals(whole), `${bytes} bytes`).to.equal(true);
      }
    }
  });

  it("have the bytes that 0.11 writes and reads", () => {
    const frames = groupIntoFrames([append(70_000), heartbeat, proposal(20_000)], 1 << 25);
    const expected = Buffer.concat([
      Buffer.from("00015fc383880061616162010101015a0001117a81840100005a00011170", "hex"),
      Buffer.alloc(70_000),
      Buffer.from("860361616162010100880c61616162010100594e20", "hex"),
      Buffer.alloc(20_000, 1),
      Buffer.from("81194e20", "hex"),
    ]);
    expect(Buffer.concat(frames.flatMap(partsOf)).equals(expected)).to.equal(true);
  });

  it("count their parts towards the size limit", () => {
    const message = append(100_000);
    const bytes = encodeFrame([peerMessageToWire(message)]).length - frameLengthBytes;
    expect(groupIntoFrames([message, message], bytes)).to.have.lengthOf(2);
    expect(() => groupIntoFrames([message], bytes - 1)).to.throw(PeerProtocolError);
  });
});
