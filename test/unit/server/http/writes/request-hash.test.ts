import { createHash } from "node:crypto";
import { expect } from "chai";
import { describe, it } from "mocha";
import { requestHashBytes } from "../../../../../src/kv/limits.ts";
import type { HttpRequest } from "../../../../../src/server/http/exchange/message.ts";
import { parseIdempotency } from "../../../../../src/server/http/writes/idempotency.ts";

describe("the hash of a request", () => {
  it("is that of every release for a body of any size, since a retry may reach an older node", () => {
    const request = { method: "PUT", url: "/key/é?ttl=5s&redirect", headers: { "if-match": "*" } } as HttpRequest;
    for (const bytes of [0, 256, 2_048, 2_049, 100_000]) {
      const body = Buffer.alloc(bytes, 0xfe);
      const digest = createHash("sha256").update('["PUT","/key/é",["ttl=5s"],"*",null]\n').update(body).digest();
      const { requestHash } = parseIdempotency({ key: "k" }, request, "ttl=5s&redirect", body);
      expect(requestHash).to.deep.equal(digest.subarray(0, requestHashBytes));
    }
  });
});
