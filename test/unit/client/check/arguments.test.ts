/**
 * @module
 * Mistakes in plain JavaScript programs. They are rejected before anything is sent, in the program's own terms.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { BalsaError } from "../../../../src/base/errors/balsa-error.ts";
import { BalsaClient } from "../../../../src/client/balsa-client.ts";
import { type FakeNode, respondJson, startFakeNode } from "../../../support/client/fake-node.ts";
import { warningsDuring } from "../../../support/warnings.ts";

/** The client as plain JavaScript sees it: every method accepts anything. */
type Untyped = Readonly<Record<string, (...args: readonly unknown[]) => unknown>>;

let node: FakeNode;
let client: BalsaClient;
let plain: Untyped;
let leases: Untyped;
let members: Untyped;

before(async () => {
  node = await startFakeNode(({ method, path }, response) => {
    if (path.startsWith("/keys") && method === "GET") respondJson(response, 200, { revision: 4, items: [] });
    else if (path.startsWith("/keys")) respondJson(response, 200, { revision: 4, deleted: 0 });
    else if (path.startsWith("/txn")) respondJson(response, 200, { succeeded: true, revision: 4, results: [] });
    else if (path === "/lease") respondJson(response, 201, { id: "7", ttlMs: 30_000 });
    else response.writeHead(method === "GET" ? 200 : 204, { etag: '"3"', "balsa-revision": "4" }).end();
  });
  client = new BalsaClient({ endpoints: [node.endpoint], timeoutMs: 2_000 });
  plain = client as unknown as Untyped;
  leases = client.leases as unknown as Untyped;
  members = client.members as unknown as Untyped;
});

after(async () => {
  client.close();
  await node.close();
});

/** The outcome of a promise, or of the first step of a generator. */
async function outcomeOf(result: unknown): Promise<unknown> {
  const isStream = typeof result === "object" && result !== null && Symbol.asyncIterator in result;
  const settled = isStream ? (result as AsyncGenerator<unknown>).next() : result;
  return await Promise.resolve(settled).catch((cause: unknown) => cause);
}

const controller = new AbortController();
const half = "a\ud83d";

type Mistake = readonly [call: string, args: readonly unknown[], message: RegExp];

const mistakes: readonly Mistake[] = [
  ["put", ["visits", undefined], /^put\("visits"\): the value is undefined, and has to be a string or a Uint8Array$/],
  ["put", ["visits", 5], /^put\("visits"\): the value is 5,/],
  ["put", ["visits", { a: 1 }], /the value is \{ a: 1 \}/],
  ["put", ["visits", half], /half a surrogate pair/],
  ["put", [undefined, "1"], /^put: the key is undefined/],
  ["put", ["", "1"], /the key is empty/],
  ["put", ["k", "v", "30s"], /the options of put are "30s"/],
  ["put", ["k", "v", 30], /the options of put are 30/],
  ["put", ["k", "v", null], /the options of put are null/],
  ["put", ["k", "v", { ttl: 30 }], /ttl is 30, and takes a duration from "1s"/],
  ["put", ["k", "v", { ttl: "30" }], /ttl is "30"/],
  ["put", ["k", "v", { ttlMs: 30 }], /ttlMs is 30, and takes milliseconds from 1000/],
  ["put", ["k", "v", { ttlMs: "30s" }], /ttlMs is "30s"/],
  ["put", ["k", "v", { ttl: "30s", lease: "3" }], /exclude each other/],
  ["put", ["k", "v", { ttl: "30s", ttlMs: 30_000 }], /ttl and ttlMs exclude each other/],
  ["put", ["k", "v", { lease: null }], /lease is null/],
  ["put", ["k", "v", { ttlMS: 30_000 }], /put does not take ttlMS; did you mean ttlMs\?/],
  ["put", ["k", "v", { expiresIn: 30 }], /use expires: "30s" for data, or ttl for what a process keeps alive/],
  ["put", ["k", "v", { EX: 30 }], /use expires: "30s" for data/],
  ["put", ["k", "v", { modRevision: 7 }], /put does not take modRevision; use condition: \{ modRevision \}/],
  ["put", ["k", "v", { ifAbsent: true }], /use condition: "absent"/],
  ["put", ["k", "v", { conditions: "absent" }], /did you mean condition\?/],
  ["put", ["k", "v", { condition: null }], /condition is null, and takes "absent", "present" or \{ modRevision \}/],
  ["put", ["k", "v", { condition: { modrevision: 7 } }], /condition is \{ modrevision: 7 \}/],
  ["put", ["k", "v", { condition: { modRevision: undefined } }], /condition.modRevision is undefined/],
  ["put", ["k", "v", { idempotencyKey: null }], /idempotencyKey is null/],
  ["put", ["k", "v", { idempotencyKey: "two words" }], /visible ASCII/],
  ["put", ["k", "v", { signal: controller }], /signal is an AbortController, and has to be an AbortSignal/],
  ["delete", ["k", { condition: "absent" }], /takes "present" or/],
  ["delete", ["k", { ifMatch: 7 }], /use condition/],
  ["delete", [null], /the key is null/],
  ["get", [""], /the key is empty/],
  ["get", ["k", { level: "stael" }], /level is "stael", and takes "linearizable"/],
  ["get", ["k", { maxAgeMs: 200 }], /^get\("k"\): maxAgeMs belongs to level: "stale"/],
  ["getText", ["k", { revision: -1 }], /revision is -1/],
  ["getItem", [7], /the key is 7/],
  ["putAll", [{ a: "1", b: undefined }], /the value of "b" is undefined, and has to be a string/],
  ["putAll", [new Map([["a", "1"]])], /the pairs are a Map/],
  ["putAll", [{ a: "1" }, { ttl: "30s" }], /putAll takes no conditions and no time to live/],
  ["list", ["tmp/"], /the range is the string "tmp\/"; use \{ prefix: "tmp\/" \}/],
  ["list", [{ prefix: undefined }], /names no keys; prefix: "" names all keys/],
  ["list", [{ prefx: "tmp/" }], /has the field prefx/],
  ["list", [{ start: "a", ends: "b" }], /has the field ends/],
  ["keys", [undefined], /the range is undefined/],
  ["listPage", [{ prefix: "a", end: "b" }], /either prefix, or start and end/],
  ["keysPage", [{ start: "ab", end: "a" }], /the end of the range lies before its start/],
  ["deleteRange", [{ start: "b", end: "ab" }], /the end of the range lies before its start/],
  ["keysPage", [{ prefix: "a" }, { order: "down" }], /order is "down", and takes "asc", "desc"/],
  ["deleteRange", ["tmp/"], /^deleteRange\("tmp\/"\): the range is the string/],
  ["deleteRange", [{}], /names no keys/],
  ["deleteRange", [{ prefix: "a", limit: 3 }], /has the field limit/],
  ["deleteRange", [{ prefix: "a" }, { limit: 3 }], /all keys of the range are deleted/],
  ["deleteRange", [{ prefix: "a" }, { delimiter: "/" }], /does not take delimiter; all keys/],
  ["deleteRange", [{ prefix: "a" }, { cursor: "c", atomic: false }], /does not take cursor; all keys/],
  ["deleteRange", [{ prefix: "a" }, { revision: 3 }], /does not take revision; all keys/],
  ["txn", [{ then: [{ delete: { prefix: "a", delimiter: Uint8Array.of(0) } }] }], /delete does not take delimiter/],
  ["txn", [{ else: [{ delete: { start: "a", limit: 0 } }] }], /delete does not take limit/],
  ["txn", [{ iff: [], then: [] }], /does not take iff/],
  ["txn", [{ then: { put: { key: "a", value: "1" } } }], /then is \{ put: \{…\} \}, and has to be an array/],
  ["txn", [{ then: [{ set: { key: "a", value: "1" } }] }], /^txn: then\[0\] takes exactly one of put, get/],
  ["txn", [{ then: [{ put: { key: "a", value: "1" }, delete: { key: "b" } }] }], /exactly one of/],
  ["txn", [{ then: [{ put: { key: "a", value: 1 } }] }], /then\[0\]\.put: the value is 1/],
  [
    "txn",
    [{ then: [{ put: { key: "a", value: "1", expires: 3 } }] }],
    /then\[0\]\.put: expires is 3, and takes a Date/,
  ],
  ["put", ["k", "v", { expires: "2030-01-01T00:00:00Z" }], /takes a Date, or a duration such as "10m"/],
  ["put", ["k", "v", { expires: "500000w" }], /expires is after the year 9999/],
  ["put", ["k", "v", { expires: "10m", ttl: "5s" }], /expires and a time to live exclude each other/],
  ["put", ["k", "v", { expires: new Date(Number.NaN) }], /expires is an invalid Date/],
  ["put", ["k", "v", { expires: new Date(8e15) }], /expires is after the year 9999/],
  ["put", ["k", "v", { expires: new Date(0), ttl: "5s" }], /expires and a time to live exclude each other/],
  ["put", ["k", "v", { expires: new Date(0), lease: "128" }], /expires and a lease exclude each other/],
  ["put", ["k", "v", { expiresAt: new Date(0) }], /use expires, with a Date/],
  ["putAll", [{ k: "v" }, { expires: new Date(0) }], /putAll does not take expires/],
  ["txn", [{ then: [{ delete: { prefix: undefined } }] }], /then\[0\]\.delete: .*names no keys/],
  ["txn", [{ if: [{ key: "a", target: "version", op: "=", operand: "1" }] }], /if\[0\]\.operand is "1"/],
  ["txn", [{ if: [{ key: "a", target: "value", op: "==", operand: "1" }] }], /if\[0\]\.op is "=="/],
  ["txnJson", [{ then: [] }], /the transaction is \{ then: an array \}/],
  ["compact", [undefined], /the revision is undefined/],
  ["watch", ["jobs/"], /the range is the string "jobs\/"/],
  ["watch", [{ prefix: undefined }], /names no keys/],
  ["watch", [{ prefix: "a" }, { revision: 7 }], /watch does not take revision; use since/],
  ["watch", [{ prefix: "a" }, { since: null }], /since is null/],
  ["lock", [undefined], /the name of the lock is undefined/],
  ["lock", ["a", { ttl: "1h30" }], /^lock\("a"\): ttl is "1h30"/],
  ["lock", ["a", { waitMs: "1s" }], /waitMs is "1s"/],
  ["lock", ["a", 5_000], /the options of lock are 5000/],
  ["put", ["k", "v", { timeout: 2_000 }], /put does not take timeout; did you mean timeoutMs\?/],
  ["put", ["k", "v", { comment: "mine" }], /put does not take comment; it takes signal, /],
  ["put", ["k", "v", { expiresInSeconds: 600 }], /does not take expiresInSeconds; use expires: "30s"/],
  ["put", ["k", "v", new Map([["expires", "1s"]])], /are a Map; use Object.fromEntries/],
  ["putJson", ["k", { user: Promise.resolve(1) }], /it holds a promise/],
  ["get", ["k", { consistency: "stale" }], /get does not take consistency/],
  ["increment", ["k", 1, { keepExpiry: false }], /increment cannot remove an expiry/],
  ["update", ["k", () => 1, { keepExpiry: true, expires: "1s" }], /keepExpiry excludes/],
  ["list", [{ prefix: "a", limit: 3 }], /the range of list has the field limit/],
  ["list", [{ prefix: "a" }, 10], /the options of list are 10/],
  ["watch", [{ key: "a", since: 3 }], /the watched key does not take since/],
  ["watch", [{ key: "a" }, { background: "true" }], /background is "true"/],
  ["txn", [{ compare: [], success: [] }], /does not take compare; conditions are in the transaction's if/],
  ["txn", [{ then: [], expires: "1s" }], /the transaction does not take expires/],
  ["txn", [{ then: [{ put: { key: "a", value: "1", keepExpiry: true } }] }], /put does not take keepExpiry; read/],
  ["txn", [{ then: [{ put: { key: "a", value: "1", modRevision: 3 } }] }], /put does not take modRevision; cond/],
  ["txn", [{ then: [{ put: { key: "a", value: "1" }, condition: "absent" }] }], /then\[0\] does not take condition/],
  ["txn", [{ then: [{ delete: { key: "a", condition: "present" } }] }], /delete does not take condition/],
  ["txn", [{ then: [{ get: { key: "a", revision: 3 } }] }], /get does not take revision/],
  ["elect", ["a", { value: 5 }], /value is 5/],
];

describe("a call with a mistake", () => {
  for (const [call, args, message] of mistakes) {
    it(`is rejected before anything is sent: ${message.source}`, async () => {
      const requested = node.requests.length;
      const rejected = await outcomeOf(plain[call]?.(...args));
      expect(rejected).to.be.instanceOf(BalsaError).and.include({ code: "BAD_REQUEST", outcome: "not-applied" });
      expect((rejected as BalsaError).message).to.match(message);
      expect(node.requests.length).to.equal(requested);
    });
  }

  it("is a RangeError for an invalid duration, and names the call", async () => {
    const rejected = await outcomeOf(plain["put"]?.("visits", "5", { timeoutMs: "5s" }));
    expect(rejected).to.be.instanceOf(RangeError).and.include({
      code: "BAD_REQUEST",
      message: 'put("visits"): timeoutMs is "5s", and takes milliseconds from 1 to 60000',
    });
  });

  it("is rejected in leases and members too", async () => {
    const requested = node.requests.length;
    const rejections = [
      leases["grant"]?.(30),
      leases["grant"]?.(undefined),
      leases["hold"]?.("30"),
      leases["revoke"]?.(undefined),
      members["remove"]?.(""),
      members["promote"]?.(undefined),
    ];
    for (const rejection of rejections) expect(await outcomeOf(rejection)).to.include({ code: "BAD_REQUEST" });
    expect(node.requests.length).to.equal(requested);
  });

  it("of the constructor is a RangeError with a code", () => {
    const Plain = BalsaClient as unknown as new (options?: unknown) => BalsaClient;
    for (const options of [
      undefined,
      "a:1",
      {},
      { endpoints: "a:1" },
      { endpoints: [] },
      { endpoints: [undefined, ""] },
    ]) {
      expect(() => new Plain(options))
        .to.throw(RangeError)
        .that.includes({ code: "BAD_REQUEST" });
    }
    expect(() => new Plain({ endpoints: "a:1" })).to.throw('endpoints is "a:1", and has to be an array');
    expect(() => new Plain({ endpoints: ["a:1"], repeatWrites: "false" })).to.throw(RangeError, "repeatWrites is");
  });

  it("of the constructor is rejected if it is an unknown option", () => {
    expect(() => new BalsaClient({ endpoints: ["a:1"], ...{ keyPrefix: "staging/" } }))
      .to.throw("a client does not take keyPrefix")
      .that.includes({ code: "BAD_REQUEST" });
  });
});

describe("a call with a harmless mistake", () => {
  it("is served, and warned of once if its range is empty", async () => {
    const warnings = await warningsDuring(async () => {
      for (let time = 0; time < 2; time++) await outcomeOf(plain["list"]?.({}));
    });
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.contain("reads the whole store");
  });

  it("is served if an unknown option is undefined, or a number is text", async () => {
    const from = node.requests.length;
    await plain["put"]?.("k", "v", { comment: undefined, timeoutMs: "1500" });
    await plain["txn"]?.({ then: [{ range: { prefix: "a", limit: "3" } }] });
    expect(Buffer.from(node.requests[from + 1]?.body ?? "").toString()).to.contain('"limit":3');
  });

  it("obeys the signal of an AbortController or a Request that is given as its options", async () => {
    const controller = new AbortController();
    const all = [controller, new Request(node.endpoint, { signal: controller.signal })];
    for (const options of all) expect(await client.get("k", options)).to.include({ modRevision: 3 });
    const reason = new Error("cancelled");
    controller.abort(reason);
    for (const options of all) expect(await outcomeOf(client.get("k", options))).to.equal(reason);
  });

  it("lists each range of an array that is mapped with it", async () => {
    const listPage = client.listPage.bind(client) as (range: object) => Promise<unknown>;
    for (const page of await Promise.all([{ prefix: "a" }, { prefix: "b" }].map(listPage)))
      expect(page).to.include({ revision: 4 });
  });

  it("is served as usual when its numbers are strings, or a listed item is passed in", async () => {
    const from = node.requests.length;
    await plain["put"]?.("k", "v", { ttlMs: "30000", condition: { modRevision: "7" }, idempotencyKey: 12 });
    const item = { key: "k", value: "v", createRevision: 1, modRevision: 3, version: 2, lease: "4" };
    await plain["txn"]?.({ then: [{ put: item }, { delete: { ...item, key: "l" } }] });
    const [put, txn] = node.requests.slice(from);
    expect(put).to.include({ path: "/key/k?ttl=30000ms" });
    expect(put?.headers).to.include({ "if-match": '"7"', "idempotency-key": "12" });
    expect(JSON.parse(Buffer.from(txn?.body ?? "").toString())).to.deep.equal({
      then: [{ put: { key: "k", value: "v", lease: "4" } }, { delete: { key: "l" } }],
    });
  });

  it("sends a deletion whose delimiter or cursor is null or empty", async () => {
    await using own = new BalsaClient({ endpoints: [node.endpoint] });
    const from = node.requests.length;
    for (const none of [null, false, "", new Uint8Array()])
      await own.deleteRange({ prefix: "a" }, { delimiter: none, cursor: none } as object);
    expect(node.requests.slice(from).map(({ path }) => path)).to.deep.equal(Array(4).fill("/keys?prefix=a"));
  });

  it("reads each key of a list that is mapped with it", async () => {
    // Like keys.map(client.get, client), which passes each call an index as its options.
    const warnings = await warningsDuring(async () => {
      const found = await Promise.all(["a", "b", "c"].map((key, at) => plain["get"]?.(key, at)));
      for (const one of found) expect(one).to.include({ revision: 4 });
    });
    expect(warnings).to.deep.equal(["BalsaWarning: the options of get are a number, and have to be an object"]);
  });

  it("accepts a ttl as a string wherever it accepts one", async () => {
    const from = node.requests.length;
    await client.put("k", "v", { ttl: "30s" });
    await client.txn({ then: [{ put: { key: "k", value: "v", ttl: "2m" } }] });
    await client.leases.grant("1h");
    const [put, txn, grant] = node.requests.slice(from);
    expect(put?.path).to.equal("/key/k?ttl=30000ms");
    expect(Buffer.from(txn?.body ?? "").toString()).to.contain('"ttl":"120000ms"');
    expect(Buffer.from(grant?.body ?? "").toString()).to.equal('{"ttl":"3600000ms"}');
  });
});
