/**
 * @module
 * Keys with empty or dot segments, behind a proxy that rejects escaped slashes.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type Page, ProxyStage } from "../../../../support/client/proxy-pages.ts";
import { failureOf } from "../../../../support/until.ts";

const directives = '"AllowEncodedSlashes NoDecode" and "nocanon"';

describe("a proxy that rejects escaped slashes", () => {
  const stage = new ProxyStage();

  function rejectWith(page: Page): string[] {
    const lines: string[] = [];
    stage.rule = (line) => {
      lines.push(line);
      return /^[^?]*%2F/.test(line) ? page : undefined;
    };
    return lines;
  }

  for (const status of [400, 403, 404]) {
    it(`with ${status} gets no other form of the key, and the error names Apache's directives`, async () => {
      const lines = rejectWith({ status });
      const client = stage.connect({ roundsMax: 1 });
      const keys = ["a/", "/b", "http://c", "d/./e", "f/../g", "h/.."];
      for (const key of keys) {
        const error = await stage.finish(failureOf(client.put(key, key)));
        expect(String(error))
          .to.include(`a proxy responded ${status}`)
          .and.include("PUT /key/ with %2F")
          .and.include(directives);
        expect(error).to.include({ outcome: status === 403 ? "not-applied" : "unknown" });
      }
      expect(lines).to.have.length(keys.length);
      expect(await stage.direct.count({ prefix: "" })).to.equal(0);
    });
  }

  it("is not suspected after a 502, or without such slashes in the path", async () => {
    const client = stage.connect({ roundsMax: 1 });
    stage.rule = () => ({ status: 502 });
    expect(String(await stage.finish(failureOf(client.get("a/"))))).not.to.include(directives);
    stage.rule = () => ({ status: 404 });
    expect(String(await stage.finish(failureOf(client.count({ prefix: "a/" }))))).not.to.include(directives);
  });

  for (const repeatWrites of [true, false]) {
    it(`applies a forwarded write once, with repeatWrites: ${repeatWrites}`, async () => {
      rejectWith({ status: 404, forwards: true });
      const put = stage.connect({ repeatWrites }).put("a/", "1");
      expect(await stage.finish(put.catch((cause: unknown) => cause))).to.include({ outcome: "unknown" });
      expect(await stage.direct.getItem("a/")).to.include({ version: 1 });
    });
  }

  it("may be an outage, which loses the response", async () => {
    let puts = 0;
    stage.rule = (line) => (line.startsWith("PUT") && ++puts === 1 ? { status: 404, forwards: true } : undefined);
    await stage.finish(stage.connect().put("a//b", "1"));
    expect(await stage.direct.getItem("a//b")).to.include({ version: 1 });
  });
});
