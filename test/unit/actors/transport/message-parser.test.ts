import { expect } from "chai";
import { describe, it } from "mocha";
import { defaultLinkLimits } from "../../../../src/actors/transport/wire/limits.ts";
import {
  messageFromWire,
  parsePeerMessage,
  peerMessageToWire,
} from "../../../../src/actors/transport/wire/message-parser.ts";
import { messageKinds, messageToWire } from "../../../../src/actors/transport/wire/message-writer.ts";
import { PeerProtocolError } from "../../../../src/actors/transport/wire/protocol-error.ts";
import { decodeUntrusted, encode } from "../../../../src/base/cbor/codec.ts";
import { CodecError } from "../../../../src/base/cbor/codec-error.ts";
import { defaultCodecLimits } from "../../../../src/base/cbor/well-formed.ts";
import type { Message } from "../../../../src/raft/message.ts";
import { encodeEntries } from "../../../../src/storage/format/entries.ts";
import { sampleEntries, sampleMessages, sampleServices } from "./sample.ts";

const link = { from: "n1", to: "n2" };

function overWire(value: unknown): unknown {
  return decodeUntrusted(encode(value), defaultCodecLimits);
}

function parsed(message: Message): Message {
  return messageFromWire(overWire(messageToWire(message, undefined)), defaultLinkLimits);
}

describe("messages on the wire", () => {
  for (const message of sampleMessages("n1", "n2")) {
    it(`round-trip ${message.kind}`, () => {
      expect(parsed(message)).to.deep.equal(message);
    });
  }

  it("have a sample of every kind, each with its own number", () => {
    const kinds = new Set(sampleMessages("n1", "n2").map(({ kind }) => kind));
    expect([...kinds].sort()).to.deep.equal(Object.keys(messageKinds).sort());
    expect(new Set(Object.values(messageKinds)).size).to.equal(kinds.size);
  });

  for (const message of sampleServices) {
    it(`round-trip ${message.kind}`, () => {
      const wire = overWire(peerMessageToWire({ kind: "service", message }));
      expect(parsePeerMessage(wire, link, defaultLinkLimits)).to.deep.equal({ kind: "service", message });
    });
  }

  it("carry entries as bytes that are packed once and passed on unchanged", () => {
    const packed = encodeEntries(sampleEntries);
    const [message] = sampleMessages("n1", "n2");
    if (message === undefined) throw new Error("no sample");
    const wire = overWire(peerMessageToWire({ kind: "core", message, entries: packed }));
    const peerMessage = parsePeerMessage(wire, link, defaultLinkLimits);
    expect(peerMessage).to.deep.equal({ kind: "core", message, entries: packed });
  });

  it("are rejected with one field missing, one too many, or any field of another type", () => {
    for (const message of sampleMessages("n1", "n2")) {
      const wire = messageToWire(message, undefined) as unknown[];
      const wrong: unknown[][] = [wire.slice(0, -1), [...wire, 0]];
      for (let at = 0; at < wire.length; at += 1) {
        for (const other of [null, "\n", -0.5, 2 ** 60, Number.NaN, { a: 1 }]) {
          wrong.push(wire.map((field, position) => (position === at ? other : field)));
        }
      }
      for (const each of wrong) {
        expect(() => messageFromWire(overWire(each), defaultLinkLimits), JSON.stringify(each)).to.throw(CodecError);
      }
    }
  });

  it("are rejected with a wrong sender or receiver", () => {
    for (const message of [...sampleMessages("n3", "n2"), ...sampleMessages("n1", "n3")]) {
      const wire = overWire(messageToWire(message, undefined));
      expect(() => parsePeerMessage(wire, link, defaultLinkLimits)).to.throw(PeerProtocolError, "a message from");
    }
  });

  it("are rejected with entries that no log of that leader can hold (§5.3)", () => {
    const [message] = sampleMessages("n1", "n2");
    if (message?.kind !== "appendEntriesRequest") throw new Error("no sample");
    expect(() => parsed({ ...message, term: 3 })).to.throw(CodecError, "above the sender's");
    expect(() => parsed({ ...message, prevLogTerm: 4 })).to.throw(CodecError, "below prevLogTerm");
    expect(() => parsed({ ...message, entries: [], prevLogTerm: 6 })).to.throw(CodecError, "above the sender's");
    expect(() => parsed({ ...message, prevLogIndex: Number.MAX_SAFE_INTEGER - 1 })).to.throw(CodecError, "2^53");
  });

  it("are rejected with commands that are not in their slab", () => {
    const slab = new Uint8Array(4);
    for (const ends of [[5], [3, 2, 4], [3], [4, 5], [-1, 4], [1.5, 4]]) {
      const wire = overWire([messageKinds.forwardedProposal, "n1", "n2", 1, 1, 0, slab, ends]);
      expect(() => messageFromWire(wire, defaultLinkLimits), JSON.stringify(ends)).to.throw(CodecError);
    }
  });
});
