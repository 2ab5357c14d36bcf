import { crc32 } from "node:zlib";
import { expect } from "chai";
import { describe, it } from "mocha";
import { keyName } from "../../../../src/kv/rows/keys.ts";
import { PackedRows } from "../../../../src/kv/rows/packed-rows.ts";
import type { Row, RowChange } from "../../../../src/kv/rows/row.ts";
import { bytes } from "../support.ts";

describe("packed rows", () => {
  it("are returned as they were added on every iteration, even if the source bytes change", () => {
    const rows = new PackedRows(Number.POSITIVE_INFINITY);
    const added: { key: Uint8Array; value: Uint8Array }[] = Array.from({ length: 3000 }, (_, at) => {
      // Some rows are larger than the shared buffers.
      const value = new Uint8Array(at % 1000 === 7 ? 1_100_000 : at % 70).fill(at);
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
    const textOf = ({ key, value }: RowChange): string => `${keyName(key)} ${value && crc32(value)}`;
    for (const _ of [1, 2]) expect([...rows].map(textOf)).to.deep.equal(added.map(textOf));
  });

  it("tell a deleted row from an empty one", () => {
    const rows = new PackedRows();
    for (const value of [null, bytes("")]) rows.add(bytes("k"), value);
    expect([...rows].map(({ value }) => value)).to.deep.equal([null, bytes("")]);
  });

  it("keep large values in order, without copying them", () => {
    const rows = new PackedRows();
    const values = [new Uint8Array(9000), bytes("v"), null, new Uint8Array(9000)];
    for (const value of values) rows.add(bytes("k"), value);
    expect(Array.from(rows.drain(), ({ value }, at) => value === values[at])).to.deep.equal([true, false, true, true]);
  });

  it("free each buffer while they are drained, and return copies", () => {
    const rows = new PackedRows<Row>(Number.POSITIVE_INFINITY);
    for (const fill of [1, 2, 3]) rows.add(bytes("k"), new Uint8Array(600_000).fill(fill));
    const views = [...rows];
    const held = (): number => views.filter(({ value }) => value.buffer.byteLength > 0).length;
    const drained = Array.from(rows.drain(), ({ value }) => ({ value, held: held() }));
    expect(drained.map((each) => `${each.value.at(-1)} ${each.held}`)).to.deep.equal(["1 3", "2 2", "3 1"]);
    expect(held()).to.equal(0);
    expect(() => [...rows]).to.throw("after their release");
  });
});
