import { expect } from "chai";
import { describe, it } from "mocha";
import { decodeJsonText } from "../../../../src/base/json/text.ts";

const json = '{"a": "é\u{1f333}"}';

function wide(text: string, { mark, big }: { readonly mark: boolean; readonly big: boolean }): Buffer {
  const bytes = Buffer.from(mark ? `\ufeff${text}` : text, "utf16le");
  return big ? bytes.swap16() : bytes;
}

describe("bytes as JSON text", () => {
  it("are UTF-8, with a byte-order mark or without", () => {
    const expected = { kind: "text", text: json, encoding: "UTF-8" };
    expect(decodeJsonText(Buffer.from(json))).to.deep.equal(expected);
    expect(decodeJsonText(Buffer.from(`\ufeff${json}`))).to.deep.equal(expected);
  });

  for (const mark of [true, false]) {
    for (const big of [true, false]) {
      it(`are UTF-16, ${big ? "big" : "little"}-endian, ${mark ? "with" : "without"} a mark`, () => {
        const expected = { kind: "text", text: json, encoding: "UTF-16" };
        expect(decodeJsonText(wide(json, { mark, big }))).to.deep.equal(expected);
      });
    }
  }

  it("report the position where they are neither", () => {
    const latin1 = Buffer.from('{\n  "ok": "\u00ef\u00bf\u00bd",\n  "name": "Jos\u00e9"}', "latin1");
    const why = "line 3, column 15: the byte 0xe9 is not UTF-8; save the text as UTF-8";
    expect(decodeJsonText(latin1)).to.deep.equal({ kind: "fault", why });
    expect(decodeJsonText(wide(json, { mark: true, big: false }).subarray(0, -1)).kind).to.equal("fault");
    expect(decodeJsonText(new Uint8Array(0))).to.deep.equal({ kind: "text", text: "", encoding: "UTF-8" });
  });
});
