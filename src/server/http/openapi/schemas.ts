/**
 * @module
 * The JSON Schemas of the bodies of the HTTP API.
 */

import { errorKinds } from "../../../base/errors/codes.ts";

export type Schema = Readonly<Record<string, unknown>>;

export const text: Schema = { type: "string" };
/** Without a format, generators choose 32 bits, which times, counters and the revisions after a restore exceed. */
export const integer: Schema = { type: "integer", format: "int64" };
export const flag: Schema = { type: "boolean" };
export const base64: Schema = { type: "string", contentEncoding: "base64" };
export const duration: Schema = { type: "string", examples: ["30s"] };
export const time: Schema = { type: "string", format: "date-time" };

export const ref = (name: string): Schema => ({ $ref: `#/components/schemas/${name}` });
export const arraySchema = (items: Schema): Schema => ({ type: "array", items });
export const enumSchema = (...values: readonly string[]): Schema => ({ type: "string", enum: values });
export const orNull = (schema: Schema): Schema => ({ anyOf: [schema, { type: "null" }] });

/** A name that ends in `?` is optional. Later releases may add fields. */
export function object(fields: Readonly<Record<string, Schema>>): Schema {
  return {
    type: "object",
    properties: Object.fromEntries(Object.entries(fields).map(([name, schema]) => [name.replace("?", ""), schema])),
    required: Object.keys(fields).filter((name) => !name.endsWith("?")),
  };
}

/** Each of these is text, or base64 under another name if it is not UTF-8. */
export function bytes(...names: readonly string[]): Record<string, Schema> {
  return Object.fromEntries(
    names.flatMap((name) => [
      [`${name}?`, text],
      [`${name}Base64?`, base64],
    ]),
  );
}

const range = bytes("prefix", "start", "end");
const keyOrRange = object({ ...bytes("key"), ...range });
const prefixes = arraySchema({ anyOf: [text, object({ prefixBase64: base64 })] });
const permissions = { read: prefixes, write: prefixes, observe: flag, admin: flag, expiresAt: orNull(time) };
const portTls = object({ mode: text, "expiresAt?": text, "expiring?": flag });
const role = enumSchema("voter", "learner");
const groupSettings = {
  source: { type: "object" },
  "bytesMax?": integer,
  "ttl?": duration,
  "staleWhileRevalidate?": duration,
  "timeout?": duration,
  "followCacheControl?": flag,
  "passContentType?": flag,
};

export const schemas: Readonly<Record<string, Schema>> = {
  Problem: object({
    type: text,
    title: text,
    status: integer,
    code: enumSchema(...Object.keys(errorKinds)),
    detail: text,
    "outcome?": enumSchema("not-applied", "unknown"),
  }),
  Item: object({
    ...bytes("key", "value"),
    createRevision: integer,
    modRevision: integer,
    version: integer,
    lease: orNull(text),
    "expires?": time,
  }),
  Page: object({
    revision: integer,
    items: arraySchema(ref("Item")),
    "folders?": arraySchema(object(bytes("key"))),
    "cursor?": text,
  }),
  PastChange: object({
    kind: enumSchema("put", "delete"),
    revision: integer,
    "ageMs?": integer,
    ...bytes("key", "value"),
    "createRevision?": integer,
    modRevision: integer,
    "version?": integer,
    "lease?": orNull(text),
    "expires?": time,
    "prev?": ref("Item"),
  }),
  Compare: object({
    ...bytes("key"),
    target: enumSchema("value", "version", "createRevision", "modRevision"),
    op: enumSchema("=", "!=", "<", ">"),
    "operand?": { anyOf: [text, integer] },
    "operandBase64?": base64,
  }),
  RangeCompare: {
    ...object({ range: object(range), count: integer, modRevisionMax: integer, "expiredBy?": integer }),
    description:
      "The range has exactly count keys, and none has changed after modRevisionMax. expiredBy takes the " +
      "Balsa-Expired-By of a listing. It needs read permission and cluster version 18. The counts of one " +
      "transaction add up to at most 10 000",
  },
  Operation: {
    oneOf: [
      object({
        put: object({
          ...bytes("key", "value"),
          "ttl?": duration,
          "lease?": text,
          "expires?": time,
          "joinsLine?": flag,
          "track?": flag,
          "clusterVersion?": { ...integer, description: "Below this cluster version, the transaction is rejected" },
        }),
      }),
      object({ get: object(bytes("key")) }),
      object({ range: object({ ...range, "limit?": integer, "order?": enumSchema("asc", "desc"), "values?": flag }) }),
      object({ delete: keyOrRange }),
      object({ txn: ref("Transaction") }),
    ],
  },
  Transaction: object({
    "if?": arraySchema({ oneOf: [ref("Compare"), ref("RangeCompare")] }),
    "then?": arraySchema(ref("Operation")),
    "else?": arraySchema(ref("Operation")),
  }),
  OperationResult: {
    oneOf: [
      object({ put: object({ modRevision: integer, "lease?": text }) }),
      object({ get: orNull(ref("Item")) }),
      object({ range: object({ items: arraySchema(ref("Item")), "more?": flag }) }),
      object({ delete: object({ deleted: integer }) }),
      object({ txn: object({ succeeded: flag, results: arraySchema(ref("OperationResult")) }) }),
    ],
  },
  TransactionResult: object({
    succeeded: flag,
    revision: integer,
    results: orNull(arraySchema(ref("OperationResult"))),
  }),
  WatchRanges: object({ ranges: arraySchema(keyOrRange) }),
  Lease: object({
    id: text,
    ttlMs: integer,
    "remainingMs?": integer,
    "keys?": arraySchema({ anyOf: [text, object({ keyBase64: base64 })] }),
  }),
  NewMember: object({ id: text, httpAddr: text, raftAddr: text, "role?": role }),
  Member: object({
    id: text,
    httpAddr: text,
    raftAddr: text,
    role,
    leader: flag,
    matchIndex: orNull(integer),
    healthy: flag,
    "joining?": flag,
    "standby?": flag,
    "leaving?": flag,
  }),
  Status: object({
    id: text,
    clusterId: orNull(text),
    role: text,
    term: integer,
    leader: orNull(object({ id: text })),
    commitIndex: integer,
    appliedIndex: integer,
    revision: integer,
    compactedRevision: integer,
    "progress?": arraySchema(object({ id: text, fault: orNull(text), lagEntries: integer, lagBytes: integer })),
    alarms: arraySchema(object({ kind: text })),
    uptimeMs: { type: "number" },
    version: text,
    level: integer,
    "tls?": object({ "http?": portTls, "peer?": portTls }),
    "settings?": object({
      "tokens?": text,
      "tickMs?": integer,
      "electionTimeoutTicks?": integer,
      "leaseReads?": flag,
      "valueBytesMax?": integer,
      "historyBytesMax?": integer,
    }),
  }),
  ClusterStatus: object({
    id: text,
    members: arraySchema(
      object({
        id: text,
        httpAddr: text,
        // Not `Status`: a member that waits for its resync has fewer fields.
        "status?": object({ id: text, role: text }),
        "error?": object({ kind: enumSchema("stopped", "silent", "failed"), detail: text }),
      }),
    ),
  }),
  NewToken: object({
    name: text,
    "read?": prefixes,
    "write?": prefixes,
    "observe?": flag,
    "admin?": flag,
    "ttl?": duration,
  }),
  Token: object({ name: text, ...permissions, "token?": text }),
  Identity: object({
    kind: text,
    name: orNull(text),
    ...permissions,
    tokens: enumSchema("off", "accepted", "required"),
  }),
  CacheSettings: object(groupSettings),
  CacheGroup: object({ name: text }),
};
