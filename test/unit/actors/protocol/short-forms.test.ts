import { expect } from "chai";
import { describe, it } from "mocha";
import { shortForms } from "../../../../src/actors/protocol/short-forms.ts";
import { decode, encode } from "../../../../src/base/cbor/codec.ts";
import { emptyConfiguration } from "../../../../src/raft/types.ts";

const bytes = Uint8Array.of(1, 2, 3);
const hardState = { currentTerm: 5, votedFor: "n2" };
// No two fields of a message are equal, so that a swap shows.
const frequent = [
  { kind: "propose", proposalId: 7, commands: [bytes, Uint8Array.of(4)] },
  { kind: "proposalAccepted", proposalId: 7, term: 2 },
  { kind: "append", writeId: 1, term: 2, lastIndex: 2 ** 40, hardState, firstIndex: 4, entries: bytes },
  { kind: "persisted", writeId: 1, term: 2, lastIndex: 3 },
  { kind: "apply", firstIndex: 4, entries: bytes, configurations: [emptyConfiguration], awaited: true },
  {
    kind: "batchApplied",
    appliedIndex: 9,
    appliedTerm: 2,
    revision: 6,
    results: [[1, 6, [0]]],
    changes: [bytes, Uint8Array.of(5)],
  },
  { kind: "readIndex", readId: 8 },
  { kind: "readGranted", readId: 8, readIndex: 9 },
];

describe("short forms of messages", () => {
  for (const message of frequent) {
    it(`${message.kind} travels as an array, and arrives as it was`, () => {
      const packed = decode(encode(shortForms.pack(message)));
      expect(packed).to.be.an("array");
      expect(shortForms.unpack(packed)).to.deep.equal(message);
    });
  }

  it("leave other messages as they are, so that main needs none", () => {
    const message = { kind: "loadValue", key: "a" };
    expect(shortForms.pack(message)).to.equal(message);
    expect(shortForms.unpack(message)).to.equal(message);
  });
});
