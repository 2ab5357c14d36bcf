/**
 * @module
 * The query parameters, request headers and response headers of the HTTP API.
 */

import { base64, duration, enumSchema, flag, integer, type Schema, text, time } from "./schemas.ts";

type Parameter = readonly [schema: Schema, description: string];

/** A name that starts with a capital letter is a header. */
export const parameters: Readonly<Record<string, Parameter>> = {
  level: [enumSchema("linearizable", "consistent", "lease", "default", "stale"), "How fresh the read must be"],
  "max-age": [duration, "Reject the node's state if it is older"],
  redirect: [flag, "A follower responds 307 instead of forwarding the request"],
  revision: [integer, "Read as of this revision"],
  "expired-by": [integer, "Leave out the keys that expire by this time, in milliseconds since 1970"],
  "max-mod-revision": [integer, "Keys that were written after this revision stay"],
  key: [text, "One key"],
  keyBase64: [base64, "One key that is not UTF-8"],
  prefix: [text, "Keys with this prefix"],
  prefixBase64: [base64, "A prefix that is not UTF-8"],
  start: [text, "Keys from this one on"],
  startBase64: [base64, "A start that is not UTF-8"],
  end: [text, "Keys before this one"],
  endBase64: [base64, "An end that is not UTF-8"],
  suffix: [text, "Only keys that end with this"],
  suffixBase64: [base64, "A suffix that is not UTF-8"],
  folders: [text, "Count each of these below the prefix: up to 16 names, separated by commas"],
  delimiter: [text, "List one level: keys that contain this after the prefix appear as folders"],
  delimiterBase64: [base64, "A delimiter that is not UTF-8"],
  order: [enumSchema("asc", "desc"), "The order of the keys' bytes"],
  values: [flag, "False omits the values"],
  limit: [integer, "The most items on a page"],
  cursor: [text, "From the previous page"],
  ttl: [duration, "Delete the key after this time"],
  lease: [text, "Delete the key together with this lease"],
  expires: [time, "Delete the key at this time"],
  "keep-expiry": [flag, "The key keeps its lease or expiry"],
  by: [integer, "The amount to add; 1 by default"],
  since: [integer, "Only changes after this revision"],
  prev: [flag, "Events also have the item before the change"],
  publisher: [text, "Identifies the publishing client"],
  number: [integer, "Rises with each new request of the publisher"],
  after: [integer, "The revision of the durable messages that come first"],
  id: [text, "The item's id"],
  delay: [duration, "How long the item waits before its first attempt"],
  priority: [integer, "From -100 to 100; higher runs first"],
  orderingKey: [text, "Items with the same key run one at a time, in order; excludes delay and priority"],
  group: [text, "The id of the item's group; needs groupConcurrency, and excludes orderingKey and priority"],
  groupConcurrency: [integer, "How many of the group's items run at once, from 1 to 100"],
  groupRate: [text, "null removes the group's rate; excludes groupRateMax and groupRatePer"],
  groupRateMax: [integer, "How many of the group's items start in a window; without it, the group's rate stays"],
  groupRatePer: [duration, "The length of that window, up to a year; it and groupRateMax need each other"],
  uniqueFor: [duration, "For this long, a further add of this id with uniqueFor changes nothing; needs id"],
  attempts: [integer, "The item is dead after this many failed attempts"],
  backoff: [duration, "The pause after the first failed attempt, which doubles after each further one"],
  tokens: [flag, "Include the tokens"],
  verbose: [flag, "List every check"],
  dead: [text, "The listed instances that are gone for good, as host:port, separated by commas"],
  forget: [text, "The id of the cluster to give up, if no instance holds its data"],
  "If-Match": [text, "Only if the key or group has this ETag; * if it exists"],
  "If-None-Match": [text, "Only if the key or group does not have this ETag; * if it does not exist"],
  Range: [text, "One part of the value, such as bytes=5-"],
  "If-Range": [text, "The part only if the key has this ETag, and otherwise the whole value"],
  "Idempotency-Key": [text, "The write is executed once, however often it is retried"],
  "Balsa-Session": [text, "The write's place in a write session; `new` to open one"],
  "Balsa-Min-Revision": [integer, "Respond only after the node has applied this revision"],
  "Balsa-Timeout": [duration, "How long the request may wait for a leader, a quorum or a revision"],
  "Balsa-Cluster-Id": [text, "Handle the request only in this cluster"],
  traceparent: [text, "The W3C trace context that the item's attempts continue; an invalid one is ignored"],
  tracestate: [text, "Stored with traceparent, if it is ASCII of at most 512 bytes"],
  "Last-Event-ID": [text, "Resume after this event"],
};

export const responseHeaders: Readonly<Record<string, Parameter>> = {
  ETag: [text, "The revision of the key's last change, or the version of a group's settings, in quotes"],
  Location: [text, "The URL of what was created, or of the request at the leader"],
  "Content-Range": [text, "The part of the value that the body has"],
  "Retry-After": [integer, "The seconds to wait before a retry"],
  "WWW-Authenticate": [text, 'With 401: Bearer realm="balsa"'],
  "Balsa-Directory": [
    text,
    "From the node of a single app, to a request without credentials: the percent-encoded directory that has auto/token",
  ],
  "Balsa-Revision": [integer, "The store's revision at which the request was served"],
  "Balsa-Age-Ms": [integer, "After a stale read: an upper bound on the state's age"],
  "Balsa-Expires": [time, "When the key is deleted, if it has an expiry"],
  "Balsa-Expired-By": [
    integer,
    "The listing leaves out the keys that expire by this time: for expired-by and expiredBy",
  ],
  "Balsa-Lease": [text, "The lease that ttl granted"],
  "Balsa-Deleted": [integer, "The number of deleted keys"],
  "Balsa-Cluster-Id": [text, "The cluster that responded"],
  "Balsa-Time": [
    integer,
    "The leader's time in ms since 1970, while a majority's clocks agree with it within a second",
  ],
  "Balsa-Cluster-Version": [integer, "The cluster version that this node has applied"],
};

export const readParameterNames: readonly string[] = ["level", "max-age", "redirect", "Balsa-Min-Revision"];
export const writeParameterNames: readonly string[] = ["redirect", "Idempotency-Key", "Balsa-Session"];
export const conditions: readonly string[] = ["If-Match", "If-None-Match"];
export const lifetime: readonly string[] = ["ttl", "lease", "expires"];
export const watchParameterNames: readonly string[] = [
  "since",
  "prev",
  "max-age",
  "Last-Event-ID",
  "Balsa-Min-Revision",
];
/** The headers that every authenticated request accepts. */
export const common: readonly string[] = ["Balsa-Timeout", "Balsa-Cluster-Id"];
