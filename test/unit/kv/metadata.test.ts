import { crc32 } from "node:zlib";
import { expect } from "chai";
import { describe, it } from "mocha";
import { machineLimits } from "../../../src/kv/limits.ts";
import { readMetadata } from "../../../src/kv/metadata.ts";
import type { Result } from "../../../src/kv/result.ts";
import { type MetadataSpace, rowPrefixes } from "../../../src/kv/rows/keys.ts";
import { bytes, command, Rows, text } from "./support.ts";

function change(rows: Rows, name: string, value: string | null, space: MetadataSpace = "caches"): Result | undefined {
  const item = { space, name: bytes(name), value: value === null ? null : bytes(value), expected: "any" } as const;
  return rows.apply([command({ kind: "metadata", ...item })]).results[0]?.result;
}

function namesIn(rows: Rows): string[] {
  return readMetadata(rows, crc32).map(({ space, name }) => `${space} ${text(name)}`);
}

const full = { kind: "metadataRejected", reason: "full" };
const made = { kind: "metadataItemChanged", existed: false };

describe("cluster metadata items", () => {
  it("use no revision, and are listed by kind and name", () => {
    const rows = new Rows();
    for (const name of ["b", "a", "ab"]) expect(change(rows, name, "1")).to.deep.equal(made);
    change(rows, "a", "1", "tokens");
    expect(rows.meta.revision).to.equal(0);
    expect(namesIn(rows)).to.deep.equal(["tokens a", "caches a", "caches ab", "caches b"]);
    expect(change(rows, "ab", null)).to.deep.equal({ kind: "metadataItemChanged", existed: true });
    expect(namesIn(rows)).to.deep.equal(["tokens a", "caches a", "caches b"]);
  });

  it("are limited in number per kind, and can always be shrunk or deleted", () => {
    const rows = new Rows({ ...machineLimits, metadataItemsMax: 2 });
    change(rows, "a", "1");
    change(rows, "b", "1");
    expect(change(rows, "c", "1")).to.deep.equal(full);
    expect(change(rows, "c", "1", "tokens")).to.deep.equal(made);
    expect(change(rows, "a", "12")).to.deep.equal({ kind: "metadataItemChanged", existed: true });
    change(rows, "b", null);
    expect(change(rows, "c", "1")).to.deep.equal(made);
  });

  it("are limited in bytes", () => {
    const rows = new Rows({ ...machineLimits, metadataBytesMax: 10 });
    expect(change(rows, "a", "12345")).to.deep.equal(made);
    expect(change(rows, "b", "12345")).to.deep.equal(full);
    expect(change(rows, "a", "1234567890")).to.deep.equal(full);
    change(rows, "a", "1234");
    expect(change(rows, "b", "1234")).to.deep.equal(made);
  });

  it("do not verify with a flipped bit", () => {
    for (const prefix of [rowPrefixes.metadata, rowPrefixes.metadataNames]) {
      const rows = new Rows();
      change(rows, "a", "1");
      for (const { key, value } of rows.rows.values()) if (key[0] === prefix) value[value.byteLength - 1] = 0xff;
      expect(() => readMetadata(rows, crc32)).to.throw("the checksum of a metadata item is wrong");
    }
  });
});
