/**
 * @module
 * Values as the console shows and edits them.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import { bytesOf } from "../../../../src/base/bytes.ts";
import { draftAs, draftOf, lineDraftOf, parseDraft } from "../../../../src/console/views/keys/model/draft.ts";
import { formatHexDump, indentJson, kindOf } from "../../../../src/console/views/keys/model/value-text.ts";

describe("the console's editor", () => {
  it("chooses the most readable format that hides nothing", () => {
    expect(draftOf(bytesOf("a\\b\n\tü\n"))).to.deep.equal({ format: "text", text: "a\\b\n\tü\n" });
    expect(draftOf(bytesOf("a\r\nb\r\n"))).to.deep.equal({ format: "crlf", text: "a\nb\n" });
    expect(draftOf(bytesOf("a\r\nb\n\\"))).to.deep.equal({ format: "escaped", text: "a\\r\nb\n\\\\" });
    expect(draftOf(bytesOf("\ufeffa\0"))).to.deep.equal({ format: "escaped", text: "\\xef\\xbb\\xbfa\\x00" });
    expect(draftOf(Uint8Array.of(0xff, 0))).to.deep.equal({ format: "hex", text: "ff 00" });
  });

  it("returns the same bytes from every format that it offers (seed 1)", () => {
    const random = new Random(1);
    const texts = ["\r", "\n", "\r\n", "\\", "x41", "r", "\0", "\t", "é", "😀", "\u202e", "\ufeff"];
    const parts = [...texts.map(bytesOf), Uint8Array.of(0xff), Uint8Array.of(0xe2, 0x80)];
    for (let round = 0; round < 500; round++) {
      const bytes = Uint8Array.from(Array.from({ length: random.below(6) }, () => [...random.pick(parts)]).flat());
      const converted = (["text", "crlf", "escaped", "hex"] as const).flatMap((format) => draftAs(format, bytes) ?? []);
      for (const { format, text } of [draftOf(bytes), ...converted])
        expect(parseDraft({ format, text: text.replace(/\r\n?/g, "\n") })).to.deep.equal({ bytes });
      const line = lineDraftOf(bytes);
      expect(parseDraft({ ...line, text: line.text.replace(/[\r\n]/g, "") })).to.deep.equal({ bytes });
    }
  });

  it("rejects text that stands for no bytes", () => {
    for (const text of ["a", "0g", "0x00"]) expect(parseDraft({ format: "hex", text })).to.have.key("problem");
    for (const text of ["\\", "\\q", "\\x4", "\\é"])
      expect(parseDraft({ format: "escaped", text })).to.have.key("problem");
    expect(parseDraft({ format: "text", text: "\ud800" })).to.have.key("problem");
  });
});

describe("the console's view of a value", () => {
  it("distinguishes JSON, text and binary values", () => {
    const kinds = [' {"a":1}', "[1", "12", "", "a\0"].map((text) => kindOf(bytesOf(text)));
    expect(kinds).to.deep.equal(["json", "text", "text", "text", "binary"]);
    expect(kindOf(Uint8Array.of(0xff))).to.equal("binary");
  });

  it("indents JSON as JSON.stringify does", () => {
    const value = { a: [1, {}, [], [[null]]], 'b"\\': "{[, :]}\\", c: { d: true } };
    expect(indentJson(JSON.stringify(value, null, "\t"), 1_000)).to.equal(JSON.stringify(value, null, 2));
  });

  it("keeps large numbers, the order of names, and repeated names", () => {
    const json = '{"2":12345678901234567890,"1":1.0,"1":"\\u0041"}';
    expect(indentJson(json, 1_000).replace(/\s/g, "")).to.equal(json);
  });

  it("bounds the indented text of long and of deep JSON", () => {
    expect(indentJson(JSON.stringify(Array(10_000).fill(1)), 100).length).to.be.within(101, 110);
    const deep = "[".repeat(1_000) + "]".repeat(1_000);
    expect(indentJson(deep, 1_000_000)).to.equal(deep);
  });

  it("dumps bytes with their offsets", () => {
    expect(formatHexDump(bytesOf("0123456789abcdef<\n")).split("\n")[1]).to.equal(`000010  ${"3c 0a".padEnd(47)}  <.`);
  });
});
