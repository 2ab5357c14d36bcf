import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { encodeHistoryCursor } from "../../../../../src/server/http/keys/cursor.ts";
import { problemOf, sendRequest } from "../../../../support/server/client.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";

interface HistoryBody {
  readonly revision: number;
  readonly since: number;
  readonly changes: readonly { readonly revision: number; readonly ageMs?: number }[];
  readonly cursor?: string;
}

describe("http: GET /history", () => {
  let node: FakeNode;

  const put = (key: string, body: string) => sendRequest(node.port, "PUT", `/key/${key}`, { body });
  const get = (query: string) => sendRequest(node.port, "GET", `/history?${query}`);
  const compact = (revision: number) =>
    sendRequest(node.port, "POST", "/compact", { body: JSON.stringify({ revision }) });
  const revisionsOf = ({ changes }: HistoryBody): number[] => changes.map(({ revision }) => revision);

  async function page(query: string): Promise<HistoryBody> {
    const response = await get(query);
    expect(response.status, query).to.equal(200);
    return JSON.parse(response.body.toString());
  }

  beforeEach(async () => {
    node = await FakeNode.start();
    await put("a", "one");
    await put("b", "other");
    await sendRequest(node.port, "DELETE", "/key/a");
    await put("a", "four");
  });

  afterEach(async () => {
    expect(node.view.openViews).to.equal(0);
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  it("lists the fields of a watch's events, newest first and across a deletion", async () => {
    const one = { key: "a", value: "one", createRevision: 1, modRevision: 1, version: 1, lease: null };
    const { changes, ...rest } = await page("key=a");
    expect(rest).to.deep.equal({ revision: 4, since: 0 });
    expect(changes.map((change) => JSON.parse(JSON.stringify({ ...change, ageMs: undefined })))).to.deep.equal([
      { kind: "put", revision: 4, ...one, value: "four", createRevision: 4, modRevision: 4 },
      { kind: "delete", revision: 3, key: "a", modRevision: 3, prev: one },
      { kind: "put", revision: 1, ...one },
    ]);
    expect(await page("key=none")).to.deep.equal({ revision: 4, since: 0, changes: [] });
  });

  it("reads all pages at one revision, and gives the last no cursor", async () => {
    const first = await page("key=a&limit=2");
    await put("a", "five");
    const second = await page(`key=a&limit=1&level=stale&cursor=${first.cursor}`);
    expect([revisionsOf(first), revisionsOf(second)]).to.deep.equal([[4, 3], [1]]);
    expect(second).to.include({ revision: 4, since: 0 }).and.not.have.property("cursor");
  });

  it("responds 410 to a cursor once a change that it needs is compacted", async () => {
    const { cursor } = await page("key=a&limit=1");
    await compact(2);
    expect(await page(`key=a&limit=1&cursor=${cursor}`)).to.include({ since: 0 });
    expect(problemOf(await get(`key=a&cursor=${cursor}`))).to.include({ code: "COMPACTED", status: 410 });
    expect(revisionsOf(await page("key=a"))).to.deep.equal([4, 3]);
    await put("b", "five");
    await compact(5);
    expect(problemOf(await get(`key=a&limit=1&cursor=${cursor}`))).to.include({ code: "COMPACTED", status: 410 });
    expect(await page("key=a")).to.deep.equal({ revision: 5, since: 5, changes: [] });
  });

  it("ends a page after 100 changes by default, and after 4 MiB", async () => {
    await Promise.all(
      Array.from({ length: 5 }, async () => {
        for (let at = 0; at < 21; at++) await put("many", "1");
      }),
    );
    expect((await page("key=many")).changes).to.have.length(100);
    for (let at = 0; at < 4; at++) await put("large", "x".repeat(1_000_000));
    const first = await page("key=large");
    expect([first.changes.length, (await page(`key=large&cursor=${first.cursor}`)).changes.length]).to.deep.equal([
      3, 1,
    ]);
  });

  it("rejects bad input, and a forged cursor does not stop the node", async () => {
    const { cursor = "" } = await page("key=a&limit=1");
    const forged = (revision: number, next: number): string =>
      `key=a&cursor=${encodeHistoryCursor(Buffer.from("a"), { revision, since: 0, next })}`;
    const queries = [
      ...["", "key=", "key=a&keyBase64=YQ==", `key=${"a".repeat(4097)}`, "prefix=a", "key=a&revision=1"],
      ...["key=a&limit=0", "key=a&limit=1001", "key=a&level=fast", "key=a&cursor=", `key=a&cursor=${cursor}A`],
      ...[`key=b&cursor=${cursor}`, `cursor=${cursor}`, forged(4, 2), forged(4, 0), forged(4, 5), forged(9, 9)],
    ];
    for (const query of queries) expect(problemOf(await get(query)), query).to.include({ code: "BAD_REQUEST" });
  });
});
