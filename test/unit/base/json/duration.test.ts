/**
 * @module
 * Durations as people type them, and in the plain form of requests.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { parseDurationMs, parsePlainDurationMs, toPlainDuration } from "../../../../src/base/json/duration.ts";

describe("durations", () => {
  it("accepts what people type", () => {
    const typed = {
      "0s": 0,
      "500ms": 500,
      "1h30m": 5_400_000,
      "1h 30min": 5_400_000,
      "1.5h": 5_400_000,
      "1.1s": 1_100,
      "30 seconds": 30_000,
      "1 Minute": 60_000,
      "1 day, 2 hours and 3 minutes": 93_780_000,
      "2w": 1_209_600_000,
    };
    for (const [text, ms] of Object.entries(typed)) expect(parseDurationMs(text), text).to.equal(ms);
  });

  it("rejects what is ambiguous or incomplete", () => {
    const wrong = [
      "",
      "30",
      "s",
      "1h30",
      "1M",
      "1 month",
      "30m1h",
      "1m1m",
      "-1s",
      "1.s",
      "1e3s",
      "1,5s",
      "1s ",
      "1h and",
    ];
    for (const text of [...wrong, "999999999999d"]) expect(parseDurationMs(text), text).to.equal(undefined);
  });

  it("accepts what Go prints, in requests too, and rounds only a fraction of a millisecond up", () => {
    const printed = {
      "1m0s": 60_000,
      "1h0m0s": 3_600_000,
      "1.1h": 3_960_000,
      "2.007s": 2_007,
      "4.999999875s": 5_000,
      "1m0.000000001s": 60_001,
      "0.30000000000000004s": 301,
      "500ms": 500,
      "010ms": 10,
      "999999999999ms": 999_999_999_999,
      "1.5ms": 2,
      "1.0ms": 1,
      "250µs": 1,
      "2000us": 2,
      "1ns": 1,
    };
    for (const parse of [parseDurationMs, parsePlainDurationMs])
      for (const [text, ms] of Object.entries(printed)) expect(parse(text), text).to.equal(ms);
  });

  it("takes no words, spaces or weeks in requests", () => {
    for (const text of ["1 s", "1min", "1h 30m", "1w", "1..5s"]) expect(parsePlainDurationMs(text)).to.equal(undefined);
  });

  it("keeps the client's requests to the form that older nodes read", () => {
    const rewritten = ["90m", "1h30m", "1.5s", "soon", undefined].map(toPlainDuration);
    expect(rewritten).to.deep.equal(["90m", "5400s", "1500ms", "soon", undefined]);
  });
});
