import { expect } from "chai";
import { describe, it } from "mocha";
import { clusterVersionMax } from "../../../../../src/storage/format/cluster-version.ts";
import { configuration, SteppedRaft, snapshotAt } from "../../../../support/actors/stepped-raft.ts";

describe("a raft actor of an older release than its data", () => {
  it("stops at startup, and says which release to run", async () => {
    const newer = { ...snapshotAt(5), configuration: { ...configuration, level: clusterVersionMax + 1 } };
    let message = "";
    await SteppedRaft.start(newer).catch((error: Error) => {
      message = `${error.name}: ${error.message}`;
    });
    expect(message).to.equal(
      `StartError: this node's data has cluster version ${clusterVersionMax + 1}, ` +
        `and this release reads up to cluster version ${clusterVersionMax}: ` +
        "start the node with the later release that it had",
    );
  });
});
