/**
 * @module
 * Which arguments beyond a function's parameters are rejected, get a warning, or do no harm.
 */

import { Readable } from "node:stream";
import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaError } from "../../../../src/base/errors/balsa-error.ts";
import { checkArguments, warnOfCallback } from "../../../../src/client/check/arguments.ts";
import { warningsDuring } from "../../../support/warnings.ts";

function withParameters(count: number, usage = "call()"): (...given: unknown[]) => void {
  return (...given) => checkArguments(given, count, usage);
}

describe("extra arguments", () => {
  const callback = (): void => undefined;

  it("rejects data, options and callbacks, and shows the right call", () => {
    const call = withParameters(2, "add(value, options)");
    for (const extra of ["text", "", 0, 10, false, [1], { delay: "1s" }, new Date(0), new AbortController().signal])
      expect(() => call("name", {}, extra))
        .to.throw(BalsaError, "argument 3 is one too many; use add(value, options)")
        .with.property("code", "BAD_REQUEST");
    expect(() => call("name", {}, undefined, callback)).to.throw("argument 4 is a callback, which would never be");
    expect(() => call("name", 0, ["other"])).to.throw("argument 3");
    expect(() => withParameters(1)("topic", "text")).to.throw("argument 2");
  });

  it("only warns a function without parameters, unless it is given options", async () => {
    const call = withParameters(0, "fifth()");
    const warnings = await warningsDuring(() => [call(callback), call("ready", null)]);
    expect(warnings.join()).to.match(/argument 1 is a callback.*argument 1 is one too many/s);
    expect(() => call({ limit: 2 })).to.throw("argument 1 is one too many");
    expect(await warningsDuring(() => withParameters(0, "sixth()")(new Readable(), {}))).to.have.length(1);
  });

  it("accepts what carries nothing", async () => {
    const call = withParameters(1);
    expect(await warningsDuring(() => call("a", undefined, null, {}, { signal: undefined }))).to.deep.equal([]);
  });

  it("accepts what map and forEach pass, also after bound arguments", async () => {
    const collections = [["a", Number.NaN, callback], new Set(["a", {}]), new Map([["a", { b: 1 }]]), Uint8Array.of(7)];
    const warnings = await warningsDuring(() => {
      for (const call of [withParameters(0), withParameters(1), withParameters(2), withParameters(2).bind(null, "key")])
        for (const collection of collections) collection.forEach(call);
    });
    expect(warnings).to.deep.equal([]);
  });

  it("accepts a signal's name and an event for a function without parameters", async () => {
    const call = withParameters(0);
    expect(await warningsDuring(() => [call("SIGUSR2", 12), call(new Event("abort"))])).to.deep.equal([]);
  });

  it("only warns of what Array.from, then and a stream may have passed", async () => {
    const warnings = await warningsDuring(async () => {
      Array.from(["a", "b"], withParameters(1, "first(value)"));
      await Promise.resolve("id").then(withParameters(0, "second()"));
      await Readable.from(["a"]).forEach(withParameters(1, "third(value)"));
      Array.from({ length: 1 }, withParameters(0, "fourth()"));
    });
    expect(warnings).to.have.length(4);
    expect(warnings[0]).to.contain("argument 2 is one too many; use first(value)");
    expect(warnings[1]).to.contain("argument 1 is one too many; use second()");
  });

  it("takes a number for an index only if the function has got all lower ones", async () => {
    const call = withParameters(1, "seventh(value)");
    expect(() => call("a", 1)).to.throw("argument 2 is one too many");
    await warningsDuring(() => [Array.from("abc", call), Array.from("ab", call)]);
    for (const number of [4, 60_000, 1.5, -1]) expect(() => call("a", number)).to.throw("argument 2 is one too many");
  });

  it("warns a function that ends something of a callback, and of nothing else", async () => {
    const warnings = await warningsDuring(() => {
      for (const given of [[], ["SIGTERM", 15], [new Error("failed")], [{ signal: "SIGINT" }]])
        warnOfCallback(given, "silent()");
      warnOfCallback([callback], "await end()");
    });
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.contain("the callback will never be called; use await end()");
  });
});
