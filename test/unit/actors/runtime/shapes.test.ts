import { executionAsyncResource } from "node:async_hooks";
import { expect } from "chai";
import { describe, it } from "mocha";
import { keepTickShape } from "../../../../src/actors/runtime/shapes.ts";
import { collectGarbage } from "../../../support/garbage.ts";
import { keptOptimized } from "../../../support/optimized-code.ts";

const modules = `
  const { hash } = await import("node:crypto");
  const { CborReader } = await load("base/cbor/cbor-reader.js");
  const { CborWriter } = await load("base/cbor/cbor-writer.js");
  const { decode, encode } = await load("base/cbor/codec.js");
  const { keepCommonShapes } = await load("actors/runtime/shapes.js");
  const decoded = (bytes) => (decode(bytes), bytes);
`;

describe("the shapes that all actors keep", () => {
  it("keep code optimized that a collection drops otherwise", () => {
    const makers = {
      reader: "new CborReader(encode([1]))",
      writer: "new CborWriter(100)",
      decoded: "decoded(encode([1]))",
      native: 'hash("sha256", "", "buffer")',
      immediate: "setImmediate(() => {})",
    };
    expect(keptOptimized(modules, makers)).to.deep.equal([]);
    expect(keptOptimized(`${modules} keepCommonShapes();`, makers)).to.deep.equal(Object.keys(makers));
  });
});

describe("the shape of ticks", () => {
  it("is kept by a tick that outlives every collection", async () => {
    const kept = new WeakRef(await keepTickShape());
    const fleeting = new WeakRef(await tick());
    await collectGarbage();
    expect(fleeting.deref()).to.equal(undefined);
    expect(Reflect.ownKeys(kept.deref() ?? {})).to.deep.equal(Reflect.ownKeys(await tick()));
    const computedKeys = Reflect.ownKeys(await tick()).filter((key) => typeof key === "symbol");
    expect(computedKeys).to.have.lengthOf(process.versions.node.startsWith("20.") ? 2 : 3);
  });
});

function tick(): Promise<object> {
  return new Promise((resolve) => {
    process.nextTick(() => resolve(executionAsyncResource()));
  });
}
