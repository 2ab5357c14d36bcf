import { stripVTControlCharacters } from "node:util";
import { expect } from "chai";
import { describe, it } from "mocha";
import { bytesOf } from "../../../../src/base/bytes.ts";
import { changeText } from "../../../../src/cli/io/print-change.ts";

describe("the text of a planned change", () => {
  const update = { action: "update", key: bytesOf("a/b"), before: bytesOf("1\n2"), after: bytesOf("") } as const;

  it("has values only on request", () => {
    expect(changeText("simple", update, false)).to.equal("update a/b\n");
    expect(stripVTControlCharacters(changeText("simple", update, true))).to.equal("update a/b\n  - 1\n  - 2\n  + \n");
    expect(changeText("json", update, false)).to.equal('{"action":"update","key":"a/b"}\n');
    expect(changeText("json", update, true)).to.equal('{"action":"update","key":"a/b","before":"1\\n2","after":""}\n');
  });

  it("omits the common first and last lines only on request", () => {
    const cases = [
      ["a\nb\nc", "a\nB\nc", "  - b\n  + B\n"],
      ["a\nb\nc", "A\nb\nC", "  - a\n  - b\n  - c\n  + A\n  + b\n  + C\n"],
      ["a\na", "a\na\na", "  + a\n"],
      ["a\nb", "b", "  - a\n"],
      ["a", "a\n", "  + \n"],
      ["\ufeffa\nb", "a\nb", "  - \ufeffa\n  + a\n"],
      [Uint8Array.of(255), "base64:/w==", "  - base64:/w==\n  + base64:/w==\n"],
    ] as const;
    for (const [before, after, lines] of cases) {
      const change = { ...update, before: bytesOf(before), after: bytesOf(after) };
      expect(stripVTControlCharacters(changeText("simple", change, true, true))).to.equal(`update a/b\n${lines}`);
    }
    const whole = changeText("simple", { ...update, after: bytesOf("1\n3") }, true);
    expect(stripVTControlCharacters(whole)).to.equal("update a/b\n  - 1\n  - 2\n  + 1\n  + 3\n");
  });

  it("escapes control characters, also in a pipe", () => {
    const text = "\u001b[2J\u009b\u202e\r";
    const change = { action: "create", key: bytesOf(`${text}\n`), after: bytesOf(text) } as const;
    const escaped = "\\u001b[2J\\u009b\\u202e\\r";
    expect(changeText("simple", change, true))
      .to.include(`create ${escaped}\\n\n`)
      .and.include(`+ ${escaped}`);
    expect(changeText("json", change, true)).to.equal(
      `{"action":"create","key":"${escaped}\\n","after":"${escaped}"}\n`,
    );
  });

  it("has other bytes than UTF-8 in base64", () => {
    const change = { action: "delete", key: Uint8Array.of(255), before: Uint8Array.of(254) } as const;
    expect(changeText("simple", change, true))
      .to.include("delete base64:/w==\n")
      .and.include("- base64:/g==");
    expect(changeText("json", change, true)).to.equal('{"action":"delete","keyBase64":"/w==","beforeBase64":"/g=="}\n');
  });
});
