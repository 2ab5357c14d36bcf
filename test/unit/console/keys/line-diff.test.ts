/**
 * @module
 * The lines that the console marks as changed.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import { bytesOf } from "../../../../src/base/bytes.ts";
import { diffExcerptOf, diffOf, type LineDiff } from "../../../../src/console/views/keys/model/line-diff.ts";

const limits = { context: 1, runMax: 3, linesMax: 20, lengthMax: 40 };
const signs = { same: " ", removed: "-", added: "+", gap: ":" };

function diff(before: string | undefined, after: string | undefined): LineDiff {
  const [old, next] = [before, after].map((text) => (text === undefined ? undefined : bytesOf(text)));
  return diffOf(old, next) ?? expect.fail("text counts as binary");
}

function marked(before: string | undefined, after: string | undefined): string[] {
  return diffExcerptOf(diff(before, after), limits).lines.map(({ kind, text }) => signs[kind] + text);
}

describe("the console's changed lines", () => {
  it("marks each change, with its context", () => {
    const lines = marked("a\nb\nc\nd\ne\nf\ng\n", "a\nb\nC\nd\ne\nf\ng\nh\n");
    expect(lines).to.deep.equal([":", " b", "-c", "+C", " d", ":", " g", "+h"]);
  });

  it("shows a creation, a deletion, and a change of a line end", () => {
    expect([marked(undefined, "a\n"), marked("", undefined), marked("a", "a")]).to.deep.equal([["+a"], ["-"], []]);
    expect(marked("a", "a\n")).to.deep.equal([" a", "+"]);
    expect(marked("a\r\n", "a\n")).to.deep.equal(["-a\r", "+a"]);
  });

  it("indents JSON of one line, unless only its white space differs", () => {
    expect(marked('{"a":1,"b":2}', '{"a":1,"b":3}').slice(2, 4)).to.deep.equal(['-  "b": 2', '+  "b": 3']);
    expect(marked("[1,2]", "[1, 2]")).to.deep.equal(["-[1,2]", "+[1, 2]"]);
  });

  it("shows where a long line differs", () => {
    const [start, lead] = ["x".repeat(500), "y".repeat(16)];
    expect(marked(`${start}${lead}1`, `${start}${lead}2`)).to.deep.equal([`-…${lead}1`, `+…${lead}2`]);
  });

  it("does not compare binary values", () => {
    for (const byte of [0, 0xff]) expect(diffOf(bytesOf("a"), Uint8Array.of(byte))).to.equal(undefined);
  });

  it("finds distant changes in a large value, and gives up on a rewritten one", () => {
    const lines = Array.from({ length: 50_000 }, (_, at) => String(at));
    const edited = lines.with(10, "x").with(49_000, "y");
    const changes = marked(lines.join("\n"), edited.join("\n")).filter((line) => /^[-+]/.test(line));
    expect(changes).to.deep.equal(["-10", "+x", "-49000", "+y"]);
    const rewritten = diff(lines.join("\n"), lines.toReversed().join("\n"));
    expect(rewritten.isCoarse).to.equal(true);
    expect(diffExcerptOf(rewritten, limits).omitted).to.equal(100_000 - 6);
  });

  it("accounts for every line of both values", () => {
    const random = new Random(1);
    const draw = (): string[] => Array.from({ length: 1 + random.below(12) }, () => random.pick(["a", "b", "c"]));
    for (let round = 0; round < 300; round++) {
      const [before, after] = [draw(), draw()];
      const { runs } = diff(before.join("\n"), after.join("\n"));
      const without = (other: string): string[] => runs.flatMap(({ kind, lines }) => (kind === other ? [] : lines));
      expect([without("added"), without("removed")]).to.deep.equal([before, after]);
    }
  });
});
