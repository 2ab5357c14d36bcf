/**
 * @module
 * The console's parser of `/metrics`, and the points of its charts.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { bucketsOf, parseMetrics, quantileBetween, sumOf } from "../../../src/console/views/cluster/prometheus.ts";
import { type Scrape, windowMs, withScrape } from "../../../src/console/views/cluster/series.ts";

describe("console: Prometheus text", () => {
  it("parses labels, escapes, special values and timestamps, and skips other lines", () => {
    const lines = [
      "# HELP a 1",
      "a 1e3",
      String.raw`b{x="1} \"2\",\\n\n",y=""} +Inf 1700000000`,
      "b -Inf\r",
      "c NaN",
      "<p>",
    ];
    expect(Object.fromEntries(parseMetrics(lines.join("\n")))).to.deep.equal({
      a: [{ labels: {}, value: 1_000 }],
      b: [
        { labels: { x: '1} "2",\\n\n', y: "" }, value: Number.POSITIVE_INFINITY },
        { labels: {}, value: Number.NEGATIVE_INFINITY },
      ],
    });
    expect(sumOf(parseMetrics("a 0"), "b")).to.equal(null);
  });

  it("interpolates the quantiles of what was observed between two scrapes", () => {
    const of = (...counts: number[]): ReturnType<typeof bucketsOf> =>
      bucketsOf(parseMetrics(["+Inf", 2, 1].map((le, at) => `h_bucket{le="${le}"} ${counts[2 - at]}`).join("\n")), "h");
    expect(quantileBetween(of(100, 100, 100), of(100, 110, 110), 0.5)).to.equal(1.5);
    expect(quantileBetween(of(0, 0, 0), of(10, 10, 10), 0.5)).to.equal(0.5);
    expect(quantileBetween(of(0, 0, 0), of(1, 1, 10), 0.99)).to.equal(2);
    expect(quantileBetween(of(1, 2, 3), of(1, 2, 3), 0.5)).to.equal(null);
  });
});

describe("console: the points of the charts", () => {
  function scrapeAt(atMs: number, count: number): Scrape {
    const lines = ["write", "read", "staleRead", "observe"].flatMap((kind) => [
      `balsa_http_request_seconds_count{kind="${kind}"} ${count}`,
      `balsa_http_request_seconds_bucket{kind="${kind}",le="0.002"} ${kind === "observe" ? 0 : count}`,
      `balsa_http_request_seconds_bucket{kind="${kind}",le="+Inf"} ${count}`,
    ]);
    lines.push(`balsa_http_requests_total{method="GET",status="2xx"} ${4 * count}`, "balsa_log_bytes 7");
    lines.push(`balsa_memory_reads_total ${count}`);
    return { atMs, metrics: parseMetrics(lines.join("\n")) };
  }

  it("has rates and latencies without the console's own polls", () => {
    const [point] = withScrape([], scrapeAt(0, 10), scrapeAt(2_000, 30));
    const rates = { readsPerSecond: 30, writesPerSecond: 10, errorsPerSecond: 0 };
    expect(point).to.include({ ...rates, latencyP50Ms: 1, syncP50Ms: null, logBytes: 7 });
  });

  it("leaves a gap after a restart or a pause", () => {
    for (const after of [scrapeAt(2_000, 5), scrapeAt(60_000, 30)]) {
      const [, gap, point] = withScrape([{ atMs: 0 }], scrapeAt(0, 10), after);
      expect(gap).to.deep.equal({ atMs: after.atMs - 1 });
      expect(point).to.include({ logBytes: 7 }).and.not.to.have.property("writesPerSecond");
    }
  });

  it("drops points that have left the window", () => {
    const points = withScrape([{ atMs: 0 }, { atMs: 5 }], scrapeAt(windowMs, 1), scrapeAt(windowMs + 5, 1));
    expect(points.map(({ atMs }) => atMs)).to.deep.equal([5, windowMs + 5]);
  });
});
