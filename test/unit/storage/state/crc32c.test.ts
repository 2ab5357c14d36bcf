import { createHash } from "node:crypto";
import { expect } from "chai";
import { describe, it } from "mocha";
import { crc32c } from "../../../../src/storage/state/verify/crc32c.ts";

describe("CRC-32C", () => {
  // RFC 3720, B.4, and the check value of the catalogue of parametrised CRC algorithms.
  const known: readonly (readonly [string, Uint8Array, number])[] = [
    ["32 bytes of zeros", new Uint8Array(32), 0x8a9136aa],
    ["32 bytes of ones", new Uint8Array(32).fill(0xff), 0x62a8ab43],
    ["32 rising bytes", Uint8Array.from({ length: 32 }, (_, at) => at), 0x46dd794e],
    ["nine digits", new TextEncoder().encode("123456789"), 0xe3069283],
    ["nothing", new Uint8Array(0), 0],
  ];
  for (const [what, bytes, sum] of known)
    it(`matches the standard for ${what}`, () => {
      expect(crc32c(bytes)).to.equal(sum);
    });

  it("matches the bitwise definition for long inputs, around each length at which the method changes", () => {
    const bytes = createHash("shake128", { outputLength: 300_000 }).digest().subarray(3);
    const edges = [4096, 65_536, 131_072, 131_072 + 4096, 262_144, 290_000];
    let sum = -1;
    for (const [length, byte] of bytes.entries()) {
      if (edges.some((edge) => Math.abs(edge - length) <= 9))
        expect(crc32c(bytes.subarray(0, length)), `${length} bytes`).to.equal(~sum >>> 0);
      sum ^= byte;
      for (let bit = 0; bit < 8; bit++) sum = (sum >>> 1) ^ ((sum & 1) * 0x82f63b78);
    }
  });
});
