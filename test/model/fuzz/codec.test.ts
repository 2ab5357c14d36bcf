import { expect } from "chai";
import { describe, it } from "mocha";
import { decodeUntrusted } from "../../../src/base/cbor/codec.ts";
import { CodecError } from "../../../src/base/cbor/codec-error.ts";
import { defaultCodecLimits } from "../../../src/base/cbor/well-formed.ts";
import { durationOf } from "./duration.ts";
import { hangMs } from "./target.ts";

function rejectedOrParsed<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch (error) {
    if (error instanceof CodecError) return undefined;
    throw error;
  }
}

describe("hostile CBOR", () => {
  it("as large as a frame may be takes less than 50 ms to reject or decode", () => {
    const frameBytes = 16 * 1024 * 1024;
    for (const fill of [0x00, 0x20, 0x40, 0x60, 0x80, 0x81, 0xa0, 0xf6, 0xff]) {
      const bytes = new Uint8Array(frameBytes).fill(fill);
      bytes.set([0x9a, 0x00, 0xff, 0xff, 0xfb]);
      const tookMs = durationOf(() => rejectedOrParsed(() => decodeUntrusted(bytes, defaultCodecLimits)), hangMs);
      expect(tookMs, `a list of ${fill}`).to.be.below(hangMs);
    }
    for (const item of [0x00, 0x60, 0x80, 0xa0]) {
      const bytes = new Uint8Array(defaultCodecLimits.itemsMax + 2).fill(item);
      bytes.set([0x99, 0xff, 0xff]);
      const most = bytes.subarray(0, 3 + 0xffff);
      const tookMs = durationOf(() => rejectedOrParsed(() => decodeUntrusted(most, defaultCodecLimits)), hangMs);
      expect(tookMs, `as many items as allowed of ${item}`).to.be.below(hangMs);
    }
  }).timeout(60_000);
});
