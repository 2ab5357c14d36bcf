import { totalmem } from "node:os";
import { expect } from "chai";
import { describe, it } from "mocha";
import { actorNames } from "../../../src/actors/runtime/context.ts";
import { ByteBudget } from "../../../src/base/async/byte-budget.ts";
import {
  memoryScaleOf,
  readContainerBytes,
  resourceLimitsOf,
  smallContainerWarning,
} from "../../../src/cluster/host/container-memory.ts";
import { scaledTransportLimits, transportLimits } from "../../../src/etcd/transport/limits.ts";
import { httpOptionsOf, serviceOptionsOf } from "../../../src/server/from-config.ts";
import { baseConfig } from "../../support/server/fake-node.ts";

const mebibyte = 1024 * 1024;
const unlimited = Number.POSITIVE_INFINITY;

describe("the container's memory", () => {
  it("is unlimited in each way that runtimes report that", () => {
    for (const bytes of [0, 2 ** 63 - 4096, 2 ** 64]) expect(readContainerBytes(bytes, 0)).to.equal(unlimited);
    expect(readContainerBytes(512e6, 0)).to.equal(512e6);
  });

  it("is the machine's memory where that is less", () => {
    for (const bytes of [0, 2 ** 64, 1e9]) expect(readContainerBytes(bytes, 256e6)).to.equal(256e6);
    expect(readContainerBytes(256e6, 1e9)).to.equal(256e6);
    expect(readContainerBytes(0)).to.equal(totalmem());
  });

  it("causes a warning on a small machine, but not for what the kernel reserves of 512 MB", () => {
    expect(smallContainerWarning(256 * mebibyte, 256 * mebibyte)).to.include("this machine has 256 MiB");
    expect(smallContainerWarning(450 * mebibyte, 450 * mebibyte)).to.equal(null);
  });

  it("scales bounds by each node's part of it, from an eighth to their full size", () => {
    const scales = [64, 256, 512, 2048, unlimited].map((size) => memoryScaleOf(size * mebibyte, 1));
    expect(scales).to.deep.equal([1 / 8, 1 / 8, 1 / 4, 1, 1]);
    expect(memoryScaleOf(2048 * mebibyte, 4)).to.equal(1 / 4);
  });

  it("reduces what requests share, and not what one request may have", () => {
    const config = { ...baseConfig, memoryScale: 1 / 4 };
    expect(httpOptionsOf(config)).to.include({ pagesBytesMax: 64 * mebibyte, bodiesBytesMax: 16 * mebibyte });
    expect(serviceOptionsOf(config)).to.include({ watchesBytesMax: 16 * mebibyte, queryBytesMax: 256 * mebibyte });
    expect(scaledTransportLimits(1 / 4)).to.include({ responseBytesMax: 64 * mebibyte, unsentBytesMax: 64 * mebibyte });
    expect(scaledTransportLimits(1)).to.deep.equal(transportLimits);
  });

  it("lets a page exceed the budget only while it is the only one", () => {
    const pages = new ByteBudget(10);
    expect([pages.grow(0, 8), pages.grow(8, 8), pages.grow(0, 1)]).to.deep.equal([true, true, false]);
    pages.release(16);
    expect([pages.grow(0, 8), pages.grow(0, 1), pages.grow(8, 8)]).to.deep.equal([true, true, false]);
  });

  it("limits the young generation of each thread, and nothing else", () => {
    for (const thread of [...actorNames, "task"] as const) {
      expect(resourceLimitsOf(thread, unlimited)).to.have.all.keys("maxYoungGenerationSizeMb");
      expect(resourceLimitsOf(thread, 512 * mebibyte)).to.deep.equal({ maxYoungGenerationSizeMb: 3 });
    }
  });

  it("causes a warning below 512 MB, in either meaning of the unit", () => {
    for (const bytes of [512e6 - 32_768, 512e6, 512 * mebibyte, unlimited])
      expect(smallContainerWarning(bytes)).to.equal(null);
    expect(smallContainerWarning(500e6)).to.include("docs/operate/operation.md#memory");
    expect(smallContainerWarning(256 * mebibyte)).to.include("256 MiB");
  });
});
