/**
 * @module
 * Random conversations between a client and a node about a few keys: usual, unusual and invalid requests.
 */

import { type Random } from "../../../scripts/stage/random.ts";
import { mutated } from "./random.ts";

/** What the client sends at once, and the methods of its requests, each of which gets a response. */
export interface Step {
  readonly bytes: Buffer;
  readonly methods: readonly string[];
}

export interface Conversation {
  readonly steps: readonly Step[];
  /** Sent last, right before the client half-closes. Usually empty. */
  readonly rest: Buffer;
}

const paths = [
  "/key/a",
  "/key/b",
  "/key/%61",
  "/key/a/../b",
  "/key/",
  "/key/\"<>\\^`{|}~!$&'()*+,;=:@",
  "/keys",
  "/_geecache/none/a",
  "/livez",
];
const readQueries = [
  "",
  "",
  "?level=stale",
  "?level=lease",
  "?level=stale&redirect",
  "?revision=1",
  "?x=%zz",
  "?",
  "?a#b",
];
const writeQueries = ["", "", "", "?ttl=30s", "?redirect", "?lease=7", "?nothing"];
const hosts = ["localhost", "localhost", "localhost", "127.0.0.1:8091", "elsewhere.example", "[::1]", "a b"];

const anyFields: readonly string[] = [
  "User-Agent: curl/8.5.0",
  "User-Agent: Mozilla/5.0 (X11; Linux x86_64)",
  "Connection: keep-alive",
  "connection: Keep-Alive",
  "Connection: keep-alive, x",
  "Keep-Alive: timeout=5",
  "X-Odd:no space",
  "X-Odd:  two  spaces ",
  "X-Odd:\ttab",
  "X-Odd:",
  "x_odd: !#$%&'*+-.^_`|~",
  "X-Odd: caf\xe9",
  "__proto__: x",
  "constructor: x",
  "Set-Cookie: a=b",
  "Cookie: a=b",
  "TE: trailers",
  "Origin: http://localhost",
  "Origin: http://elsewhere.example",
  "Sec-Fetch-Site: cross-site",
  "Authorization: Bearer x",
  "Balsa-Min-Revision: 1",
  "Balsa-Min-Revision: -1",
  "Balsa-Timeout: 9s",
  "Balsa-Timeout: 9",
  'If-Match: "1"',
  "If-Match: *",
  'If-None-Match: "1"',
  "If-None-Match: *",
];
const readFields: readonly string[] = [
  "Accept: application/json",
  "ACCEPT: */*",
  "Accept: application/octet-stream",
  "Range: bytes=0-1",
  "Range: bytes=9999-",
  'If-Range: "1"',
  "Content-Length: 0",
];
const writeFields: readonly string[] = [
  "Idempotency-Key: once",
  "Idempotency-Key: a b",
  "Balsa-Session: new",
  "Content-Encoding: identity",
  "Content-Encoding: gzip",
  "Content-Range: bytes 0-1/2",
  "Expect: 100-continue",
];

/** A random few of `fields`, in random order. */
function some(random: Random, fields: readonly string[]): string[] {
  return Array.from({ length: random.below(3) }, () => random.pick(fields));
}

function shuffled(random: Random, fields: readonly string[]): string[] {
  const rest = [...fields];
  return fields.flatMap(() => rest.splice(random.below(rest.length), 1));
}

function bodyFields(random: Random, body: string): { readonly fields: readonly string[]; readonly sent: string } {
  if (random.below(10) > 0)
    return { fields: [`${random.pick(["Content-Length", "content-length"])}: ${body.length}`], sent: body };
  if (body === "") return { fields: [], sent: "" };
  return { fields: ["Transfer-Encoding: chunked"], sent: `${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n` };
}

/** One request that node:http understands. `isPlain`: with no more fields than it needs. */
function request(random: Random, isPlain = false): Step {
  const method = random.pick(["GET", "GET", "GET", "HEAD", "PUT", "PUT", "DELETE"]);
  const isPut = method === "PUT";
  const isRead = method === "GET" || method === "HEAD";
  const target =
    random.pick(paths.slice(0, random.pick([2, paths.length]))) + random.pick(isRead ? readQueries : writeQueries);
  const { fields, sent } = isPut
    ? bodyFields(random, "v".repeat(random.pick([0, 1, 10, 300, 3000])))
    : { fields: [], sent: "" };
  const extra =
    isPlain || random.below(3) > 0
      ? []
      : [...some(random, anyFields), ...some(random, isRead ? readFields : writeFields)];
  const host = `${random.pick(["Host", "Host", "host"])}: ${random.pick(hosts.slice(0, random.pick([3, hosts.length])))}`;
  const head = [`${method} ${target} HTTP/1.1`, ...shuffled(random, [host, ...fields, ...extra])].join("\r\n");
  return { bytes: Buffer.from(`${head}\r\n\r\n${sent}`, "latin1"), methods: [method] };
}

function together(steps: readonly Step[]): Step {
  return { bytes: Buffer.concat(steps.map(({ bytes }) => bytes)), methods: steps.flatMap(({ methods }) => methods) };
}

export function conversation(random: Random): Conversation {
  const steps = Array.from({ length: 1 + random.below(4) }, () => {
    const pipelined = random.below(6) > 0 ? 1 : 2 + random.below(3);
    return together(Array.from({ length: pipelined }, () => request(random, pipelined > 1)));
  });
  const last = request(random).bytes;
  const rests = [
    Buffer.alloc(0),
    last,
    last.subarray(0, random.below(last.length)),
    Buffer.from(mutated(last, random)),
  ];
  return { steps, rest: random.pick(rests) };
}
