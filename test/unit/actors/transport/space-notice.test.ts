import { expect } from "chai";
import { describe, it } from "mocha";
import { serviceFromWire, serviceToWire } from "../../../../src/actors/transport/wire/service-message.ts";
import type { SpaceNotice } from "../../../../src/actors/transport/wire/space-notice.ts";
import { CodecError } from "../../../../src/base/cbor/codec-error.ts";

const notice: SpaceNotice = {
  kind: "spaceNotice",
  rejecting: true,
  short: [
    { id: "n1", freeSpace: "scarce" },
    { id: "n3", freeSpace: "none" },
  ],
};

describe("a notice of disk space", () => {
  it("looks like an unrequested inspection response to nodes of 2e3d62e", () => {
    expect(serviceToWire(notice)).to.deep.equal([
      33,
      0,
      [
        ["n1", 1, false],
        ["n3", 2, false],
      ],
    ]);
  });

  it("survives encoding and decoding", () => {
    const end: SpaceNotice = { kind: "spaceNotice", rejecting: false, short: [] };
    for (const sent of [notice, { ...notice, rejecting: false }, end]) {
      expect(serviceFromWire(serviceToWire(sent) as unknown[])).to.deep.equal(sent);
    }
  });

  it("has a sibling for spare space, whose id no node of any release waits for", () => {
    const report = { kind: "spareReport", id: "n2", spareBytes: 2 ** 30 } as const;
    expect(serviceToWire(report)).to.deep.equal([33, -1, [["n2", 2 ** 30, true]]]);
    expect(serviceFromWire(serviceToWire(report) as unknown[])).to.deep.equal(report);
    expect(() => serviceFromWire([33, -1, []])).to.throw(CodecError);
  });

  it("has such a sibling for the revision that readers need", () => {
    const report = { kind: "readersReport", process: "77", revision: 2 ** 40 } as const;
    expect(serviceToWire(report)).to.deep.equal([33, -2, [["77", 2 ** 40, true]]]);
    expect(serviceFromWire(serviceToWire(report) as unknown[])).to.deep.equal(report);
    expect(() => serviceFromWire([33, -2, []])).to.throw(CodecError);
  });

  it("has such a sibling for the leader's time", () => {
    const time = { kind: "leaderTime", wallMs: 2 ** 41, echoMs: 2 ** 40 } as const;
    expect((serviceToWire(time) as unknown[]).slice(0, 2)).to.deep.equal([33, -3]);
    expect(serviceFromWire(serviceToWire(time) as unknown[])).to.deep.equal(time);
    expect(() => serviceFromWire([33, -3, []])).to.throw(CodecError);
  });

  it("is rejected with an unknown free-space state", () => {
    expect(() => serviceFromWire([33, 0, [["n1", 3, true]]])).to.throw(CodecError);
  });
});
