import { expect } from "chai";
import { describe, it } from "mocha";
import { historyOf } from "../../../../../src/client/index.ts";
import { ProxyStage } from "../../../../support/client/proxy-pages.ts";
import { failureOf } from "../../../../support/until.ts";

describe("a key's history behind a proxy", () => {
  const stage = new ProxyStage();

  it("fails if the proxy responds 404, and names the route", async () => {
    stage.rule = (line) => (line.startsWith("GET /history") ? { status: 404 } : undefined);
    const error = await stage.finish(failureOf(historyOf(stage.connect(), { key: "a" }).next()));
    expect(String(error)).to.contain("a proxy responded 404").and.contain("GET /history");
  });
});
