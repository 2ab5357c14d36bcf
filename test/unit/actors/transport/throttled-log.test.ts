import { expect } from "chai";
import { describe, it } from "mocha";
import { ThrottledLog } from "../../../../src/actors/transport/throttled-log.ts";

describe("a throttled log", () => {
  function spoken(intervalMs: number): { readonly log: ThrottledLog; readonly lines: string[] } {
    const lines: string[] = [];
    return { lines, log: new ThrottledLog((_level, message) => lines.push(message), intervalMs) };
  }

  it("logs each topic once per interval", () => {
    const { log, lines } = spoken(60_000);
    log.write("info", "a", "one", {});
    log.write("info", "a", "two", {});
    log.write("info", "b", "three", {});
    log.forget("a");
    log.write("info", "a", "four", {});
    expect(lines).to.deep.equal(["one", "three", "four"]);
  });

  it("logs a topic again after the interval", () => {
    const { log, lines } = spoken(0);
    log.write("info", "a", "one", {});
    log.write("info", "a", "two", {});
    expect(lines).to.deep.equal(["one", "two"]);
  });

  it("remembers a bounded number of topics, the newest", () => {
    const { log, lines } = spoken(60_000);
    for (let topic = 0; topic <= 256; topic += 1) log.write("info", `${topic}`, "first", {});
    log.write("info", "256", "again", {});
    log.write("info", "0", "forgotten", {});
    expect(lines.slice(257)).to.deep.equal(["forgotten"]);
  });
});
