import { expect } from "chai";
import { describe, it } from "mocha";
import { keptOptimized } from "../../../support/optimized-code.ts";

const modules = `
  const { crc32 } = await import("node:zlib");
  const { CommandReader } = await load("storage/format/command-reader.js");
  const { emptyMeta } = await load("kv/rows/meta.js");
  const { SessionTable } = await load("kv/machine/idempotency.js");
  const { SettingTable } = await load("kv/setting.js");
  const { StagedBatch } = await load("kv/machine/staged-batch.js");
  const { WriteSessions } = await load("kv/machine/write-session.js");
  const { keepShapesOf } = await load("actors/runtime/shapes.js");
  const { storeSamples } = await load("actors/store/shapes.js");
  const meta = { ...emptyMeta, stateHash: 2 ** 32 - 1, historyBytes: 2 ** 33, sessionBytes: 2 ** 33 };
  const parts = { crc32, codec: {}, limits: {}, reader: {}, readAhead: {} };
  const batch = () => new StagedBatch(meta, parts, 4096);
`;
const makers = {
  command: "new CommandReader(new Uint8Array(100))",
  batch: "batch()",
  rows: "batch().rows",
  leases: "batch().leases",
  sessions: "new SessionTable(batch().rows, meta, parts)",
  writeSessions: "new WriteSessions(batch().rows, parts)",
  settings: "new SettingTable(batch().rows, parts)",
};

describe("the store's samples", () => {
  it("keep the code for a batch optimized, also where its numbers are large", () => {
    expect(keptOptimized(modules, makers)).to.deep.equal([]);
    expect(keptOptimized(`${modules} keepShapesOf(...storeSamples());`, makers)).to.deep.equal(Object.keys(makers));
  });
});
