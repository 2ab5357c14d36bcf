import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { parseJsonText } from "../../../../src/base/json/parse.ts";

const word = "unexpected word or character; a string needs double quotes";
const trailingComma = "a comma stands before the closing bracket";
const openString = "the string has no closing quote on its line";
const faults: readonly (readonly [what: string, text: string, line: number, column: number, reason: string])[] = [
  ["a trailing comma in an object", '{\n  "a": 1,\n}', 2, 9, trailingComma],
  ["a trailing comma in a list", '{"a": [1, 2, ]}', 1, 12, trailingComma],
  ["a comment", '{\r\n  // why\r\n  "a": 1}', 2, 3, "JSON has no comments"],
  ["a comment of several lines", '{"a": /* why */ 1}', 1, 7, "JSON has no comments"],
  ["a comment as in YAML", '# why\n{"a": 1}', 1, 1, word],
  ["single quotes", "{'a': 1}", 1, 2, word],
  ["typographic quotes", "{“a”: 1}", 1, 2, word],
  ["a name without quotes", "{a: 1}", 1, 2, word],
  ["a number as a name", "{1: 1}", 1, 2, "a name in double quotes is expected"],
  ["a text without quotes", '{"a": hello}', 1, 7, word],
  ["a word of Python", '{"a": True}', 1, 7, word],
  ["NaN", '{"a": NaN}', 1, 7, "JSON has neither NaN nor Infinity"],
  ["Python's negative infinity", '{"a": -Infinity}', 1, 7, "JSON has neither NaN nor Infinity"],
  ["code in Markdown", '```json\n{"a": 1}\n```', 1, 1, word],
  ["a missing comma", '{"a": 1\n "b": 2}', 2, 2, "a comma is expected"],
  ["a missing colon", '{"a" 1}', 1, 6, "a colon is expected"],
  ["a missing value", '{"a": }', 1, 7, "a value is expected"],
  ["two commas", "[1,,2]", 1, 4, "a value is expected"],
  ["a path of Windows", '{"a": "C:\\data"}', 1, 7, "the string has an invalid escape; write a backslash as \\\\"],
  [
    "a short escape",
    '"C:\\users"',
    1,
    1,
    "the string has a \\u without four hexadecimal digits; write a backslash as \\\\",
  ],
  ["a line break in a text", '{"a": "b\nc"}', 1, 7, openString],
  [
    "a tab in a text",
    '{"a": "b\tc"}',
    1,
    7,
    "the string has a tab or another control character; write it as an escape, such as \\t",
  ],
  ["a hexadecimal number", '{"a": 0x1f}', 1, 8, word],
  ["a number without its zero", '{"a": .5}', 1, 7, word],
  ["a number without its fraction", '{"a": 5.}', 1, 7, "the number is incomplete"],
  ["a text that is cut off", '{"a": "b', 1, 7, openString],
  ["an object that is cut off", '{"a": [1]\n', 2, 1, "a closing } is expected; the text may have been cut off"],
  ["a list that is cut off", '{"a": [1', 1, 9, "a closing ] is expected; the text may have been cut off"],
  ["a list that is cut off after a comma", "[1,", 1, 4, "a value is expected; the text may have been cut off"],
  ["the wrong bracket", '{"a": [1}', 1, 9, "a comma is expected"],
  ["a second value", '{"a": 1}\n{"a": 2}', 2, 1, "something follows the end of the JSON"],
  ["a no-break space", '{\u00a0"a": 1}', 1, 2, word],
  ["nothing", " \n", 2, 1, "a value is expected"],
];

function whyOf(text: string, searchedMax?: number): string | undefined {
  const parsed = parseJsonText(text, searchedMax);
  return parsed.kind === "fault" ? parsed.why : undefined;
}

describe("JSON", () => {
  for (const [what, text, line, column, reason] of faults) {
    it(`is not ${what}, and says where and why`, () => {
      expect(whyOf(text)).to.equal(`line ${line}, column ${column}: ${reason}`);
    });
  }

  it("has a known cause whenever it cannot be parsed", async () => {
    const characters = [
      ..."{}[],:\"\\ \n\t/*#'0123456789.-+eEtrufalsn".split(""),
      "true",
      '"a"',
      '"a":',
      "\u0085",
      "\ud800",
      "é",
    ];
    const noise = fc.string({ unit: fc.constantFrom(...characters), maxLength: 12 });
    const damaged = fc.tuple(fc.json(), fc.nat(), fc.nat(3), noise).map(([json, at, cut, more]) => {
      const from = at % (json.length + 1);
      return json.slice(0, from) + more + json.slice(from + cut);
    });
    await fc.assert(
      fc.property(fc.oneof(noise, fc.json(), damaged), (text) => {
        if (isJson(text)) expect(whyOf(text)).to.equal(undefined);
        else expect(whyOf(text)).to.match(/^line \d+, column \d+: (?!the error is here|it cannot be parsed)/);
      }),
      { numRuns: 5_000 },
    );
  });

  it("is searched for an error only to a bounded depth", () => {
    expect(whyOf("[".repeat(1_000_000))).to.equal(
      "line 1, column 1001: objects and arrays are nested more than 1000 deep",
    );
    expect(whyOf(`[${"[],".repeat(2000)}x]`)).to.equal(`line 1, column 6002: ${word}`);
    expect(whyOf("[".repeat(2000) + "]".repeat(2000))).to.equal(undefined);
  });

  it("is searched only to a bounded length, and the cut is never the cause", () => {
    expect(whyOf(`"${"\\\\".repeat(500_000)}`)).to.equal(`line 1, column 1: ${openString}`);
    expect(whyOf(`${" ".repeat(2 ** 21)}x`)).to.equal(`line 1, column ${2 ** 20 + 1}: the error is here or later`);
    const text = '{"a": [true, -1.5e3, "\\u00e9\\n"], "b": null} x';
    for (let cut = 0; cut < text.length; cut++) expect(whyOf(text, cut), `${cut}`).to.match(/here or later$/);
    expect(whyOf(`[x, ${text}`, 8)).to.equal(`line 1, column 2: ${word}`);
  });

  it("is searched to its end on request, but not through a token of megabytes", () => {
    const long = `[${`"${"a".repeat(1021)}",`.repeat(3 * 1024)}x]`;
    expect(whyOf(long, long.length)).to.equal(`line 1, column ${3 * 2 ** 20 + 2}: ${word}`);
    const spaces = `{"a":${" ".repeat(2 ** 22)}x`;
    expect(whyOf(spaces, spaces.length)).to.equal(`line 1, column ${2 ** 21 + 1}: the error is here or later`);
    const escapes = `{"a":"${'\\"'.repeat(2 ** 21)}`;
    expect(whyOf(escapes, escapes.length)).to.equal("line 1, column 6: the error is here or later");
  });
});

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
