/**
 * @module
 * Describes each endpoint of the route table: its parameters, its body and its successful responses.
 */

import { takeEnds } from "../../../kv/queue/take.ts";
import { addParameters } from "../../recipes/queue-items.ts";
import { rangeParameters } from "../keys/key.ts";
import { conditions, lifetime, readParameterNames, watchParameterNames, writeParameterNames } from "./parameters.ts";
import {
  arraySchema,
  duration,
  enumSchema,
  flag,
  integer,
  object,
  orNull,
  ref,
  type Schema,
  text,
  bytes as textOrBase64,
} from "./schemas.ts";

/** Schemas by media type. Empty if there is no body. */
export type MediaSchemas = Readonly<Record<string, Schema>>;

export interface ApiOperation {
  readonly summary: string;
  readonly parameters?: readonly string[];
  /** The one of `parameters` that must be given. */
  readonly required?: string;
  readonly body?: MediaSchemas;
  /** Response headers in addition to those that its parameters imply. */
  readonly headers?: readonly string[];
  readonly responses: Readonly<Record<number, MediaSchemas>>;
}

const json = (schema: Schema): MediaSchemas => ({ "application/json": schema });
const fields = (schemas: Readonly<Record<string, Schema>>): MediaSchemas => json(object(schemas));
const bytes: MediaSchemas = { "application/octet-stream": { type: "string", format: "binary" } };
const frames: MediaSchemas = { "application/vnd.balsa.batch": { type: "string", format: "binary" } };
const events: MediaSchemas = { "text/event-stream": text };
const anyObject = json({ type: "object" });
const anyValue: Schema = { description: "Any JSON value" };
const lease = json(ref("Lease"));
const newMember = json(ref("NewMember"));
const readiness = fields({ ready: flag, "checks?": arraySchema(object({ name: text, ok: flag, detail: text })) });
const revision = ["Balsa-Revision"];
const deletion = ["Balsa-Revision", "Balsa-Deleted"];

/** Keyed by the method and the path in the route table. */
export const operations: Readonly<Record<string, ApiOperation>> = {
  "GET /key/*": {
    summary: "Read a key",
    parameters: [...readParameterNames, "revision", ...conditions, "Range", "If-Range"],
    headers: ["ETag", "Balsa-Expires", "Content-Range"],
    responses: { 200: { ...bytes, ...json(ref("Item")) }, 206: bytes, 304: {} },
  },
  "PUT /key/*": {
    summary: "Write a key",
    parameters: [...writeParameterNames, ...lifetime, "keep-expiry", ...conditions],
    headers: ["Balsa-Revision", "ETag", "Balsa-Lease"],
    body: bytes,
    responses: { 204: {} },
  },
  "DELETE /key/*": {
    summary: "Delete a key",
    parameters: [...writeParameterNames, "If-Match"],
    headers: deletion,
    responses: { 204: {} },
  },
  "POST /key": {
    summary: "Write several keys",
    parameters: writeParameterNames,
    headers: revision,
    body: json({ type: "object", additionalProperties: text }),
    responses: { 200: fields({ revision: integer }) },
  },
  "GET /keys": {
    summary: "List keys",
    parameters: [
      ...readParameterNames,
      ...rangeParameters,
      "delimiter",
      "delimiterBase64",
      "order",
      "values",
      "revision",
      "expired-by",
      "limit",
      "cursor",
    ],
    headers: ["Balsa-Expired-By"],
    responses: { 200: { ...json(ref("Page")), "application/x-ndjson": text } },
  },
  "DELETE /keys": {
    summary: "Delete a range",
    parameters: [...writeParameterNames, ...rangeParameters, "max-mod-revision"],
    headers: revision,
    responses: { 200: fields({ deleted: integer, revision: integer }) },
  },
  "GET /count": {
    summary: "Count the keys of a range",
    parameters: [...readParameterNames, ...rangeParameters, "revision", "suffix", "suffixBase64", "folders"],
    responses: { 200: fields({ count: integer, "counts?": arraySchema(integer), revision: integer }) },
  },
  "GET /history": {
    summary: "List the changes of a key, newest first",
    parameters: [...readParameterNames, "key", "keyBase64", "limit", "cursor"],
    responses: {
      200: fields({ revision: integer, since: integer, changes: arraySchema(ref("PastChange")), "cursor?": text }),
    },
  },
  "POST /increment/*": {
    summary: "Increment a counter",
    parameters: [...writeParameterNames, ...lifetime, "by", ...conditions],
    headers: ["Balsa-Revision", "ETag"],
    responses: { 200: fields({ value: integer, revision: integer }) },
  },
  "POST /txn": {
    summary: "Execute a transaction",
    parameters: [...readParameterNames, ...writeParameterNames],
    headers: ["Balsa-Revision", "Balsa-Cluster-Version"],
    body: json(ref("Transaction")),
    responses: { 200: json(ref("TransactionResult")) },
  },
  "POST /queue/take": {
    summary: "Acknowledge and take items of a work queue",
    parameters: writeParameterNames,
    headers: ["Balsa-Revision", "Balsa-Cluster-Version"],
    body: fields({
      queue: text,
      worker: text,
      lease: text,
      now: integer,
      slots: arraySchema(object({ slot: integer, "finished?": integer })),
      attemptsMax: integer,
      backoffMs: integer,
      "runningMax?": integer,
      "fills?": flag,
      "acceptsSuspect?": flag,
      "rate?": object({ max: integer, perMs: integer }),
    }),
    responses: {
      200: fields({
        revision: integer,
        end: enumSchema(...takeEnds),
        nextTime: orNull(integer),
        "waitMs?": integer,
        items: arraySchema(object({ slot: integer, fence: integer, ...textOrBase64("running", "value") })),
      }),
    },
  },
  "POST /queue/:id/items": {
    summary: "Add a queue item",
    parameters: [...writeParameterNames, ...addParameters, "traceparent", "tracestate"],
    headers: revision,
    body: json(anyValue),
    responses: { 200: fields({ id: text, added: flag }) },
  },
  "GET /queue/:id/items": {
    summary: "Read a queue item",
    parameters: [...readParameterNames, "id"],
    required: "id",
    responses: {
      200: fields({
        id: text,
        state: enumSchema("waiting", "running", "dead", "done"),
        value: anyValue,
        attempts: integer,
        "error?": text,
        "postponements?": integer,
        "result?": anyValue,
        "orderingKey?": text,
        "group?": text,
        "batchId?": text,
      }),
    },
  },
  "POST /batch": { summary: "Send a batch", body: frames, responses: { 200: frames } },
  "POST /compact": {
    summary: "Drop old revisions",
    parameters: writeParameterNames,
    headers: revision,
    body: fields({ revision: integer }),
    responses: { 200: fields({ compactedRevision: integer }) },
  },
  "GET /lease": {
    summary: "List leases",
    parameters: [...readParameterNames, "limit", "cursor"],
    responses: { 200: fields({ leases: arraySchema(ref("Lease")), "cursor?": text }) },
  },
  "POST /lease": {
    summary: "Grant a lease",
    parameters: writeParameterNames,
    headers: ["Balsa-Revision", "Balsa-Cluster-Version", "Location"],
    body: fields({ ttl: duration }),
    responses: { 201: lease },
  },
  "GET /lease/:id": { summary: "Read a lease", parameters: readParameterNames, responses: { 200: lease } },
  "DELETE /lease/:id": {
    summary: "Revoke a lease",
    parameters: writeParameterNames,
    headers: deletion,
    responses: { 204: {} },
  },
  "POST /lease/:id/keepalive": {
    summary: "Renew a lease",
    parameters: writeParameterNames,
    headers: revision,
    responses: { 200: lease },
  },
  "POST /session": {
    summary: "Open a write session",
    parameters: ["redirect", "Balsa-Session"],
    headers: revision,
    responses: { 201: fields({ id: text }) },
  },
  "GET /watch": {
    summary: "Watch keys",
    parameters: ["key", "keyBase64", ...rangeParameters, ...watchParameterNames],
    responses: { 200: events },
  },
  "POST /watch": {
    summary: "Watch several ranges",
    parameters: watchParameterNames,
    body: json(ref("WatchRanges")),
    responses: { 200: events },
  },
  "PUT /channel": {
    summary: "Publish messages that are not durable",
    parameters: ["key", "publisher", "number", "after"],
    body: bytes,
    responses: { 204: {} },
  },
  "POST /channel": {
    summary: "Subscribe to messages that are not durable",
    body: fields({
      "keys?": arraySchema(text),
      "replaces?": arraySchema(object({ id: text, keys: arraySchema(text) })),
    }),
    responses: { 200: events },
  },
  "POST /join": { summary: "Join the cluster", body: newMember, responses: { 200: anyObject } },
  "POST /remove": { summary: "Leave the cluster", body: fields({ id: text }), responses: { 200: anyObject } },
  "GET /cluster/members": {
    summary: "List members",
    responses: { 200: fields({ members: arraySchema(ref("Member")) }) },
  },
  "POST /cluster/members": {
    summary: "Add a member",
    body: newMember,
    headers: ["Location"],
    responses: { 200: anyObject, 201: anyObject },
  },
  "PATCH /cluster/members/:id": {
    summary: "Update a member",
    body: fields({ "httpAddr?": text, "raftAddr?": text, "intent?": enumSchema("stay", "leave") }),
    responses: { 200: anyObject },
  },
  "DELETE /cluster/members/:id": { summary: "Remove a member", responses: { 204: {} } },
  "POST /cluster/members/:id/promote": { summary: "Promote a learner", responses: { 200: anyObject } },
  "GET /cluster/endpoints": { summary: "List endpoints", responses: { 200: fields({ endpoints: arraySchema(text) }) } },
  "POST /cluster/transfer": {
    summary: "Transfer leadership",
    body: fields({ to: text }),
    responses: { 200: anyObject },
  },
  "GET /cluster/instance": { summary: "Read the instance status", responses: { 200: anyObject } },
  "POST /cluster/recover": {
    summary: "Start a recovery",
    parameters: ["dead", "forget"],
    responses: { 202: anyObject },
  },
  "GET /cluster/status": { summary: "Read the status of all members", responses: { 200: json(ref("ClusterStatus")) } },
  "GET /cluster/fingerprint": { summary: "Recognize the cluster", responses: { 200: fields({ fingerprint: text }) } },
  "GET /status": { summary: "Read the status", responses: { 200: json(ref("Status")) } },
  "GET /livez": {
    summary: "Check liveness",
    responses: { 200: fields({ live: flag }), 503: fields({ live: flag, hung: { type: "array" }, detail: text }) },
  },
  "GET /readyz": {
    summary: "Check readiness",
    parameters: ["verbose"],
    responses: { 200: readiness, 503: readiness },
  },
  "GET /metrics": { summary: "Read the metrics", responses: { 200: { "text/plain": text } } },
  "GET /openapi.json": { summary: "Read this description", responses: { 200: anyObject } },
  "GET /snapshot": {
    summary: "Download a backup",
    parameters: [...readParameterNames, "tokens"],
    responses: { 200: bytes },
  },
  "GET /token": { summary: "List tokens", responses: { 200: fields({ tokens: arraySchema(ref("Token")) }) } },
  "POST /token": {
    summary: "Create a token",
    body: json(ref("NewToken")),
    headers: ["Location"],
    responses: { 201: json(ref("Token")) },
  },
  "DELETE /token/:id": { summary: "Revoke a token", responses: { 204: {} } },
  "GET /whoami": {
    summary: "Identify the caller",
    headers: ["Balsa-Directory"],
    responses: { 200: json(ref("Identity")) },
  },
  "GET /_geecache/*": {
    summary: "Read a cached value",
    headers: revision,
    responses: { 200: { ...bytes, "*/*": {} } },
  },
  "DELETE /_geecache/*": { summary: "Invalidate a cached value", responses: { 204: {} } },
  "GET /cache": {
    summary: "List cache groups",
    responses: { 200: fields({ groups: arraySchema(ref("CacheGroup")) }) },
  },
  "GET /cache/:id": { summary: "Read a cache group", headers: ["ETag"], responses: { 200: json(ref("CacheGroup")) } },
  "PUT /cache/:id": {
    summary: "Set a cache group",
    parameters: [...writeParameterNames, ...conditions],
    headers: ["Location"],
    body: json(ref("CacheSettings")),
    responses: { 201: {}, 204: {} },
  },
  "DELETE /cache/:id": { summary: "Delete a cache group", parameters: writeParameterNames, responses: { 204: {} } },
};
