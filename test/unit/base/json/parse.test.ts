import { expect } from "chai";
import fc from "fast-check";
import { describe, it } from "mocha";
import { findSyntaxError, parseJsonText } from "../../../../src/base/json/parse.ts";

const faults: readonly (readonly [what: string, text: string, why: RegExp])[] = [
  ["a trailing comma in an object", '{\n  "a": 1,\n}', /^line 2, column 9: a comma stands before the closing }/],
  ["a trailing comma in a list", '{"a": [1, 2, ]}', /^line 1, column 12: a comma stands before the closing ]/],
  ["a comment", '{\r\n  // why\r\n  "a": 1}', /^line 2, column 3: JSON has no comments$/],
  ["a comment of several lines", '{"a": /* why */ 1}', /^line 1, column 7: JSON has no comments$/],
  ["a comment as in YAML", '# why\n{"a": 1}', /^line 1, column 1: JSON has no comments$/],
  ["single quotes", "{'a': 1}", /^line 1, column 2: strings and names need double quotes \("\), not '$/],
  ["typographic quotes", "{“a”: 1}", /^line 1, column 2: strings and names need double quotes \("\), not “$/],
  ["a name without quotes", "{a: 1}", /^line 1, column 2: a name needs double quotes$/],
  ["a text without quotes", '{"a": hello}', /^line 1, column 7: hello is not a value: a string needs double quotes$/],
  ["a word of Python", '{"a": True}', /^line 1, column 7: True is written true$/],
  ["a number that is none", '{"a": NaN}', /^line 1, column 7: JSON has no NaN$/],
  ["Python's negative infinity", '{"a": -Infinity}', /^line 1, column 7: JSON has no -Infinity$/],
  ["code in Markdown", '```json\n{"a": 1}\n```', /^line 1, column 1: the marks around code in Markdown are no JSON$/],
  ["a missing comma", '{"a": 1\n "b": 2}', /^line 2, column 2: a comma is missing before this$/],
  ["a missing colon", '{"a" 1}', /^line 1, column 6: a colon is missing/],
  ["a missing value", '{"a": }', /^line 1, column 7: a value is missing before this }$/],
  ["two commas", "[1,,2]", /^line 1, column 4: a value is missing before this ,$/],
  ["a path of Windows", '{"a": "C:\\data"}', /^line 1, column 10: a backslash in a text is written \\\\$/],
  ["a line break in a text", '{"a": "b\nc"}', /^line 1, column 9: the line ends within a text/],
  ["a tab in a text", '{"a": "b\tc"}', /^line 1, column 9: a tab in a text is written \\t$/],
  ["a hexadecimal number", '{"a": 0x1f}', /^line 1, column 7: 0x1f is not a number/],
  ["a number without its zero", '{"a": .5}', /^line 1, column 7: \.5 is not a number/],
  ["a text that is cut off", '{"a": "b', /^line 1, column 7: the text that begins here has no closing quote/],
  ["an object that is cut off", '{"a": [1,\n', /^line 2, column 1: it ends here, and a \[ is still open/],
  ["the wrong bracket", '{"a": [1}', /^line 1, column 9: this } is where the ] for a \[ is expected$/],
  ["a second value", '{"a": 1}\n{"a": 2}', /^line 2, column 1: something follows the end of the JSON$/],
  ["a space that is none", '{\u00a0"a": 1}', /^line 1, column 2: the character U\+00A0 is no white space in JSON$/],
  ["nothing", " \n", /^line 2, column 1: there is nothing in it$/],
];

describe("JSON", () => {
  for (const [what, text, why] of faults) {
    it(`is not ${what}, and says where and why`, () => {
      const parsed = parseJsonText(text);
      expect(parsed.kind === "fault" ? parsed.why : parsed).to.match(why);
    });
  }

  it("has a fault exactly when it cannot be parsed", () => {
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
    fc.assert(
      fc.property(fc.oneof(noise, fc.json(), damaged), (text) => {
        expect(findSyntaxError(text) === undefined).to.equal(isJson(text));
      }),
      { numRuns: 5_000 },
    );
  });

  it("is read in one pass, however deep or long it is", () => {
    const deep = "[".repeat(1_000_000);
    expect(findSyntaxError(deep)?.why).to.match(/still open/);
    expect(findSyntaxError(`"${"\\\\".repeat(500_000)}`)?.why).to.match(/no closing quote/);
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
