/**
 * @module
 * The parameters of `GET /count` that select keys within a range.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type SendOptions, sendRequest } from "../../../../support/server/client.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";
import { addToken } from "../../../../support/server/tokens.ts";

describe("GET /count", () => {
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start({ tokens: "accepted" });
    await put(["a/1-x", "a/2", "a/b/1-x", "a/b/x", "a/c/1", "b/1-x", "x"]);
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  async function put(keys: readonly string[]): Promise<void> {
    const body = JSON.stringify(Object.fromEntries(keys.map((key) => [key, ""])));
    expect((await sendRequest(node.port, "POST", "/key", { body })).status).to.equal(200);
  }

  async function count(query: string, options?: SendOptions): Promise<Record<string, unknown>> {
    return JSON.parse(String((await sendRequest(node.port, "GET", `/count?${query}`, options)).body));
  }

  it("counts only the keys with a suffix, also at a past revision", async () => {
    await sendRequest(node.port, "DELETE", "/key/a/1-x");
    const expected = {
      "suffix=-x": 2,
      "suffix=x": 4,
      "suffix=": 6,
      "suffixBase64=LXg=&prefix=a/": 1,
      "suffix=-x&revision=1": 3,
    };
    for (const [query, keys] of Object.entries(expected)) expect(await count(query), query).to.include({ count: keys });
  });

  it("keeps repeated counts with different suffixes apart while keys change", async () => {
    const keys = (from: number, suffix: string) => Array.from({ length: 200 }, (_, at) => `n/${from + at}${suffix}`);
    for (const round of [1, 2, 3]) {
      await put([...keys(1000 * round, "-x"), ...keys(1000 * round, "-y"), `n/${round}-y`]);
      expect(await count("prefix=n/&suffix=-x")).to.include({ count: 200 * round });
      expect(await count("prefix=n/")).to.include({ count: 401 * round });
      expect(await count("start=n/1100&end=n0&suffix=-x")).to.include({ count: 200 * round - 100 });
    }
    expect(await count("prefix=n/&suffix=-y")).to.include({ count: 603 });
  });

  it("rejects a suffix that is longer than a key", async () => {
    expect((await count(`suffix=${"x".repeat(5000)}`))["detail"]).to.include("the suffix has 5000 bytes");
  });

  it("counts several folders, for a token that may read only those", async () => {
    const reader = addToken(node, "reader", { read: ["a/b/", "a/c/", "a/d/"] });
    expect(await count("prefix=a/&folders=c/,d/,b/", reader)).to.deep.include({ count: 3, counts: [1, 0, 2] });
    expect(await count("prefix=a/&folders=b/,1", reader)).to.include({ code: "FORBIDDEN" });
    expect(await count("folders=a/,b/&suffix=-x")).to.deep.include({ counts: [2, 1] });
  });

  it("rejects wrong folders with the cause", async () => {
    for (const [query, detail] of [
      ["folders=", "none may be empty"],
      ["folders=a/,,b/", "none may be empty"],
      [`folders=${"a/,".repeat(16)}a/`, "1 to 16 names"],
      ["start=a&folders=b/", "exclude start and end"],
      [`folders=${"x".repeat(5000)}`, "a key has 5000 bytes"],
    ] as const)
      expect((await count(query))["detail"]).to.include(detail);
  });
});
