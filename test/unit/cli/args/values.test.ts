import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { parseTimeMs } from "../../../../src/base/json/time.ts";
import { parseTimeArgument } from "../../../../src/cli/args/option.ts";
import { resolveSettings, type Sources } from "../../../../src/cli/args/resolve.ts";
import { serveSettings } from "../../../../src/cli/args/settings.ts";
import { parsePastTimeMs } from "../../../../src/cli/args/time.ts";
import { parseImportedItem } from "../../../../src/cli/import/import-line.ts";
import { nodeOptionsOf } from "../../../../src/cli/serve/serve-options.ts";
import { seedUrlsOf } from "../../../../src/cluster/join/join.ts";
import { parseBytes } from "../../../../src/cluster/options/variables.ts";
import { callCli } from "../../../support/cluster/call-cli.ts";

describe("a time on the command line", () => {
  const imported = (expires: string) => parseImportedItem({ key: "k", value: "v", expires }).expires?.getTime();

  it("means the same in each spelling, for --expires, --at and an import", async () => {
    const property = fc.property(fc.nat(2 ** 31 - 1), fc.integer({ min: -1439, max: 1439 }), (minutes, offset) => {
      const isoOf = (minute: number): string => new Date(minute * 60_000).toISOString();
      const [utc, local] = [isoOf(minutes), isoOf(minutes + offset).slice(0, 16)];
      const zone = `${offset < 0 ? "-" : "+"}${isoOf(Math.abs(offset)).slice(11, 16)}`;
      const ms = minutes * 60_000;
      expect(parseTimeMs(`${local}:00${zone}`)).to.equal(ms);
      const clocks = [local, `${local}:00`, `${local}:00,000`, `${local.replace("T", " ")}:00.0000009 `];
      const zoned = clocks.flatMap((clock) => [clock + zone, clock + zone.replace(":", "")]);
      for (const text of [utc, utc.toLowerCase(), utc.replace(/[-:.]/g, ""), ...zoned])
        expect([parseTimeArgument(text), parsePastTimeMs(text, 0), imported(text)], text).to.deep.equal([
          new Date(ms),
          ms,
          ms,
        ]);
    });
    await fc.assert(property);
  });

  it("is rejected as an expiry if it lacks a zone, or does not exist", () => {
    for (const text of ["2040-01-31", "2040-01-31T12:00", "12:00Z", "2040-02-30T12:00Z", "60", "2h ago", "999999w"]) {
      expect(() => parseTimeArgument(text), text).to.throw("with a zone");
      expect(() => imported(text), text).to.throw("with a zone");
    }
  });

  it("may be a duration for --expires, but not in a file", () => {
    expect(parseTimeArgument("1h30m")).to.equal("5400000ms");
    expect(() => imported("1h")).to.throw("with a zone");
  });
});

describe("a size", () => {
  it("is its number times its unit, rounded down", async () => {
    const binary = { KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, Ti: 2 ** 40, Mi: 2 ** 20, " gib": 2 ** 30 };
    const property = fc.property(fc.nat(8_000), (count) => {
      for (const unit of ["", "B", " B"]) expect(parseBytes(`0${count}${unit}`)).to.equal(count);
      for (const [unit, size] of Object.entries({ ...binary, kB: 1e3, MB: 1e6, GB: 1e9, " tb": 1e12 })) {
        expect(parseBytes(`${count}${unit}`), unit).to.equal(count * size);
        expect(parseBytes(`${count / 100}${unit}`), unit).to.equal(Number(BigInt(count * size) / 100n));
      }
    });
    await fc.assert(property, { examples: [[410]] });
  });

  it("is rejected if it is ambiguous or too large", () => {
    for (const text of ["", "1G", "512m", "1.5", "1.5B", "1,5GB", "-1MB", "1e3", "GB", "1iB", "8192TiB"])
      expect(parseBytes(text), text).to.equal(undefined);
  });
});

describe("a repeated setting", () => {
  it("gives a node every URL to join, the last one first, and keeps the commas within a URL", () => {
    const join = ["http://a.example/x,,y,", "https://me:p,w@b.example"];
    const urls = ["https://b.example", "http://a.example/x,,y,"];
    const flags = { id: "n2", data: "data" };
    const sources: readonly Partial<Sources>[] = [
      { flags: { ...flags, join } },
      { env: { BALSA_JOIN: join.join(", ") } },
      { file: { path: "c.json", entries: { join } } },
    ];
    for (const source of sources) {
      const settings = resolveSettings(serveSettings, { flags, env: {}, file: undefined, ...source });
      expect(seedUrlsOf(nodeOptionsOf(settings, () => undefined, undefined).begin)).to.deep.equal(urls);
    }
  });

  it("skips invalid values of --join, except the last", () => {
    const seedsOf = (...join: string[]) => {
      const flags = { id: "n2", data: "data", join };
      const settings = resolveSettings(serveSettings, { flags, env: {}, file: undefined });
      return seedUrlsOf(nodeOptionsOf(settings, () => undefined, undefined).begin);
    };
    for (const invalid of ["", " ", "none", "http://", "host:8091"]) {
      expect(seedsOf(invalid, "http://a.example")).to.deep.equal(["http://a.example"]);
      expect(() => seedsOf("http://a.example", invalid)).to.throw("--join");
    }
  });

  it("causes one warning if it hides a value that might seem to count", async () => {
    const flags = "--state dead --state=done --state dead --prefix a --prefix a --limit 1 --limit 2 --help";
    const { stderr } = await callCli(["queue", "ls", ...flags.split(" ")]);
    expect(stderr).to.equal("balsa: --state takes one value: only the last one counts\n");
  });
});
