/**
 * @module
 * `/queue/<name>/items` on one real node, beside the client's queue. Each test has its own queue.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type BalsaNode, startNode } from "../../../../src/index.ts";
import { until } from "../../../support/until.ts";

type Body = string | Uint8Array;
type Fields = Readonly<Record<string, unknown>>;

describe("the items of a queue over HTTP", () => {
  let node: BalsaNode;

  before(async () => {
    node = await startNode();
    await node.ready();
  });
  after(() => node.close());

  async function send(target: string, init?: RequestInit): Promise<Fields> {
    const response = await fetch(`${node.httpUrl}${target}`, init);
    return { status: response.status, ...((await response.json()) as Fields) };
  }

  const add = (queue: string, query: string, body: Body = "1", headers = {}): Promise<Fields> =>
    send(`/queue/${queue}/items${query}`, { method: "POST", body, headers });
  const get = (queue: string, id: unknown): Promise<Fields> =>
    send(`/queue/${queue}/items?id=${encodeURIComponent(String(id))}`);
  const untilState = (queue: string, id: unknown, state: string): Promise<Fields> =>
    until(`the item is ${state}`, async () => [await get(queue, id)].find((item) => item["state"] === state));

  it("stores the body as sent, without a byte order mark, under the client's name for the queue", async () => {
    const json = ' {"a": 1.50, "a": "é"}\n';
    const { id, ...rest } = await add("a%2Fb%20%c3%a9+", "", `\ufeff${json}`, { "content-type": "image/png" });
    expect(rest).to.deep.equal({ status: 200, added: true });
    expect(await node.client.getText(`balsa/queue/a%2Fb%20%C3%A9%2B/item/${String(id)}`)).to.equal(json);
    const item = await node.client.queue("a/b é+").get(String(id));
    expect(await get("a%2Fb%20%C3%A9%2B", id)).to.deep.equal({ status: 200, id, ...item });
  });

  it("writes the records that add writes", async () => {
    const recordsOf = async (queue: string): Promise<string[]> => {
      const records: string[] = [];
      const prefix = `balsa/queue/${queue}/`;
      for await (const { key, value } of node.client.list({ prefix }))
        records.push(`${Buffer.from(key).toString().slice(prefix.length)} ${Buffer.from(value).toString()}`);
      return records.map((record) => record.replaceAll(/\d{15}-\w{8}-\w{24}/g, "NAME"));
    };
    await add("same-http", "?id=a&delay=1h&priority=-3&attempts=2&backoff=10s");
    await node.client.queue("same-client").add(1, { id: "a", delay: "1h", priority: -3, attempts: 2, backoff: "10s" });
    expect(await recordsOf("same-http")).to.deep.equal(await recordsOf("same-client"));
  });

  it("adds no id that is waiting, running or dead, and runs a done one again", async () => {
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    await add("states", "?id=good", "7");
    await add("states", "?id=bad&attempts=1", "0");
    expect(await add("states", "?id=good", "8")).to.deep.equal({ status: 200, id: "good", added: false });
    const run = (value: number): Promise<number> =>
      value === 0 ? Promise.reject(new Error("zero")) : finished.then(() => value * value);
    const worker = node.client.queue<number>("states").work(run, { keep: "1h", concurrency: 2, onError: () => 0 });
    await untilState("states", "good", "running");
    expect(await untilState("states", "bad", "dead")).to.include({ attempts: 1, error: "zero" });
    for (const id of ["good", "bad"]) expect(await add("states", `?id=${id}`)).to.include({ added: false });
    finish();
    expect(await untilState("states", "good", "done")).to.include({ value: 7, result: 49 });
    await worker.stop();
    expect(await add("states", "?id=good", "8")).to.include({ added: true });
    expect(await get("states", "good")).to.deep.equal({
      status: 200,
      id: "good",
      state: "waiting",
      value: 8,
      attempts: 0,
    });
  });

  it("adds items to a group, and shows it", async () => {
    const ids: unknown[] = [];
    for (const id of ["", "&id=b", ""]) ids.push((await add("groups", `?group=%C3%A9&groupConcurrency=2${id}`))["id"]);
    let finish = (): void => undefined;
    const finished = new Promise<void>((resolve) => (finish = resolve));
    const worker = node.client.queue("groups").work(() => finished, { keep: "1h", concurrency: 3 });
    expect(await untilState("groups", "b", "running")).to.include({ group: "é" });
    expect(await get("groups", ids[2])).to.include({ state: "waiting", group: "é" });
    finish();
    expect(await untilState("groups", ids[2], "done")).to.include({ group: "é" });
    await worker.stop();
  });

  it("sets and removes a group's rate", async () => {
    await add("rates", "?id=a&group=g&groupConcurrency=2&groupRateMax=1&groupRatePer=1h");
    await add("rates", "?id=b&group=g&groupConcurrency=2");
    const queue = node.client.queue("rates");
    const worker = queue.work(() => undefined, { keep: "1h", concurrency: 2 });
    await untilState("rates", "a", "done");
    expect([(await get("rates", "b"))["state"], await queue.count("delayed")]).to.deep.equal(["waiting", 1]);
    await add("rates", "?id=c&group=g&groupConcurrency=2&groupRate=null");
    for (const id of ["b", "c"]) await untilState("rates", id, "done");
    await worker.stop();
  });

  it("adds no id that uniqueFor holds, whoever has added it", async () => {
    const queue = node.client.queue("unique");
    expect(await add("unique", "?id=a&uniqueFor=1h")).to.include({ added: true });
    await queue.add(1, { id: "b", uniqueFor: "1h" });
    await queue.clear("waiting");
    for (const id of ["a", "b"])
      expect(await add("unique", `?id=${id}&uniqueFor=1h`)).to.deep.equal({ status: 200, id, added: false });
    expect(await queue.count("waiting")).to.equal(0);
  });

  it("returns the first outcome to a retry, with a key or in a session", async () => {
    const { id } = await send("/session", { method: "POST", headers: { "balsa-session": "new" } });
    const inSession = (number: number, awaited: number): object => ({
      "balsa-session": `${String(id)}; number=${number}; awaited=${awaited}`,
    });
    const withKey = (key: string): object => ({ "idempotency-key": key });
    for (const [headers, retry] of [
      [withKey("one"), withKey("one")],
      [withKey("two"), withKey("two")],
      [inSession(1, 1), inSession(1, 1)],
      [inSession(2, 1), inSession(2, 2)],
    ]) {
      const first = await add("retries", "", "1", headers);
      expect(first).to.include({ added: true });
      expect(await add("retries", "", "1", retry)).to.deep.equal(first);
    }
    expect(await add("retries", "", "2", withKey("one"))).to.include({ status: 422 });
    expect(await node.client.queue("retries").count("waiting")).to.equal(4);
  });

  it("stores a valid trace context beside the item's own options, and ignores an invalid one", async () => {
    const ids = "0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const traceparent = `00-${ids}`;
    const invalid = [
      "",
      "x",
      `ff-${ids}`,
      `${traceparent}-a`,
      traceparent.toUpperCase(),
      `${traceparent}, ${traceparent}`,
    ];
    invalid.push(`00-${"0".repeat(32)}${ids.slice(32)}`, `00-${ids.slice(0, 33)}${"0".repeat(16)}-01`);
    const cases: [headers: object, stored: object][] = [
      [{ traceparent }, { traceparent }],
      [{ traceparent: `01-${ids}-later` }, { traceparent }],
      [
        { traceparent, tracestate: "a".repeat(512) },
        { traceparent, tracestate: "a".repeat(512) },
      ],
      ...["a".repeat(513), '"'.repeat(300), "a=\xe9"].map((tracestate): [object, object] => [
        { traceparent, tracestate },
        { traceparent },
      ]),
      ...invalid.map((text): [object, object] => [{ traceparent: text, tracestate: "a=b" }, {}]),
    ];
    for (const [at, [headers, stored]] of cases.entries()) {
      await add(`traced-${at}`, "?attempts=2", "1", headers);
      const [waiting] = (await node.client.listPage({ prefix: `balsa/queue/traced-${at}/index/waiting/` })).items;
      const { own } = JSON.parse(Buffer.from(waiting?.value ?? []).toString()) as Fields;
      expect(own, JSON.stringify(headers)).to.deep.equal({ attemptsMax: 2, ...stored });
    }
    const first = await add("traced", "", "1", { "idempotency-key": "traced", traceparent });
    for (const headers of [{}, { traceparent: traceparent.replace("0af", "1af") }])
      expect(await add("traced", "", "1", { "idempotency-key": "traced", ...headers })).to.deep.equal(first);
  });

  it("rejects bad input with its cause, and adds nothing", async () => {
    const queries = {
      "replace=true": "replace",
      "id=": "id",
      "id=a&id=b": "twice",
      [`id=${"x".repeat(4090)}`]: "id has 4090 bytes",
      "delay=5": "delay",
      "priority=101": "priority",
      "priority=": "priority",
      "priority=0x1": "priority",
      "attempts=0": "attempts",
      "attempts=1.5": "attempts",
      "backoff=1000": "backoff",
      "orderingKey=k&delay=1s": "exclude",
      "group=a": "group=acme&groupConcurrency=3",
      "groupConcurrency=1": "need each other",
      "groupRateMax=1&groupRatePer=1s": "need group",
      "group=a&groupConcurrency=1&groupRateMax=1": "groupRateMax=100&groupRatePer=1m",
      "group=a&groupConcurrency=1&groupRateMax=0&groupRatePer=1s": "groupRateMax is",
      "group=a&groupConcurrency=1&groupRateMax=1&groupRatePer=0s": "groupRatePer is",
      "group=a&groupConcurrency=1&groupRate=5": "groupRate takes only null",
      "group=a&groupConcurrency=1&groupRate=null&groupRateMax=1": "groupRate takes only null",
      "group=&groupConcurrency=1": "group is empty",
      "group=a&groupConcurrency=101": "groupConcurrency is",
      "group=a&groupConcurrency=1&priority=1": "exclude",
      "group=a&groupConcurrency=1&orderingKey=k": "exclude",
      "uniqueFor=1h": "needs the id",
      "id=a&uniqueFor=soon": "uniqueFor is",
      [`orderingKey=${"k".repeat(257)}`]: "orderingKey",
    };
    const expectRejected = async (response: Promise<Fields>, cause: string): Promise<void> => {
      const { status, detail } = await response;
      expect(status, cause).to.equal(400);
      expect(detail).to.include(cause).and.not.include("secret");
    };
    for (const [query, cause] of Object.entries(queries)) await expectRejected(add("bad", `?${query}`), cause);
    const texts = ["", "secret", '{"secret":', "\ufeff\ufeff1", "NaN"];
    for (const body of [...texts, Buffer.from([0x22, 0xff, 0x22]), Buffer.from("\ufeff1", "utf16le")])
      await expectRejected(add("bad", "", body), "not JSON");
    for (const name of ["bad%ff", "bad".repeat(700)]) await expectRejected(add(name, ""), "name");
    await expectRejected(send("/queue/bad/items"), "id is missing");
    await expectRejected(get("bad", ""), "id");
    expect(await add("bad", "", `"${"x".repeat(2 ** 20 - 1)}"`)).to.include({ status: 413 });
    expect(await node.client.count({ prefix: "balsa/queue/bad" })).to.equal(0);
  });

  it("names the cause of a syntax error, without a word of the value", async () => {
    const word = "column 7: unexpected word or character; a string needs double quotes";
    for (const [value, cause] of [
      ...["NaN", "-Infinity"].map((each) => [each, "column 7: JSON has neither NaN nor Infinity"]),
      ...["NaNny", "True", "'a'", "secret"].map((each) => [each, word]),
      ["0123", "column 8: a comma is expected"],
    ]) {
      const detail = `the body is not JSON: line 1, ${cause}`;
      expect(await add("syntax", "", `{"a": ${value}}`)).to.include({ status: 400, detail });
    }
  });

  it("is named in the 404 for a guessed path", async () => {
    for (const path of ["/queue", "/queue/a", "/queue/a/items/", "/queue/a/b/items", "/queues/a/jobs", "/jobs"]) {
      const { status, detail } = await send(path, { method: "POST", body: "1" });
      expect(status, path).to.equal(404);
      expect(detail, path).to.include("/queue/<name>/items");
    }
  });

  it("takes the largest value, however many escapes it has", async () => {
    const value = '"'.repeat(2 ** 19 - 1);
    const { id } = await add("large", "", `\ufeff${JSON.stringify(value)}`);
    expect((await get("large", id))["value"] === value).to.equal(true);
  });

  it("takes and returns a value that is nested 1000 deep, and no deeper one", async () => {
    const nested = (depth: number): string => `${"[".repeat(depth)}"[\\"[{\\\\"${"]".repeat(depth)}`;
    await add("deep", "?id=a", nested(1000));
    const text = await (await fetch(`${node.httpUrl}/queue/deep/items?id=a`)).text();
    expect(text).to.equal(`{"id":"a","state":"waiting","value":${nested(1000)},"attempts":0}`);
    expect(await add("deep", "?id=b", nested(1001))).to.include({ status: 400 });
    expect(await get("deep", "b")).to.include({ status: 404 });
    await node.client.put("balsa/queue/deep/item/a", nested(400_000));
    expect((await get("deep", "a")).detail).to.include("more than 1000 deep");
  });

  it("ends the search for an item without a position at the request's timeout", async () => {
    const keys = Array.from({ length: 10_000 }, (_, at) => [`balsa/queue/long/index/waiting/${at}`, "{}"]);
    await send("/key", { method: "POST", body: JSON.stringify(Object.fromEntries(keys)) });
    await node.client.put("balsa/queue/long/item/a", "1");
    const headers = { "balsa-timeout": "1ms" };
    const { code } = await send("/queue/long/items?id=a&level=stale", { headers });
    expect(code).to.be.oneOf(["TIMEOUT", "OVERLOADED"]);
    expect(await get("long", "a")).to.include({ code: "KEY_NOT_FOUND" });
  });

  it("outlasts keys that no queue wrote", async () => {
    const keys = { "item/a": "{", "dead/a": "{}", "item/b": "1", "dead/b": '{"error":{"toString":1}}', "item/c": "1" };
    const pointers = { "at/c": Uint8Array.of(0xff), "item/d": "1", "at/d": "x".repeat(100_000) };
    for (const [key, value] of Object.entries({ ...keys, ...pointers }))
      await node.client.put(`balsa/queue/odd/${key}`, value);
    for (const id of ["a", "b", "c"]) expect(await get("odd", id), id).to.include({ code: "BAD_REQUEST" });
    expect(await get("odd", "d")).to.include({ status: 404, code: "KEY_NOT_FOUND" });
  });

  it("tells a worker without a key that it has not registered", async () => {
    const { id: lease } = await send("/lease", { method: "POST", body: '{"ttl":"1m"}' });
    const body = JSON.stringify({ queue: "take", worker: "w", lease, now: 0, attemptsMax: 1, backoffMs: 0 });
    const { code, detail } = await send("/queue/take", { method: "POST", body });
    expect(code).to.equal("LEASE_NOT_FOUND");
    expect(detail).to.include("the worker has no key");
  });
});
