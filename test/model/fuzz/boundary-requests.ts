/**
 * @module
 * Valid requests for every route. Each field passes through a function that may replace its value.
 */

import { encodeFrames } from "../../../src/base/batch/frames.ts";

export type Field = <Value extends string | number>(usual: Value) => Value;

export type Sample = (field: Field) => {
  readonly target: string;
  readonly body?: object | string;
  readonly headers?: Record<string, string>;
};

/** Percent-encodes every byte that a path or query would otherwise interpret. */
function escaped(value: string | number): string {
  return encodeURIComponent(Buffer.from(String(value)).toString());
}

function query(f: Field, parameters: Record<string, string | number>): string {
  return Object.entries(parameters)
    .map(([name, usual]) => `${name}=${escaped(f(usual))}`)
    .join("&");
}

/** The UTF-8 bytes of the value, without those that the HTTP client rejects in a header. */
function header(value: string | number): string {
  return Buffer.from([...Buffer.from(String(value))].map((byte) => Math.max(byte, 0x21))).toString("latin1");
}

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const plain =
  (target: string): Sample =>
  () => ({ target });
const named =
  (before: string, usual: string, after = ""): Sample =>
  (f) => ({ target: `${before}${escaped(f(usual))}${after}` });
const queried =
  (path: string, parameters: Record<string, string | number>): Sample =>
  (f) => ({ target: `${path}?${query(f, parameters)}` });
const member =
  (target: string): Sample =>
  (f) => ({
    target,
    body: { id: f("n4"), httpAddr: `${f("h")}:${f(1)}`, raftAddr: f("h:2"), incarnation: f("i"), role: f("learner") },
  });

const transaction: Sample = (f) => ({
  target: "/txn",
  body: {
    if: [
      { key: f("a"), target: f("value"), op: f("!="), operand: f("v") },
      { keyBase64: base64(f("a")), target: "version", op: "=", operand: f(0) },
      { range: { prefix: f("a") }, count: f(1), modRevisionMax: f(9), expiredBy: f(5) },
    ],
    then: [
      { put: { key: f("b"), value: f("v"), ttl: f("1000ms"), clusterVersion: f(18) } },
      { range: { prefix: f("a"), limit: f(1), order: f("asc") } },
    ],
    else: [
      { put: { key: "c", valueBase64: base64(f("v")), lease: f("128") } },
      { txn: { else: [{ get: { key: f("a") } }, { delete: { start: f("d"), end: f("e") } }] } },
    ],
  },
});

export const samples: Readonly<Record<string, readonly Sample[]>> = {
  "GET /key/*": [
    (f) => ({
      target: `/key/${escaped(f("a"))}?${query(f, { level: "linearizable", revision: 1 })}`,
      headers: { "if-none-match": `"${header(f("1"))}"`, range: `bytes=${f(0)}-`, accept: header(f("*/*")) },
    }),
  ],
  "PUT /key/*": [
    (f) => ({
      target: `/key/${escaped(f("a"))}?${query(f, { ttl: "1000ms" })}`,
      body: f("v"),
      headers: { "idempotency-key": header(f("i")), "if-match": `"${header(f("1"))}", "2"` },
    }),
    (f) => ({
      target: `/key/a?${query(f, { lease: "128" })}`,
      headers: { "balsa-session": `${header(f("s".repeat(16)))}; number=${f(1)}; awaited=${f(1)}` },
    }),
  ],
  "DELETE /key/*": [(f) => ({ target: `/key/${escaped(f("a"))}`, headers: { "if-match": `"${header(f("1"))}"` } })],
  "POST /increment/*": [
    (f) => ({ target: `/increment/${escaped(f("n"))}?${query(f, { by: 1, ttl: "1000ms" })}` }),
    queried("/increment/n", { lease: "128" }),
  ],
  "POST /key": [(f) => ({ target: "/key", body: { [f("a")]: f("v"), [f("b")]: "v" } })],
  "GET /keys": [
    queried("/keys", { prefix: "a", limit: 1, order: "asc" }),
    queried("/keys", { start: "a", end: "b" }),
    queried("/keys", { prefix: "a", delimiter: "/" }),
    queried("/keys", { prefix: "a", "expired-by": 1 }),
  ],
  "DELETE /keys": [
    queried("/keys", { prefix: "a" }),
    queried("/keys", { prefix: "a", "max-mod-revision": 1 }),
    queried("/keys", { start: "a", end: "b" }),
  ],
  "GET /history": [queried("/history", { key: "a" }), queried("/history", { keyBase64: "YQ==", limit: "1" })],
  "GET /count": [
    queried("/count", { prefix: "a" }),
    queried("/count", { start: "a", end: "b", revision: "1" }),
    queried("/count", { prefix: "a", suffix: "b" }),
    queried("/count", { suffixBase64: "Yg==" }),
    queried("/count", { prefix: "a", folders: "b/,c/" }),
  ],
  "POST /txn": [transaction],
  "POST /queue/take": [
    (f) => ({
      target: "/queue/take",
      body: {
        ...{ queue: f("q"), worker: f("w"), lease: f("128"), now: f(1), slots: [{ slot: f(0), finished: f(1) }] },
        ...{ attemptsMax: f(5), backoffMs: f(1000), runningMax: f(1), fills: true, acceptsSuspect: false },
        rate: { max: f(2), perMs: f(1000) },
      },
    }),
  ],
  "POST /queue/:id/items": [
    (f) => ({
      target: `/queue/${escaped(f("q"))}/items?${query(f, { id: "a", delay: "1000ms", priority: 1 })}`,
      body: { to: f("v") },
    }),
    (f) => ({
      target: `/queue/q/items?${query(f, { orderingKey: "k", attempts: 5, backoff: "1000ms" })}`,
      body: String(f("1")),
      headers: { "idempotency-key": header(f("item")) },
    }),
  ],
  "GET /queue/:id/items": [(f) => ({ target: `/queue/${escaped(f("q"))}/items?${query(f, { id: "a" })}` })],
  "POST /batch": [
    (f) => {
      const head = `PUT\n/key/${escaped(f("a"))}?${query(f, { ttl: "1000ms" })}\nidempotency-key\n${header(f("k"))}`;
      return { target: "/batch", body: encodeFrames([{ head, body: Buffer.from(f("v")) }]) };
    },
  ],
  "POST /compact": [(f) => ({ target: "/compact", body: { revision: f(1) } })],
  "GET /lease": [queried("/lease", { limit: 1, cursor: "128" })],
  "POST /lease": [(f) => ({ target: "/lease", body: { ttl: f("1000ms") } })],
  "GET /lease/:id": [named("/lease/", "128")],
  "DELETE /lease/:id": [named("/lease/", "128")],
  "POST /lease/:id/keepalive": [named("/lease/", "128", "/keepalive")],
  "POST /session": [
    (f) => ({ target: "/session", headers: { "balsa-session": header(f("new")), "idempotency-key": header(f("i")) } }),
  ],
  "GET /watch": [queried("/watch", { key: "a", since: 0 }), queried("/watch", { start: "a", end: "b" })],
  "POST /watch": [(f) => ({ target: "/watch", body: { ranges: [{ key: f("a") }, { prefix: f("b") }] } })],
  "PUT /channel": [
    (f) => ({ target: `/channel?${query(f, { key: "a", publisher: "p", number: "1", after: "1" })}`, body: f("[1]") }),
  ],
  "POST /channel": [
    (f) => ({ target: "/channel", body: { keys: [f("a")], replaces: [{ id: f("i"), keys: [f("b")] }] } }),
  ],
  "POST /join": [member("/join")],
  "POST /remove": [(f) => ({ target: "/remove", body: { id: f("n4") } })],
  "GET /cluster/endpoints": [plain("/cluster/endpoints")],
  "GET /cluster/status": [plain("/cluster/status")],
  "GET /cluster/instance": [plain("/cluster/instance")],
  "GET /cluster/members": [plain("/cluster/members")],
  "POST /cluster/members": [member("/cluster/members")],
  "PATCH /cluster/members/:id": [
    (f) => ({
      target: `/cluster/members/${escaped(f("n2"))}`,
      body: { httpAddr: `${f("h")}:${f(1)}`, raftAddr: f("h:2"), incarnation: f("i") },
    }),
  ],
  "DELETE /cluster/members/:id": [named("/cluster/members/", "n4")],
  "POST /cluster/members/:id/promote": [named("/cluster/members/", "n2", "/promote")],
  "POST /cluster/recover": [plain(`/cluster/recover?dead=127.0.0.1:1&forget=${"a".repeat(32)}`)],
  "POST /cluster/transfer": [(f) => ({ target: "/cluster/transfer", body: { to: f("n1") } })],
  "GET /status": [plain("/status")],
  "GET /openapi.json": [plain("/openapi.json")],
  "GET /cluster/fingerprint": [plain("/cluster/fingerprint")],
  "GET /livez": [plain("/livez")],
  "GET /readyz": [plain("/readyz?verbose")],
  "GET /metrics": [plain("/metrics")],
  "GET /snapshot": [plain("/snapshot")],
  "GET /whoami": [plain("/whoami")],
  "GET /token": [plain("/token")],
  "POST /token": [
    (f) => ({
      target: "/token",
      body: { name: f("t"), read: [f("a")], write: [{ prefixBase64: base64(f("b")) }], ttl: f("1000ms") },
    }),
  ],
  "DELETE /token/:id": [named("/token/", "t")],
  "GET /_geecache/*": [(f) => ({ target: `/_geecache/${escaped(f("g"))}/${escaped(f("a"))}` })],
  "DELETE /_geecache/*": [(f) => ({ target: `/_geecache/${escaped(f("g"))}/${escaped(f("a"))}` })],
  "GET /cache": [plain("/cache")],
  "GET /cache/:id": [named("/cache/", "g")],
  "PUT /cache/:id": [
    (f) => ({ target: `/cache/${escaped(f("g"))}`, body: { bytesMax: f(1), source: { store: { prefix: f("a") } } } }),
    (f) => ({
      target: "/cache/g",
      body: {
        ...{ ttl: f("1000ms"), staleWhileRevalidate: f("1s"), timeout: f("1s") },
        source: { origin: { url: `http://127.0.0.1:1/${f("a")}/` } },
      },
    }),
  ],
  "DELETE /cache/:id": [named("/cache/", "g")],
};
