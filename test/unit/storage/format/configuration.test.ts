import { expect } from "chai";
import { describe, it } from "mocha";
import { isNodeId } from "../../../../src/base/address/node-id.ts";
import { decodeUntrusted, encode } from "../../../../src/base/cbor/codec.ts";
import { CodecError } from "../../../../src/base/cbor/codec-error.ts";
import { defaultCodecLimits } from "../../../../src/base/cbor/well-formed.ts";
import { emptyConfiguration, type Member } from "../../../../src/raft/types.ts";
import {
  configurationFromWire,
  configurationToWire,
  parseConfigurationChange,
  snapshotFromWire,
  snapshotToWire,
} from "../../../../src/storage/format/configuration.ts";

const member: Member = { httpAddr: "h:1", raftAddr: "h:2", incarnation: "", standing: "voter" };
const row = ["h:1", "h:2", "", "voter"];

function overWire(value: unknown): unknown {
  return decodeUntrusted(encode(value), defaultCodecLimits);
}

function errorOf(value: unknown): string {
  try {
    configurationFromWire(overWire(value));
  } catch (error) {
    if (error instanceof CodecError) return error.what;
    throw error;
  }
  throw new Error("it was parsed");
}

describe("a configuration on the wire", () => {
  it("round-trips, empty or joint", () => {
    const joint = {
      voters: ["a", "b"],
      votersOutgoing: ["b", "c"],
      learners: ["d"],
      learnersNext: ["c"],
      autoLeave: false,
      members: { a: member, b: member, c: member, d: { ...member, standing: "learner" as const } },
    };
    for (const configuration of [
      emptyConfiguration,
      joint,
      { ...joint, level: 2 },
      { ...joint, level: 5, revoked: ["z", "e"] },
    ]) {
      expect(configurationFromWire(overWire(configurationToWire(configuration)))).to.deep.equal(configuration);
      const snapshot = { lastIncludedIndex: 2 ** 40, lastIncludedTerm: 3, lastIncludedTime: 2 ** 41, configuration };
      expect(snapshotFromWire(overWire(snapshotToWire(snapshot)))).to.deep.equal(snapshot);
    }
  });

  it("keeps whether a removal revokes", () => {
    const removal = (step: object): object => ({
      steps: [{ kind: "remove", nodeId: "a", ...step }],
      transition: "auto",
    });
    for (const change of [removal({}), removal({ revokes: true })]) {
      expect(parseConfigurationChange(overWire(change))).to.deep.equal(change);
    }
    expect(() => parseConfigurationChange(overWire(removal({ revokes: 1 })))).to.throw(CodecError);
  });

  it("has the format of older releases at cluster version 1", () => {
    expect(configurationToWire(emptyConfiguration)).to.deep.equal([[], [], [], [], false, []]);
    expect(configurationToWire({ ...emptyConfiguration, level: 2 })).to.deep.equal([[], [], [], [], false, [], 2]);
  });

  it("is raised to a cluster version by a change of its own", () => {
    const change = { steps: [], transition: "auto", level: 3 } as const;
    expect(parseConfigurationChange(overWire(change))).to.deep.equal(change);
    const { level: _, ...older } = change;
    expect(parseConfigurationChange(overWire(older))).to.deep.equal(older);
  });

  it("is rejected when its lists and members do not agree", () => {
    const disagree = "members are not those that the lists name";
    expect(errorOf([["a"], [], [], [], false, []])).to.equal(disagree);
    expect(errorOf([[], [], [], [], false, [["a", ...row]]])).to.equal(disagree);
    // biome-ignore format: a row a member
    expect(errorOf([["a"], [], [], [], false, [["a", ...row], ["a", ...row]]])).to.equal(disagree);
    expect(errorOf([["b", "a"], [], [], [], false, []])).to.equal("voters is not sorted");
    expect(errorOf([["a", "a"], [], [], [], false, []])).to.equal("voters is not sorted");
    expect(errorOf([["__proto__"], [], [], [], false, []])).to.equal("voters is not a node id");
    expect(errorOf([["a"], [], [], [], 0, [["a", ...row]]])).to.equal("autoLeave is not true or false");
    expect(errorOf([["a"], [], []])).to.equal("configuration is not 6 items long");
  });
});

describe("isNodeId", () => {
  it("accepts 1 to 64 letters, digits, dots, underscores and dashes, and no name that every object has", () => {
    for (const id of ["n1", "a.b_c-D", "-", "n".repeat(64)]) expect(isNodeId(id)).to.equal(true);
    for (const id of ["", "a b", "é", "a\n", "n".repeat(65), "__proto__", "toString", "constructor", 1, null]) {
      expect(isNodeId(id)).to.equal(false);
    }
  });
});
