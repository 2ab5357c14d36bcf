/**
 * @module
 * A program builds a complete `NodeOptions`.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { checkNodeOptions } from "../../../src/cluster/options/check-options.ts";
import { completeOptions } from "../../../src/cluster/options/start-options.ts";
import type { NodeOptions } from "../../../src/index.ts";

const common: NodeOptions = {
  id: "n1",
  http: "127.0.0.1:0",
  raft: "127.0.0.1:0",
  data: "unused",
  begin: { kind: "bootstrap" },
  heal: false,
  insecure: false,
  allowedHosts: [],
  corsOrigins: [],
  valueBytesMax: 1_024,
  tickMs: 100,
  electionTimeoutTicks: 10,
  leaseReads: false,
  historyBytesMax: 1_024,
  slowRequestMs: 0,
  log: () => undefined,
};

describe("NodeOptions", () => {
  it("keeps heal and snapshotLogBytes", async () => {
    const given: NodeOptions = { ...common, snapshotLogBytes: 65_536 };
    checkNodeOptions(given);
    expect((await completeOptions(given)).options).to.include({ heal: false, snapshotLogBytes: 65_536 });
  });

  it("takes an undefined heal or snapshotLogBytes as absent", async () => {
    const given = { ...common, heal: undefined, snapshotLogBytes: undefined } as unknown as NodeOptions;
    checkNodeOptions({ ...given, heal: true });
    expect((await completeOptions(given)).options)
      .to.include({ heal: true })
      .and.not.have.property("snapshotLogBytes");
  });
});
