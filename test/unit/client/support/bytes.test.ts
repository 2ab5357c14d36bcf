import { expect } from "chai";
import { describe, it } from "mocha";
import { textOf } from "../../../../src/base/bytes.ts";
import { parseItem } from "../../../../src/client/api/item.ts";

describe("the bytes of a parsed item", () => {
  it("fill a buffer of their own, which later items leave alone", () => {
    const texts = [0, 1, 63, 64, 65, 3071, 3072, 3073, 4096, 4097].flatMap((length) =>
      ["a", "\x80", "š", "€", "😀", "\ud800"].flatMap((last) => [last.repeat(length), "a".repeat(length) + last]),
    );
    const head = { createRevision: 1, modRevision: 1, version: 1 };
    const items = texts.map((key) => parseItem({ ...head, key, valueBase64: Buffer.from(key).toString("base64") }));
    for (const [at, { key, value }] of items.entries())
      for (const { buffer } of [key, value])
        expect(Buffer.from(buffer).equals(Buffer.from(texts[at] ?? "")), `text ${at}`).to.equal(true);
  });

  it("decode as text after others have failed to", () => {
    expect(() => textOf(Uint8Array.of(0xe2, 0x82))).to.throw(TypeError);
    expect(textOf(Buffer.from("\ufeffa"))).to.equal("\ufeffa");
  });
});
