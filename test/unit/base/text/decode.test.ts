import { expect } from "chai";
import { describe, it } from "mocha";
import { decodeText } from "../../../../src/base/text/decode.ts";

const text = '{"a": "é\u{1f333}"}';
const littleEndian = (content: string): Buffer => Buffer.from(content, "utf16le");
const bigEndian = (content: string): Buffer => littleEndian(content).swap16();

function whyOf(bytes: Uint8Array, allowsNul = false): string | undefined {
  const decoded = decodeText(bytes, { allowsNul });
  return decoded.kind === "fault" ? decoded.why : undefined;
}

describe("a file's bytes", () => {
  it("are UTF-8, with a byte order mark or without", () => {
    for (const saved of [text, `\ufeff${text}`])
      expect(decodeText(Buffer.from(saved))).to.deep.equal({ kind: "text", text, isUtf8: true });
    expect(decodeText(new Uint8Array(0))).to.deep.equal({ kind: "text", text: "", isUtf8: true });
  });

  it("are UTF-16 only with a byte order mark", () => {
    for (const encode of [littleEndian, bigEndian]) {
      expect(decodeText(encode(`\ufeff${text}`))).to.deep.equal({ kind: "text", text, isUtf8: false });
      expect(whyOf(encode("A=1"))).to.match(/^line 1, column [12]: .*UTF-16 without a byte order mark/);
      expect(whyOf(encode(`\ufeff${text}`).subarray(0, -1))).to.include("half a character");
    }
  });

  it("are rejected at the first byte that is not UTF-8", () => {
    const positions = {
      '{\n  "ok": "\xef\xbf\xbd",\n  "name": "Jos\xe9"}': "line 3, column 15",
      "\xef\xbb\xbfa\xff": "line 1, column 2",
      "a\xefb": "line 1, column 2",
      "a\xef\xbf": "line 1, column 2",
    };
    for (const [bytes, position] of Object.entries(positions))
      expect(whyOf(Buffer.from(bytes, "latin1"))).to.equal(`${position}: a byte is not UTF-8; save the text as UTF-8`);
  });

  it("may have a NUL on request, but are never UTF-32", () => {
    expect(whyOf(Buffer.from("a\0"), true)).to.equal(undefined);
    expect(whyOf(Buffer.from("fffe000061000000", "hex"), true)).to.include("UTF-32");
  });
});
