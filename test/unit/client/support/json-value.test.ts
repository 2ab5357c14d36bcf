/**
 * @module
 * Values that `JSON.stringify` would empty.
 */

import { runInNewContext } from "node:vm";
import { expect } from "chai";
import { describe, it } from "mocha";
import { encodeJson } from "../../../../src/client/support/json-value.ts";
import { warningsDuring } from "../../../support/warnings.ts";

describe("encodeJson", () => {
  it("stores a Set as an array and a Map as an object, at any depth and of any realm", async () => {
    const warnings = await warningsDuring(async () => {
      expect(encodeJson(new Set(["ada", "grace"]))).to.equal('["ada","grace"]');
      expect(encodeJson(new Map([[1, new Set([{}])]]))).to.equal('{"1":[{}]}');
      expect(encodeJson({ to: [new Map([["__proto__", new Date(0)]])] })).to.equal(
        '{"to":[{"__proto__":"1970-01-01T00:00:00.000Z"}]}',
      );
      expect(encodeJson(runInNewContext("({ ids: new Set([1]) })"))).to.equal('{"ids":[1]}');
      expect(encodeJson(Object.assign(new Map([[{}, 1]]), { toJSON: () => "own" }))).to.equal('"own"');
    });
    expect(warnings).to.deep.equal([]);
  });

  it("rejects a promise, or a collection that cannot be converted, as the whole value", () => {
    const cyclic = new Set<unknown>();
    const colliding = new Map<unknown, number>().set(1, 1).set("1", 2);
    expect(() => encodeJson(Promise.resolve(1))).to.throw(/it is a promise; await it first/);
    expect(() => encodeJson(new Map([[{}, 1]]))).to.throw(/a Map needs distinct strings or numbers as keys/);
    expect(() => encodeJson(colliding)).to.throw(/a Map needs distinct/);
    expect(() => encodeJson(cyclic.add(cyclic))).to.throw(/circular/);
  });

  it("rejects a nested part whose content would be lost", () => {
    const query = Object.defineProperty({ table: "users" }, "then", { value: () => undefined });
    for (const user of [Promise.resolve(1), query]) expect(() => encodeJson([{ user }])).to.throw(/holds a promise/);
    for (const part of [new Blob(["a"]), /a/, new ArrayBuffer(1), new Map([[{}, 1]]), new Set([1n])])
      expect(() => encodeJson({ part }))
        .to.throw("cannot be stored as JSON")
        .that.includes({ code: "BAD_REQUEST" });
    expect(encodeJson({ empty: {}, none: new Float32Array(0) })).to.equal('{"empty":{},"none":{}}');
  });

  it("keeps the name and message of an error beside its fields, at any depth and of any realm", () => {
    expect(encodeJson(new TypeError("no"))).to.equal('{"name":"TypeError","message":"no"}');
    expect(encodeJson([{ error: Object.assign(new Error("no"), { code: 7 }) }])).to.equal(
      '[{"error":{"name":"Error","message":"no","code":7}}]',
    );
    expect(encodeJson([runInNewContext('new Error("no")')])).to.equal('[{"name":"Error","message":"no"}]');
    expect(encodeJson([new DOMException("no", "AbortError")])).to.equal('[{"name":"AbortError","message":"no"}]');
  });
});
