import { expect } from "chai";
import { describe, it } from "mocha";
import { parseOptions, parts } from "../../../scripts/bench/options.ts";
import { appWorkloads } from "../../../scripts/bench/redis/workloads.ts";
import { workloads } from "../../../scripts/bench/workloads.ts";

const overHttp = { recipes: false, valueBytes: undefined, sustainedSeconds: undefined };

describe("the bench's command line", () => {
  it("runs every part and workload by default", () => {
    expect(parseOptions([])).to.deep.equal({
      parts,
      workloads,
      appWorkloads,
      rounds: 3,
      seconds: 1,
      keys: 100_000,
      sustainedSeconds: 600,
    });
  });

  it("selects parts and workloads, each once and in the standard order", () => {
    const args =
      "--parts tls,open --workloads put-1m,rate-limit,get,get --rounds 5 --seconds 0.5 --keys 2000 --sustained-seconds 20";
    expect(parseOptions(args.split(" "))).to.deep.equal({
      parts: ["open", "tls"],
      workloads: ["get", "put-1m"].map((name) => workloads.find((workload) => workload.name === name)),
      appWorkloads: [appWorkloads.find(({ name }) => name === "rate-limit")],
      rounds: 5,
      seconds: 0.5,
      keys: 2_000,
      sustainedSeconds: 20,
    });
  });

  it("names another build, and the rest has defaults", () => {
    const options = { against: "HEAD~3", all: false, pairs: 24, ...overHttp, atLeast: undefined };
    expect(parseOptions(["--against", "HEAD~3"])).to.deep.equal(options);
  });

  it("accepts all options together", () => {
    const args = ["--against=../other", "--all", "--pairs", "40", "--at-least", "0.85"];
    expect(parseOptions(args)).to.deep.equal({ against: "../other", all: true, pairs: 40, ...overHttp, atLeast: 0.85 });
  });

  it("takes a value size, which is 128 KiB for a sustained comparison", () => {
    const parse = (args: string) => parseOptions(`--against a ${args}`.split(" "));
    expect(parse("--value-bytes 8192")).to.include({ valueBytes: 8_192, sustainedSeconds: undefined });
    expect(parse("--sustained")).to.include({ valueBytes: 131_072, sustainedSeconds: 600 });
  });

  for (const [args, why] of [
    [["--against"], /argument missing/],
    [["--against", ""], /a revision or a directory/],
    [["--all"], /--all belongs to --against/],
    [["--sustained"], /--sustained belongs to --against/],
    [["--against", "a", "--sustained", "--all"], /--all does not go with/],
    [["--against", "a", "--sustained-seconds", "9"], /needs --sustained/],
    [["--against", "a", "--recipes", "--all"], /--recipes does not go with/],
    [["--pairs", "3"], /--pairs belongs to --against/],
    [["--against", "a", "--pairs", "0"], /a whole number from 1/],
    [["--against", "a", "--pairs", "1001"], /a whole number from 1/],
    [["--against", "a", "--pairs", "2.5"], /a whole number from 1/],
    [["--against", "a", "--at-least", "-1"], /argument is ambiguous/],
    [["--against", "a", "--at-least", "0"], /a ratio such as/],
    [["--against", "a", "--at-least", "85%"], /a ratio such as/],
    [["--against", "a", "--rounds", "2"], /--rounds does not belong to --against/],
    [["--parts", "open,closed"], /some of open, .*, not "closed"/],
    [["--workloads", ""], /some of get, /],
    [["--rounds", "0"], /--rounds wants a whole number/],
    [["--seconds", "0"], /--seconds wants seconds above 0/],
    [["--sustained-seconds", "5m"], /--sustained-seconds wants seconds/],
    [["--agianst", "a"], /Unknown option/],
    [["HEAD"], /Unexpected argument/],
  ] as const) {
    it(`rejects ${JSON.stringify(args)}`, () => {
      expect(() => parseOptions(args)).to.throw(why);
    });
  }
});
