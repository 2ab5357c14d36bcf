/**
 * @module
 * Parsers of what clients send: targets, queries, header fields and bodies.
 */

import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { parseJsonText } from "../../../src/base/json/parse.ts";
import { parseJoin } from "../../../src/server/http/admin/members.ts";
import { parseMinRevision, parseTimeoutMs } from "../../../src/server/http/exchange/header.ts";
import { parseReadQuery } from "../../../src/server/http/exchange/query.ts";
import { wantsNdjson } from "../../../src/server/http/keys/accept.ts";
import { decodeCursor, encodeCursor, hashListingQuery } from "../../../src/server/http/keys/cursor.ts";
import { isUnchanged } from "../../../src/server/http/keys/entity-tag.ts";
import { parseKeyPath } from "../../../src/server/http/keys/key.ts";
import { parseByteRange } from "../../../src/server/http/keys/key-reads.ts";
import { parseListQuery } from "../../../src/server/http/keys/list-query.ts";
import { parseLeaseId } from "../../../src/server/http/leases/lease-id.ts";
import { findRoute } from "../../../src/server/http/routes.ts";
import { normalizeAbsoluteForm } from "../../../src/server/http/server.ts";
import { parseWatch } from "../../../src/server/http/watch/watches.ts";
import { parseRequestId } from "../../../src/server/http/writes/idempotency.ts";
import { parseWriteCondition } from "../../../src/server/http/writes/key-writes.ts";
import { parsePairs } from "../../../src/server/http/writes/pairs-body.ts";
import { parseTransaction } from "../../../src/server/http/writes/transaction-body.ts";
import { Fields } from "../../../src/server/parse/fields.ts";
import { parseJsonObject } from "../../../src/server/parse/json-text.ts";
import { orRejected, rejected, type Target } from "./target.ts";

const limits = { keyBytesMax: 4096, valueBytesMax: 1024 * 1024 };
const nested =
  '{"then":[{"txn":{"if":[],"then":[{"delete":{"start":"b","end":"c"}}],"else":[{"put":{"key":"q","value":""}}]}}]}';
const listing = { range: { from: Buffer.from("a"), to: Buffer.from("b") }, order: "asc", values: true } as const;
const cursor = encodeCursor({ ...listing, revision: 7, digest: hashListingQuery(listing) });

/** A target whose input is text as node:http provides it: one character per byte. */
function textTarget(name: string, valid: readonly string[], parse: (text: string) => unknown): Target {
  return {
    name,
    valid: valid.map((text) => Buffer.from(text, "latin1")),
    read: (bytes) => orRejected(["BalsaError"], () => parse(Buffer.from(bytes).toString("latin1"))),
  };
}

function bodyTarget(name: string, valid: readonly string[], parse: (body: Uint8Array) => unknown): Target {
  return {
    name,
    valid: valid.map((text) => Buffer.from(text)),
    read: (bytes) => orRejected(["BalsaError"], () => parse(bytes)),
  };
}

/** Header fields, a line each. */
function headersIn(text: string): IncomingHttpHeaders {
  const pairs = text.split("\n").map((line): [string, string] => {
    const colon = line.indexOf(":");
    return colon < 0 ? ["x", line] : [line.slice(0, colon), line.slice(colon + 1)];
  });
  return Object.fromEntries(pairs);
}

export const textTargets: readonly Target[] = [
  {
    name: "json",
    valid: [nested, '{"a":[1,-2.5e3,true,null,"\\u00e9\\n"]}', "[]", '"a"'].map((text) => Buffer.from(text)),
    read: (bytes) => {
      const text = Buffer.from(bytes).toString();
      const parsed = parseJsonText(text);
      if (parsed.kind === "fault" && !/^line \d+, column \d+: /.test(parsed.why)) throw new Error(parsed.why);
      return parsed.kind === "fault" ? rejected : parsed.value;
    },
    write: (value) => Buffer.from(JSON.stringify(value)),
  },
  bodyTarget(
    "transactions",
    [
      '{"if":[{"key":"a","target":"version","op":">","operand":0}],"then":[{"put":{"key":"a","value":"1","ttl":"30s"}}],"else":[]}',
      '{"if":[{"keyBase64":"/w==","target":"value","op":"!=","operandBase64":"AA=="}],"then":[{"get":{"key":"a"}}]}',
      '{"else":[{"range":{"prefix":"a","limit":3,"order":"desc","values":false}},{"delete":{"prefix":"d"}}]}',
      nested,
    ],
    (body) => parseTransaction(body, limits),
  ),
  bodyTarget("pairs", ['{"a":"1","b":"\\u00e9"}'], (body) => parsePairs(body, limits)),
  bodyTarget("leases", ['{"ttl":"30s"}', '{"ttl":"365d"}'], (body) =>
    Fields.of(parseJsonObject(body), "the body", ["ttl"]).ttl("ttl"),
  ),
  bodyTarget("joining members", ['{"id":"n4","httpAddr":"127.0.0.1:1","raftAddr":"127.0.0.1:2"}'], parseJoin),
  textTarget(
    "listings",
    ["prefix=a%2F&limit=10&order=desc&values=false", "start=a&endBase64=/w%3D%3D&revision=9"],
    (text) => parseListQuery(text, limits.keyBytesMax),
  ),
  textTarget("watches", ["key=a&since=4&prev=true#", "prefix=#42.1", "startBase64=AA==&end=b#7"], (text) => {
    const [query = "", id = ""] = text.split("#");
    return parseWatch({ "last-event-id": id }, query, limits.keyBytesMax);
  }),
  textTarget("queries of reads", ["level=stale&max-age=5s", "level=lease&redirect", "revision=7"], (text) =>
    parseReadQuery(text),
  ),
  { ...textTarget("cursors", [cursor], decodeCursor), isSealed: true },
  textTarget("request targets", ["http://n1:80/key/a?b=c", "/key/a%2Fb", "https://[::1]:8/status"], (text) => {
    const request = { url: text, headers: { host: "n1" }, httpVersionMinor: 1 };
    normalizeAbsoluteForm(request);
    const [path = ""] = request.url.split("?");
    return [request, findRoute(path), parseKeyPath(path, limits.keyBytesMax)];
  }),
  textTarget(
    "header fields",
    [
      "balsa-timeout:5s\nbalsa-min-revision:7\nidempotency-key:once",
      "if-none-match:*\naccept:application/json;q=0.9, */*;q=0.8",
      'if-none-match:"3"\nrange:bytes=0-3',
      "balsa-session:HcXk3v0uEmBqY2-d; number=7; awaited=5",
    ],
    (text) => {
      const headers = headersIn(text);
      return [
        parseTimeoutMs(headers, 1),
        parseMinRevision(headers),
        parseRequestId({ headers } as IncomingMessage),
        wantsNdjson(headers.accept),
        parseByteRange(headers.range ?? "", 10),
        isUnchanged(headers["if-none-match"] ?? "", 3),
      ];
    },
  ),
  textTarget("conditions of writes", ['if-match:"2", W/"3", "x", "4"', "if-match:*", "if-none-match:*"], (text) =>
    parseWriteCondition(headersIn(text), "PUT"),
  ),
  textTarget("ids of leases", ["128", "9007199254740991"], parseLeaseId),
];
