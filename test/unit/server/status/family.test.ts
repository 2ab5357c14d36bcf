import { expect } from "chai";
import { describe, it } from "mocha";
import { type Family, formatMetrics, histogramSamples } from "../../../../src/server/status/family.ts";

describe("the text format of metrics", () => {
  it("escapes help and label values, and spells infinity as Prometheus does", () => {
    const samples = [{ labels: { id: 'a"b\\c\nd', rank: 2 }, value: Number.POSITIVE_INFINITY }];
    const family: Family = { name: "age", help: 'one "\\"\ntwo', type: "gauge", samples };
    expect(formatMetrics([family]).split("\n")).to.deep.equal([
      String.raw`# HELP age one "\\"\ntwo`,
      "# TYPE age gauge",
      String.raw`age{id="a\"b\\c\nd",rank="2"} +Inf`,
      "",
    ]);
  });

  it("gives a histogram cumulative buckets, and a family without samples only its header", () => {
    const families: Family[] = [
      { name: "t", help: "Time", type: "histogram", samples: histogramSamples("t", {}, [0.5], [2, 1], 1.25) },
      { name: "n", help: "None", type: "counter", samples: [] },
    ];
    expect(formatMetrics(families)).to.equal(
      '# HELP t Time\n# TYPE t histogram\nt_bucket{le="0.5"} 2\nt_bucket{le="+Inf"} 3\nt_sum 1.25\nt_count 3\n\n' +
        "# HELP n None\n# TYPE n counter\n",
    );
  });
});
