import { expect } from "chai";
import { describe, it } from "mocha";
import { bytesOf } from "../../../../src/base/bytes.ts";
import { TextSearch } from "../../../../src/client/inspect/search.ts";

const isIn = (text: string, within: string): boolean => new TextSearch(text).isIn(bytesOf(within));

function wordsOf(letters: readonly string[], lengthMax: number): string[] {
  if (lengthMax === 0) return [""];
  return ["", ...wordsOf(letters, lengthMax - 1).flatMap((word) => letters.map((letter) => word + letter))];
}

describe("TextSearch", () => {
  it("agrees with includes on all short words", () => {
    const words = wordsOf(["a", "B", "c"], 7).map((word) => ({ word, bytes: bytesOf(word) }));
    for (const text of wordsOf(["A", "b"], 5)) {
      const search = new TextSearch(text);
      const wrong = words.find(
        ({ word, bytes }) => search.isIn(bytes) !== word.toLowerCase().includes(text.toLowerCase()),
      );
      expect(wrong?.word, text).to.equal(undefined);
    }
  });

  it("finds the offset of the first match", () => {
    const offsets = ["aab", "xaaAB aab", "aa"].map((within) => new TextSearch("aab").indexIn(bytesOf(within)));
    expect(offsets).to.deep.equal([0, 2, -1]);
  });

  it("takes the text literally, and ignores only ASCII case", () => {
    expect([isIn("a.*[", "xA.*[y"), isIn("Über", "ÜBER")]).to.deep.equal([true, true]);
    expect([isIn("a.c", "abc"), isIn("über", "Über"), isIn("[@", "{`"), isIn("k", "\u212a")]).to.not.include(true);
  });

  it("searches names and values of any bytes, but not across both", () => {
    const item = { key: bytesOf("name"), value: Uint8Array.of(0x58, 0xff, 0, 0x59, 0x5a) };
    const found = ["AM", "yz", "ex", "\ufffd"].map((text) => new TextSearch(text).matches(item));
    expect(found).to.deep.equal([true, true, false, false]);
  });

  it("reads each byte at most twice", () => {
    let reads = 0;
    const counted = new Proxy(bytesOf("a".repeat(5_000)), {
      get(bytes, name): unknown {
        if (name !== "length") reads += 1;
        return Reflect.get(bytes, name);
      },
    });
    expect(new TextSearch(`${"a".repeat(100)}b${"a".repeat(100)}`).isIn(counted)).to.equal(false);
    expect(reads).to.be.at.most(10_000);
  });
});
