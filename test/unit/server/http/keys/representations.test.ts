import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { problemOf, type Reply, type SendOptions, sendRequest } from "../../../../support/server/client.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";

const digits = "0123456789";

describe("http: the response for a key", () => {
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start();
    await sendRequest(node.port, "PUT", "/key/a", { body: digits });
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  const read = (headers: NonNullable<SendOptions["headers"]>, method = "GET", path = "/key/a"): Promise<Reply> =>
    sendRequest(node.port, method, path, { headers });
  const part = async (headers: NonNullable<SendOptions["headers"]>): Promise<unknown> => {
    const reply = await read(headers);
    return [reply.status, reply.headers["content-range"], reply.body.toString()];
  };
  const cachingOf = ({ status, headers }: Reply): unknown => [status, headers.vary, headers["cache-control"]];

  it("is the value for clients without a preference for JSON, and the record for those that prefer it", async () => {
    const plain = await read({ accept: "application/json, text/plain, */*" });
    expect([plain.headers["content-type"], plain.body.toString()]).to.deep.equal(["application/octet-stream", digits]);
    const record = await read({ accept: "application/json" });
    expect(record.headers["content-type"]).to.equal("application/json");
    const lines = await read({ accept: ["*/*;q=0.1", "application/json"] });
    expect(lines.headers["content-type"]).to.equal("application/json");
  });

  it("tells caches to keep value and record apart, and to keep no record", async () => {
    expect(cachingOf(await read({}))).to.deep.equal([200, "Accept", "no-cache"]);
    expect(cachingOf(await read({}, "HEAD"))).to.deep.equal([200, "Accept", "no-cache"]);
    expect(cachingOf(await read({}, "GET", "/key/a?level=stale"))).to.deep.equal([200, "Accept", "no-cache"]);
    expect(cachingOf(await read({}, "GET", "/key/a?revision=1"))).to.deep.equal([200, "Accept", "no-cache"]);
    expect(cachingOf(await read({ "if-none-match": '"1"' }))).to.deep.equal([304, "Accept", "no-cache"]);
    expect(cachingOf(await read({ range: "bytes=1-" }))).to.deep.equal([206, "Accept", "no-cache"]);
    expect(cachingOf(await read({}, "GET", "/key/none"))).to.deep.equal([404, "Accept", "no-cache"]);
    expect(cachingOf(await read({ accept: "application/json" }))).to.deep.equal([200, "Accept", "no-store"]);
    expect(cachingOf(await read({}, "GET", "/keys"))).to.deep.equal([200, "Accept", "no-store"]);
    const lines = await read({ accept: "application/x-ndjson" }, "GET", "/keys");
    expect(cachingOf(lines)).to.deep.equal([200, "Accept", "no-store"]);
  });

  it("is a part of the value when the request names one", async () => {
    const parts: readonly (readonly [range: string, contentRange: string, bytes: string])[] = [
      ["bytes=0-0", "bytes 0-0/10", "0"],
      ["bytes=5-", "bytes 5-9/10", "56789"],
      ["bytes=2-4", "bytes 2-4/10", "234"],
      ["bytes=8-99", "bytes 8-9/10", "89"],
      ["bytes=-3", "bytes 7-9/10", "789"],
      ["bytes=-99", "bytes 0-9/10", digits],
      ["Bytes = 1 - 2", "bytes 1-2/10", "12"],
    ];
    for (const [range, contentRange, bytes] of parts)
      expect(await part({ range })).to.deep.equal([206, contentRange, bytes]);
    const reply = await read({ range: "bytes=5-" });
    expect(reply.headers).to.include({ etag: '"1"', "content-length": "5", "accept-ranges": "bytes" });
  });

  it("is the whole value when the range is several, of another unit, malformed or of HEAD", async () => {
    for (const range of ["bytes=0-1,3-4", "items=0-1", "bytes=4-2", "bytes=", "bytes=-", "0-1"])
      expect(await part({ range })).to.deep.equal([200, undefined, digits]);
    const head = await read({ range: "bytes=5-" }, "HEAD");
    expect([head.status, head.headers["content-length"]]).to.deep.equal([200, "10"]);
    expect(head.headers["accept-ranges"]).to.equal("bytes");
  });

  it("is rejected when the range starts beyond the value, which may be empty", async () => {
    await sendRequest(node.port, "PUT", "/key/empty", { body: "" });
    for (const [path, range, length] of [
      ["/key/a", "bytes=10-", 10],
      ["/key/a", "bytes=99-100", 10],
      ["/key/a", "bytes=-0", 10],
      ["/key/empty", "bytes=0-", 0],
    ] as const) {
      const reply = await read({ range }, "GET", path);
      expect(problemOf(reply)).to.include({ code: "RANGE_NOT_SATISFIABLE", status: 416 });
      expect(reply.headers["content-range"]).to.equal(`bytes */${length}`);
    }
    expect((await read({ range: "bytes=-5" }, "GET", "/key/empty")).status).to.equal(200);
  });

  it("is the rest of a download only while the value is the same", async () => {
    const rest = [206, "bytes 5-9/10", "56789"];
    expect(await part({ range: "bytes=5-", "if-range": '"1"' })).to.deep.equal(rest);
    for (const other of ['"2"', 'W/"1"', "Wed, 21 Oct 2015 07:28:00 GMT"])
      expect(await part({ range: "bytes=5-", "if-range": other })).to.deep.equal([200, undefined, digits]);
    expect(await part({ range: "bytes=5-", "if-match": '"7", "1"' })).to.deep.equal(rest);
    expect((await read({ range: "bytes=5-", "if-none-match": '"1"' })).status).to.equal(304);
  });

  it("is never a part of a record", async () => {
    const reply = await read({ range: "bytes=0-1", accept: "application/json" });
    expect([reply.status, JSON.parse(reply.body.toString()).value]).to.deep.equal([200, digits]);
    expect(reply.headers["accept-ranges"]).to.equal(undefined);
  });

  it("is the whole record for a cache that has the value under the same tag", async () => {
    const requested = { accept: "application/json", "if-none-match": '"1"' };
    const caches = [{ "user-agent": "Mozilla/5.0 (X11; Linux x86_64)" }, { via: "1.1 proxy" }];
    for (const cache of caches) {
      expect((await read({ ...requested, ...cache })).status).to.equal(200);
      expect((await read({ "if-none-match": '"1"', ...cache })).status).to.equal(304);
    }
    expect((await read(requested)).status).to.equal(304);
  });

  it("does not depend on an Idempotency-Key, which reads ignore", async () => {
    const headers = { "idempotency-key": "k" };
    for (const path of ["/key/a", "/keys", "/lease", "/status", "/cluster/members"])
      expect([path, (await read(headers, "GET", path)).status]).to.deep.equal([path, 200]);
    expect((await read({ ...headers, accept: "application/x-ndjson" }, "GET", "/keys")).status).to.equal(200);
  });

  it("is never sniffed or run by a browser, on the fast path and off it", async () => {
    for (const connection of ["keep-alive", "close"]) {
      for (const [path, headers] of [
        ["/key/a", {}],
        ["/key/a?level=stale", {}],
        ["/key/a", { range: "bytes=1-" }],
        ["/key/a", { accept: "application/json" }],
        ["/keys", {}],
        ["/keys", { accept: "application/x-ndjson" }],
      ] as const) {
        const reply = await read({ ...headers, connection }, "GET", path);
        expect(reply.headers, path).to.include({
          "x-content-type-options": "nosniff",
          "content-security-policy": "sandbox",
        });
      }
    }
  });

  it("is stored as sent if Content-Encoding names only a character set", async () => {
    const put = async (coding: string): Promise<number> =>
      (await sendRequest(node.port, "PUT", "/key/a", { headers: { "content-encoding": coding }, body: coding })).status;
    for (const coding of [
      "utf-8",
      "UTF8",
      '"utf-8"',
      "charset=utf-8",
      "ISO-8859-1",
      "us-ascii",
      "identity, utf-8",
      "none",
    ]) {
      expect(await put(coding), coding).to.equal(204);
      expect((await read({})).body.toString()).to.equal(coding);
    }
    for (const coding of ["br", "deflate", "zstd", "base64", "aws-chunked", "utf-8, gzip"])
      expect(await put(coding), coding).to.equal(415);
  });

  it("is never compressed content: a body with an encoding is rejected", async () => {
    const bodies: readonly (readonly [method: string, path: string, body: string])[] = [
      ["PUT", "/key/a", "x"],
      ["POST", "/key", '{"a":"b"}'],
      ["POST", "/txn", '{"then":[]}'],
      ["POST", "/lease", '{"ttl":"1m"}'],
      ["POST", "/remove", '{"id":"n2"}'],
    ];
    for (const [method, path, body] of bodies) {
      const reply = await sendRequest(node.port, method, path, { headers: { "content-encoding": "gzip" }, body });
      expect(problemOf(reply)).to.include({ code: "UNSUPPORTED_ENCODING", status: 415, outcome: "not-applied" });
      expect(reply.headers["accept-encoding"]).to.equal("identity");
    }
    expect((await read({})).body.toString()).to.equal(digits);
    const identity = { headers: { "content-encoding": "Identity" }, body: "x" };
    expect((await sendRequest(node.port, "PUT", "/key/a", identity)).status).to.equal(204);
  });
});
