/**
 * @module
 * Tests every route in the route table with each kind of operation and token. A new route without an entry here fails
 * the test.
 */

import { randomUUID } from "node:crypto";
import { expect } from "chai";
import { after, before, beforeEach, describe, it } from "mocha";
import { encodeFrames } from "../../../../src/base/batch/frames.ts";
import { everyEndpoint } from "../../../../src/server/http/routes.ts";
import { problemOf, type SendOptions, sendRequest, statusOfStream } from "../../../support/server/client.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { addToken, type TestPermissions } from "../../../support/server/tokens.ts";

const senders = {
  reader: { read: ["a/"] },
  writer: { write: ["a/"] },
  both: { read: ["a/"], write: ["a/"] },
  stranger: { read: ["b/"], write: ["b/"] },
  observer: { observe: true },
  cached: { read: ["_geecache/other/"] },
  producer: { write: ["balsa/queue/mails/"] },
  poller: { read: ["balsa/queue/mails/"] },
  peeker: { read: ["balsa/queue/mails/item/"] },
  nothing: {},
  admin: { admin: true },
} as const satisfies Record<string, TestPermissions>;
type Sender = keyof typeof senders;

/** The senders that are allowed, besides `admin`. */
const allSenders: readonly Sender[] = [
  "reader",
  "writer",
  "both",
  "stranger",
  "observer",
  "cached",
  "producer",
  "poller",
  "peeker",
  "nothing",
];
/** Unlike `allSenders`, which marks a route that needs no token. */
const anyToken: readonly Sender[] = [...allSenders];
const observers: readonly Sender[] = ["observer"];
const readers: readonly Sender[] = ["reader", "both"];
const writers: readonly Sender[] = ["writer", "both"];
const readWriters: readonly Sender[] = ["both"];
const anyWriter: readonly Sender[] = ["writer", "both", "stranger", "producer"];
const adminOnly: readonly Sender[] = [];

interface Operation extends SendOptions {
  /** The request target, as sent. */
  readonly target: string;
  readonly allowed: readonly Sender[];
  /** It rejects an invalid token, but not a request without one. */
  readonly servesAnonymous?: true;
}

function txn(body: object, allowed: readonly Sender[]): Operation {
  return { target: "/txn", body: JSON.stringify(body), allowed };
}

const put = { put: { key: "a/1", value: "v" } };
const get = { get: { key: "a/1" } };
const compare = { key: "a/1", op: "=" };
const base64Url = encodeURIComponent(Buffer.from("a/").toString("base64"));

/** Keyed by the method and path in the route table. */
const operations: Readonly<Record<string, readonly Operation[]>> = {
  "GET /key/*": [
    { target: "/key/a/1", allowed: readers },
    { target: "/key/a/1?level=stale", allowed: readers },
    { target: "/key/a/1?revision=1", allowed: readers },
    { target: "/key/a/missing", allowed: readers },
    { target: "/key/a%2F1", allowed: readers },
    { target: "/key/a", allowed: adminOnly },
  ],
  "PUT /key/*": [
    { target: "/key/a/1", body: "v", allowed: writers },
    { target: "/key/a/1", body: "v", headers: { "if-match": '"99"' }, allowed: writers },
    { target: "/key/a/1", body: "v", headers: { "if-match": '"98", "99"' }, allowed: writers },
    { target: "/key/a/1?ttl=30s", body: "v", allowed: writers },
    { target: "/key/a/1?keep-expiry", body: "v", allowed: writers },
    { target: "/key/c", body: "v", allowed: adminOnly },
  ],
  "DELETE /key/*": [
    { target: "/key/a/gone", allowed: writers },
    { target: "/key/a/1", headers: { "if-match": '"98", "99"' }, allowed: writers },
    { target: "/key/b", headers: { "if-match": '"98", "99"' }, allowed: adminOnly },
  ],
  "POST /increment/*": [
    { target: "/increment/a/count", allowed: readWriters },
    { target: "/increment/a/count?by=0&ttl=30s", allowed: readWriters },
    { target: "/increment/c", allowed: adminOnly },
  ],
  "POST /key": [
    { target: "/key", body: '{"a/1":"v","a/2":"v"}', allowed: writers },
    { target: "/key", body: '{"a/1":"v","b/2":"v"}', allowed: adminOnly },
  ],
  "GET /keys": [
    { target: "/keys?prefix=a/", allowed: readers },
    { target: "/keys?prefix=a/1&values=false", allowed: readers },
    { target: `/keys?prefixBase64=${base64Url}`, allowed: readers },
    { target: "/keys?prefix=a/", headers: { accept: "application/x-ndjson" }, allowed: readers },
    { target: "/keys?start=a/&end=a0", allowed: readers },
    { target: "/keys?start=a/&end=a1", allowed: adminOnly },
    { target: "/keys?start=a/", allowed: adminOnly },
    { target: "/keys", allowed: adminOnly },
  ],
  "GET /count": [
    { target: "/count?prefix=a/", allowed: readers },
    { target: "/count?prefix=a&folders=/b/,/c/", allowed: readers },
    { target: "/count?prefix=a&folders=/b/,1/", allowed: adminOnly },
    { target: "/count?start=a/&end=a1", allowed: adminOnly },
  ],
  "GET /history": [
    { target: "/history?key=a/1", allowed: readers },
    { target: "/history?key=a/1&level=stale", allowed: readers },
    { target: "/history?key=a0", allowed: adminOnly },
  ],
  "POST /queue/take": [
    {
      target: "/queue/take",
      body: JSON.stringify({ queue: "q", worker: "w", lease: "1", now: 0, attemptsMax: 1, backoffMs: 0 }),
      allowed: adminOnly,
    },
  ],
  "POST /queue/:id/items": [
    { target: "/queue/mails/items", body: "1", allowed: ["producer"] },
    { target: "/queue/mails/items?id=a&delay=1h&priority=1", body: "1", allowed: ["producer"] },
    { target: "/queue/mails/items?orderingKey=k", body: "1", allowed: ["producer"] },
    { target: "/queue/mails%2Fitem/items", body: "1", allowed: adminOnly },
  ],
  "GET /queue/:id/items": [
    { target: "/queue/mails/items?id=a", allowed: ["poller"] },
    { target: "/queue/mails/items?id=missing&level=stale", allowed: ["poller"] },
    { target: "/queue/other/items?id=a", allowed: adminOnly },
  ],
  "DELETE /keys": [
    { target: "/keys?prefix=a/gone", allowed: writers },
    { target: "/keys?prefix=", allowed: adminOnly },
  ],
  "POST /txn": [
    txn({ then: [put] }, writers),
    txn({ then: [get] }, readers),
    txn({ then: [put, get] }, readWriters),
    txn({ then: [], else: [{ txn: { then: [{ txn: { else: [get, put] } }] } }] }, readWriters),
    txn({ then: [{ delete: { prefix: "" } }] }, adminOnly),
    txn({ then: [{ range: { prefix: "" } }] }, adminOnly),
    txn({ then: [{ range: { prefix: "a/1", values: false } }] }, readers),
    txn({ if: [{ ...compare, target: "value", operand: "v" }], then: [put] }, readWriters),
    txn({ if: [{ ...compare, target: "version", operand: 0 }], then: [put] }, writers),
    txn({ if: [{ ...compare, key: "c", target: "version", operand: 0 }], then: [put] }, adminOnly),
  ],
  // Each request in it has a status of its own, which http/batch.test.ts checks.
  "POST /batch": [
    { target: "/batch", body: encodeFrames([{ head: "GET\n/key/a/1", body: Buffer.alloc(0) }]), allowed: anyToken },
  ],
  "POST /compact": [{ target: "/compact", body: '{"revision":1}', allowed: adminOnly }],
  "GET /lease": [{ target: "/lease", allowed: readers }],
  "POST /lease": [{ target: "/lease", body: '{"ttl":"30s"}', allowed: anyWriter }],
  "GET /lease/:id": [{ target: "/lease/LEASE", allowed: readers }],
  "DELETE /lease/:id": [{ target: "/lease/999", allowed: anyWriter }],
  "POST /lease/:id/keepalive": [
    { target: "/lease/LEASE/keepalive", allowed: writers },
    { target: "/lease/LEASE/keepalive", headers: { "idempotency-key": "k" }, allowed: writers },
  ],
  "POST /session": [{ target: "/session", headers: { "balsa-session": "new" }, allowed: anyWriter }],
  "GET /watch": [
    { target: "/watch?prefix=a/", allowed: readers },
    { target: "/watch?key=a/1&prev", allowed: readers },
    { target: "/watch?prefix=a/&since=1", allowed: readers },
    { target: "/watch?prefix=", allowed: adminOnly },
  ],
  "POST /watch": [
    { target: "/watch", body: '{"ranges":[{"prefix":"a/"},{"key":"a/1"}]}', allowed: readers },
    { target: "/watch?since=1", body: '{"ranges":[{"prefix":"a/"},{"prefix":""}]}', allowed: adminOnly },
  ],
  "PUT /channel": [
    { target: "/channel?key=a/1&publisher=p&number=1", body: "[1]", allowed: writers },
    { target: "/channel?key=c&publisher=p&number=1", body: "[1]", allowed: adminOnly },
  ],
  "POST /channel": [
    { target: "/channel", body: '{"keys":["a/1"]}', allowed: readers },
    { target: "/channel", body: '{"keys":["a/1"],"replaces":[{"id":"x","keys":["c"]}]}', allowed: adminOnly },
  ],
  "POST /join": [{ target: "/join", body: "{}", allowed: adminOnly }],
  "POST /remove": [{ target: "/remove", body: "{}", allowed: adminOnly }],
  "GET /cluster/members": [{ target: "/cluster/members", allowed: observers }],
  "GET /cluster/endpoints": [{ target: "/cluster/endpoints", allowed: anyToken }],
  "POST /cluster/members": [{ target: "/cluster/members", body: "{}", allowed: adminOnly }],
  "PATCH /cluster/members/:id": [{ target: "/cluster/members/n9", body: "{}", allowed: adminOnly }],
  "DELETE /cluster/members/:id": [{ target: "/cluster/members/n9", allowed: adminOnly }],
  "POST /cluster/members/:id/promote": [{ target: "/cluster/members/n9/promote", allowed: adminOnly }],
  "POST /cluster/recover": [{ target: "/cluster/recover", allowed: adminOnly }],
  "POST /cluster/transfer": [{ target: "/cluster/transfer", body: "{}", allowed: adminOnly }],
  "GET /cluster/status": [{ target: "/cluster/status", allowed: observers }],
  "GET /cluster/instance": [{ target: "/cluster/instance", allowed: observers }],
  "GET /status": [{ target: "/status", allowed: observers }],
  "GET /openapi.json": [{ target: "/openapi.json", allowed: allSenders }],
  "GET /cluster/fingerprint": [{ target: "/cluster/fingerprint", allowed: allSenders }],
  "GET /livez": [{ target: "/livez", allowed: allSenders }],
  "GET /readyz": [{ target: "/readyz", allowed: allSenders }],
  "GET /metrics": [{ target: "/metrics", allowed: observers }],
  "GET /snapshot": [{ target: "/snapshot", allowed: adminOnly }],
  "GET /whoami": [{ target: "/whoami", allowed: anyToken, servesAnonymous: true }],
  "GET /token": [{ target: "/token", allowed: adminOnly }],
  "POST /token": [{ target: "/token", body: "{}", allowed: adminOnly }],
  "DELETE /token/:id": [{ target: "/token/unknown", allowed: adminOnly }],
  "GET /_geecache/*": [
    { target: "/_geecache/store/1", allowed: readers },
    { target: "/_geecache/other/1", allowed: ["cached"] },
  ],
  "DELETE /_geecache/*": [
    { target: "/_geecache/store/1", allowed: readers },
    { target: "/_geecache/other/1", allowed: ["cached"] },
  ],
  "GET /cache": [{ target: "/cache", allowed: observers }],
  "GET /cache/:id": [{ target: "/cache/store", allowed: observers }],
  "PUT /cache/:id": [{ target: "/cache/store", body: "{}", allowed: adminOnly }],
  "DELETE /cache/:id": [{ target: "/cache/unknown", allowed: adminOnly }],
};

describe("the permission matrix", () => {
  let node: FakeNode;
  let lease: string;
  const requests = new Map<Sender, SendOptions>();

  before(async () => {
    node = await FakeNode.start({ tokens: "required" });
    node.markFresh(-3_600_000);
    for (const [name, rights] of Object.entries(senders)) requests.set(name as Sender, addToken(node, name, rights));
    const value = Buffer.from('{"source":{"store":{"prefix":"a/"}}}');
    node.applyMetadata({ space: "caches", name: Buffer.from("store"), value, expected: "any" });
    const made = await sendRequest(node.port, "POST", "/lease", { ...requests.get("admin"), body: '{"ttl":"1h"}' });
    lease = JSON.parse(String(made.body)).id;
  });

  /** Some requests delete what this creates. */
  beforeEach(async () => {
    const held = await sendRequest(node.port, "PUT", `/key/a/held?lease=${lease}`, {
      ...requests.get("admin"),
      body: "v",
    });
    expect(held.status).to.equal(204);
  });

  after(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  async function statusOf(method: string, { target, body, headers }: Operation, sender: SendOptions): Promise<number> {
    const whole = { headers: { ...headers, ...sender.headers }, ...(body === undefined ? {} : { body }) };
    const path = target.replace("LEASE", lease);
    const isStream = path.startsWith("/watch") || path === "/channel";
    if (!isStream) return (await sendRequest(node.port, method, path, whole)).status;
    if (method !== "POST") return (await sendRequest(node.port, "HEAD", path, whole)).status;
    return await statusOfStream(node.port, path, whole);
  }

  for (const { method, path } of everyEndpoint()) {
    it(`holds for ${method} ${path}`, async () => {
      const tried = operations[`${method} ${path}`];
      if (tried === undefined) throw new Error("this route has no line in the table of operations");
      for (const operation of tried) {
        const isOpen = operation.allowed === allSenders;
        const passed: string[] = [];
        for (const [name, sender] of requests) {
          const status = await statusOf(method, operation, sender);
          expect(status, `${name} ${operation.target}`).not.to.equal(401);
          if (status !== 403) passed.push(name);
        }
        const expected = [...requests.keys()].filter((name) => name === "admin" || operation.allowed.includes(name));
        expect(passed, `${operation.target} ${String(operation.body)}`).to.deep.equal(expected);
        const isRejected = async (headers = {}) => (await statusOf(method, operation, { headers })) === 401;
        expect(await isRejected(), operation.target).to.equal(!(isOpen || operation.servesAnonymous));
        // A new token each time: a repeated one would get a delayed response.
        expect(await isRejected({ authorization: `Bearer ${randomUUID()}` }), operation.target).to.equal(!isOpen);
      }
    });
  }

  it("is the same for HEAD, and for a target in absolute form", async () => {
    const unidentified = requests.get("stranger") ?? {};
    expect((await sendRequest(node.port, "HEAD", "/key/a/1", unidentified)).status).to.equal(403);
    const rejected = await sendRequest(node.port, "GET", `http://127.0.0.1:${node.port}/key/a/1`, unidentified);
    expect(problemOf(rejected).code).to.equal("FORBIDDEN");
  });
});
