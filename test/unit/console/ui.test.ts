import { expect } from "chai";
import { describe, it } from "mocha";
import { formatBytes, formatDuration, formatRelative, formatTime } from "../../../src/client/inspect/format.ts";
import { hrefOf, parseRoute } from "../../../src/console/ui/route.ts";
import { segmentsOf, visibleText } from "../../../src/console/ui/visible-text.ts";

describe("the console's visible text", () => {
  it("leaves ordinary text and markup as they are", () => {
    for (const text of ["a b/ü/日本/😀", "<b>&amp;</b>"])
      expect(segmentsOf(Buffer.from(text))).to.deep.equal([{ text, isEscape: false }]);
  });

  it("escapes controls, bidirectional overrides and invisible characters", () => {
    expect(visibleText("a\0\n\u202eb\u200b\u00a0\u3164")).to.equal("a\\x00\\n\\u{202e}b\\u{200b}\\u{a0}\\u{3164}");
    expect(visibleText(Buffer.from("\ufeffa"))).to.equal("\\u{feff}a");
  });

  it("escapes each byte that is not UTF-8, and keeps the text around it", () => {
    expect(visibleText(Uint8Array.of(0x61, 0xff, 0xc3, 0xbc, 0xe2, 0x62, 0xc3))).to.equal("a\\xffü\\xe2b\\xc3");
  });

  it("keeps emoji whole, also beside bytes that are not UTF-8", () => {
    const scotland = "\u{1f3f4}\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}";
    for (const text of ["❤️", "👨‍👩‍👧‍👦", "👩🏽‍❤️‍💋‍👨🏿", "🏳️‍🌈", "1️⃣", "🇳🇴", scotland]) {
      expect(segmentsOf(text)).to.deep.equal([{ text, isEscape: false }]);
      expect(visibleText(Uint8Array.of(0xff, ...Buffer.from(text)))).to.equal(`\\xff${text}`);
    }
  });

  it("escapes selectors, joiners and tags that belong to no emoji", () => {
    expect(visibleText("a\ufe0f1\ufe0f😀\u200db")).to.equal("a\\u{fe0f}1\\u{fe0f}😀\\u{200d}b");
    expect(visibleText("❤\ufe0f\ufe0f🏴\u{e0061}\u{e007f}")).to.equal("❤\ufe0f\\u{fe0f}🏴\\u{e0061}\\u{e007f}");
  });

  it("escapes spaces at the ends of one line, but not at a cut", () => {
    expect(["  a b ", " ", Buffer.from(" a ")].map(visibleText)).to.deep.equal([
      "\\x20\\x20a b\\x20",
      "\\x20",
      "\\x20a\\x20",
    ]);
    for (const segments of [segmentsOf(" a ", true), segmentsOf(" a ", false, { start: true, end: true })])
      expect(segments).to.deep.equal([{ text: " a ", isEscape: false }]);
  });

  it("tells an escape from text that looks like one", () => {
    expect(segmentsOf("\\n\n")).to.deep.equal([
      { text: "\\n", isEscape: false },
      { text: "\\n", isEscape: true },
    ]);
  });

  it("keeps line feeds and tabs in a text of several lines", () => {
    expect(segmentsOf("a\r\n\tb", true).map(({ text }) => text)).to.deep.equal(["a", "\\r", "\n\tb"]);
  });
});

describe("the console's routes", () => {
  it("carry any text in a parameter", () => {
    for (const key of ["", "..", "a//b", "a?b#c&d=e", "%2F + %", "\n\0ü"]) {
      const { path, params } = parseRoute(new URL(hrefOf("/keys", { key, absent: undefined }), "http://n1/ui").hash);
      expect([path, [...params]]).to.deep.equal([["keys"], [["key", key]]]);
    }
  });
});

describe("the console's formats", () => {
  it("choose a unit for sizes", () => {
    expect([0, 1023, 1536, 5 * 2 ** 30].map(formatBytes)).to.deep.equal(["0 B", "1,023 B", "1.5 KiB", "5 GiB"]);
  });

  it("choose units for durations, after rounding", () => {
    const texts = [0.4234, 999.7, 1_250, 59_800, 185_000, 187_200_000].map(formatDuration);
    expect(texts).to.deep.equal(["0.423 ms", "1 s", "1.3 s", "1 min", "3 min 5 s", "2 d 4 h"]);
    expect([5_000, 100, -60_000].map((ms) => formatRelative(ms, 0))).to.deep.equal(["in 5 s", "now", "1 min ago"]);
  });

  it("show local time, and survive a stored time that is none", () => {
    expect(formatTime(new Date(2030, 0, 31, 12, 0, 5).getTime())).to.equal("2030-01-31 12:00:05");
    expect(formatTime(1e300)).to.equal("invalid time");
  });
});
