import { expect } from "chai";
import { describe, it } from "mocha";
import { type HttpFreshness, parseFreshness } from "../../../../src/base/cache/http-freshness.ts";

const receivedAtMs = Date.UTC(2024, 10, 6, 8, 0, 0, 700);
const dateIn = (seconds: number): string => new Date(receivedAtMs + seconds * 1000).toUTCString();

function freshness(headers: Record<string, string>, defaultLifetimeMs?: number, delayMs = 0): HttpFreshness {
  return parseFreshness({ headers: { date: dateIn(0), ...headers }, receivedAtMs, delayMs }, defaultLifetimeMs);
}

describe("the freshness of an HTTP response in a shared cache", () => {
  const cases: readonly (readonly [headers: Record<string, string>, freshSeconds: number])[] = [
    [{ "cache-control": "max-age=60" }, 60],
    [{ "cache-control": 'Public,MAX-AGE="60"' }, 60],
    [{ "cache-control": "max-age=60, max-age=90" }, 60],
    [{ "cache-control": "max-age=60, s-maxage=10" }, 10],
    [{ "cache-control": 'other="no-store, max-age=1", max-age=60' }, 60],
    [{ "cache-control": "max-age=99999999999999999999" }, 2 ** 31],
    [{ "cache-control": "max-age=60", expires: dateIn(-5) }, 60],
    [{ "cache-control": "max-age=60", age: "45" }, 15],
    [{ "cache-control": "max-age=60", age: "61" }, 0],
    [{ "cache-control": "max-age=60", age: "old" }, 60],
    [{ "cache-control": "max-age=60", date: dateIn(-20) }, 40],
    [{ "cache-control": "max-age=60", date: dateIn(20) }, 60],
    [{ "cache-control": "max-age=60", vary: "Accept-Encoding" }, 60],
    [{ "cache-control": "max-age=60", vary: "Accept, *" }, 0],
    [{ "cache-control": "max-age=60, no-store" }, 0],
    [{ "cache-control": "max-age=60, no-cache" }, 0],
    [{ "cache-control": "max-age=60, private" }, 0],
    [{ "cache-control": "max-age=0" }, 0],
    [{ "cache-control": "max-age=-1" }, 0],
    [{ "cache-control": "max-age" }, 0],
    [{ expires: dateIn(30) }, 30],
    [{ expires: "Wednesday, 06-Nov-24 08:00:30 GMT" }, 30],
    [{ expires: "Wed Nov  6 08:00:30 2024" }, 30],
    [{ expires: dateIn(-30) }, 0],
    [{ expires: "0" }, 0],
    [{ expires: "3000" }, 0],
    [{ "last-modified": dateIn(-1000) }, 7],
    [{}, 7],
  ];
  for (const [headers, seconds] of cases) {
    it(`is ${seconds} s for ${JSON.stringify(headers)}, with a default of 7 s`, () => {
      expect(freshness(headers, 7_000).freshMs).to.equal(seconds * 1000);
    });
  }

  it("is estimated from Last-Modified without a default, and is otherwise none", () => {
    expect(freshness({ "last-modified": dateIn(-1000) }).freshMs).to.equal(100_000);
    expect(freshness({}).freshMs).to.equal(0);
  });

  it("counts the time that the response took as age", () => {
    const headers = { "cache-control": "max-age=60", age: "10" };
    expect(freshness(headers, undefined, 500)).to.include({ ageMs: 10_500, freshMs: 49_500 });
  });

  it("limits stale responses as the origin does", () => {
    const staleMs = (directives: string): number => freshness({ "cache-control": directives }).staleMs;
    expect(["must-revalidate", "proxy-revalidate", "s-maxage=5"].map(staleMs)).to.deep.equal([0, 0, 0]);
    expect(staleMs("max-age=5, stale-while-revalidate=3")).to.equal(3_000);
    expect(staleMs("max-age=5")).to.equal(Number.POSITIVE_INFINITY);
  });
});
