import { expect } from "chai";
import { describe, it } from "mocha";
import { parseTimeMs, timeMsMax } from "../../../../src/base/json/time.ts";
import { expiresAtMax } from "../../../../src/kv/limits.ts";

describe("parseTimeMs", () => {
  it("reads the forms of RFC 3339", () => {
    const times = {
      "1985-04-12T23:20:50.52Z": "1985-04-12T23:20:50.520Z",
      "1996-12-19T16:39:57-08:00": "1996-12-20T00:39:57.000Z",
      "1990-12-31T23:59:60Z": "1991-01-01T00:00:00.000Z",
      "1937-01-01T12:00:27.87+00:20": "1937-01-01T11:40:27.870Z",
      "2028-02-29t00:00:00.123456789z": "2028-02-29T00:00:00.123Z",
    };
    for (const [text, utc] of Object.entries(times)) expect(parseTimeMs(text), text).to.equal(Date.parse(utc));
  });

  it("rejects what is no time, or has no zone", () => {
    const texts = [
      ...["", "30s", "1893456000", "2030-01-01", "2030-01-01T00:00:00", "2030-01-01T00:00Z", "2030-01-01 00:00:00Z"],
      ...["2030-02-29T00:00:00Z", "2030-13-01T00:00:00Z", "2030-01-01T24:00:00Z", "2030-01-01T00:00:61Z"],
      ...["2030-01-01T00:00:00+24:00", "2030-01-01T00:00:00+0100", "2030-01-01T00:00:00.Z", "2030-01-01T00:00:00Z\n"],
    ];
    for (const text of texts) expect(parseTimeMs(text), text).to.equal(undefined);
  });

  it("ends where commands do", () => {
    expect(parseTimeMs("9999-12-31T23:59:59.999Z")).to.equal(timeMsMax).and.equal(expiresAtMax);
    expect(parseTimeMs("9999-12-31T23:59:59-00:01")).to.equal(undefined);
  });
});
