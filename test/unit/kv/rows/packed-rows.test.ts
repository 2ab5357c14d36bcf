import { expect } from "chai";
import { describe, it } from "mocha";
import { PackedRows } from "../../../../src/kv/rows/packed-rows.ts";
import { bytes } from "../support.ts";

describe("packed rows", () => {
  it("are returned as they were added on every iteration, even if the source bytes change", () => {
    const rows = new PackedRows();
    const added: { key: Uint8Array; value: Uint8Array }[] = Array.from({ length: 3000 }, (_, at) => {
      // Some rows are larger than the shared buffers.
      const value = new Uint8Array(at % 1000 === 7 ? 100_000 : at % 70).fill(at);
      return { key: bytes(`key ${at}`), value };
    });
    added.push({ key: bytes(""), value: bytes("") });
    for (const { key, value } of added) {
      const [ownKey, ownValue] = [Uint8Array.from(key), Uint8Array.from(value)];
      rows.add(ownKey, ownValue);
      ownKey.fill(0);
      ownValue.fill(0);
    }
    expect(rows.length).to.equal(added.length);
    for (const _ of [1, 2]) expect([...rows]).to.deep.equal(added);
  });
});
