import { expect } from "chai";
import { describe, it } from "mocha";
import {
  boundsWithin,
  type ConnectionBounds,
  describeShortage,
  fullBounds,
  limitInReport,
  readOpenFiles,
} from "../../../src/cluster/host/open-files.ts";
import { skipOnWindows } from "../../support/host/platform.ts";

/** The number of descriptors that a node may have open besides its own files. */
function totalOf(bounds: ConnectionBounds): number {
  const {
    connectionsMax,
    overflowConnectionsMax,
    peerConnectionsMax,
    unidentifiedConnectionsMax,
    cacheConnectionsMax,
  } = bounds;
  return (
    connectionsMax +
    2 * overflowConnectionsMax +
    2 * peerConnectionsMax +
    unidentifiedConnectionsMax +
    cacheConnectionsMax
  );
}

describe("a node's connection limit", () => {
  it("is as documented when the open file limit allows it", () => {
    for (const limit of [Number.POSITIVE_INFINITY, 1_048_576, 20_000]) {
      const files = { limit, open: 30, nodes: 1 };
      expect(boundsWithin(files)).to.deep.equal(fullBounds);
      expect(describeShortage(files, boundsWithin(files))).to.equal(null);
    }
  });

  it("leaves descriptors for the databases under any lower limit, and reports that", () => {
    for (const limit of [256, 512, 1_024, 4_096, 10_240]) {
      for (const nodes of limit > 512 ? [1, 3] : [1]) {
        const files = { limit, open: 30, nodes };
        const bounds = boundsWithin(files);
        expect(bounds.connectionsMax).to.be.within(50, fullBounds.connectionsMax - 1);
        expect(bounds.watchesMax).to.be.within(1, bounds.connectionsMax - 1);
        expect(nodes * (totalOf(bounds) + 70) + files.open, `${limit} files`).to.be.below(0.8 * limit);
        expect(describeShortage(files, bounds)).to.include(`may open ${limit} files`).and.to.include("ulimit -n");
      }
    }
  });

  it("admits a few connections however low the file limit is", () => {
    expect(boundsWithin({ limit: 64, open: 30, nodes: 3 }).connectionsMax).to.equal(16);
  });

  it("is derived from the effective file limit", function () {
    skipOnWindows(this, "limit on open files");
    const { limit, open } = readOpenFiles(1);
    expect(limit).to.be.above(open);
    expect(open).to.be.above(2);
    expect(limitInReport()).to.equal(limit);
  });
});
