import { expect } from "chai";
import { describe, it } from "mocha";
import { RecordPreference, wantsNdjson } from "../../../../../src/server/http/keys/accept.ts";

const values: readonly string[] = [
  "",
  "*/*",
  "application/json, text/plain, */*",
  "application/*",
  "application/json, application/octet-stream",
  "application/json;q=0",
  "application/json;q=0, */*",
  "application/json; q=0.5, */*; q=0.8",
  "application/json;q=0.5, application/octet-stream",
  "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8",
  "image/avif,image/webp,*/*",
  "text/plain",
  "application/json-seq",
  ";;,,;q=,/",
];

const records: readonly string[] = [
  "application/json",
  "Application/JSON",
  " application/json ; charset=utf-8",
  "application/json, text/plain",
  "application/json, */*;q=0.1",
  "application/json, */*;Q=0.9",
  "*/*;q=0.1, application/json;q=0.2",
  "*/*, application/octet-stream;q=0",
  "*/*, application/octet-stream;q=0.5, application/json",
  'application/json;profile="a,b"',
];

describe("Accept", () => {
  for (const accept of values) {
    it(`gets the value by ${JSON.stringify(accept)}`, () => {
      expect(new RecordPreference().isRecord(accept)).to.equal(false);
    });
  }

  for (const accept of records) {
    it(`gets the record by ${JSON.stringify(accept)}`, () => {
      expect(new RecordPreference().isRecord(accept)).to.equal(true);
    });
  }

  it("is parsed again when it changes, and has no effect when absent", () => {
    const preference = new RecordPreference();
    const requested = ["application/json", "application/json", undefined, "*/*", undefined, "application/json"];
    expect(requested.map((accept) => preference.isRecord(accept))).to.deep.equal([
      true,
      true,
      false,
      false,
      false,
      true,
    ]);
  });

  it("gets a stream only where it names that type", () => {
    const streams = [
      "application/x-ndjson",
      "Application/X-NDJSON",
      "application/x-ndjson, */*",
      "application/x-ndjson, application/json",
      "application/json;q=0.5, application/x-ndjson",
    ];
    const pages = [
      undefined,
      "*/*",
      "application/*",
      "application/json",
      "application/x-ndjson;q=0",
      "application/x-ndjson;q=0.5, application/json",
    ];
    expect(streams.map(wantsNdjson)).to.deep.equal(streams.map(() => true));
    expect(pages.map(wantsNdjson)).to.deep.equal(pages.map(() => false));
  });
});
