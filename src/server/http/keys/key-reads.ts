/**
 * @module
 * GET and HEAD of a key. The response is the value, a byte range of it, the JSON record, or 304.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { KeyRecord } from "../../../kv/rows/record.ts";
import type { KeyRead } from "../../../kv/state-view.ts";
import { itemObject } from "../../parse/item-json.ts";
import type { GetOptions } from "../../service/kv.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { parseMinRevision, revisionHeaders, validateTimeout } from "../exchange/header.ts";
import { parseReadQuery } from "../exchange/query.ts";
import { RecordPreference } from "./accept.ts";
import { formatEntityTag, isAnyTag, isUnchanged, parseRevisions } from "./entity-tag.ts";
import { parseKeyPath } from "./key.ts";

/**
 * The value and the record share a path and an ETag. Caches distinguish them by `Accept`, and revalidate on every use.
 * `ageMs` is sent as Balsa-Age-Ms, unless it is negative.
 */
export function sendReadResult(exchange: Exchange, options: KeyReadOptions, read: KeyRead, ageMs: number): void {
  const { revision, record } = read;
  if (record === undefined) {
    const headers = ["Vary", "Accept", "Cache-Control", "no-cache", ...revisionHeaders(revision, ageMs)];
    exchange.reject("KEY_NOT_FOUND", "there is no such key", headers);
  } else if (options.conditions === undefined) {
    exchange.sendWithLength(200, valueHeaders(record, revision, ageMs), record.value);
  } else {
    sendConditionally(exchange, { key: options.key, conditions: options.conditions, record, revision, ageMs });
  }
}

interface FoundKey {
  readonly key: Uint8Array;
  readonly conditions: ReadConditions;
  readonly record: KeyRecord;
  readonly revision: number;
  readonly ageMs: number;
}

/** Evaluates the conditions in the order of RFC 9110, section 13.2.2. */
function sendConditionally(exchange: Exchange, found: FoundKey): void {
  const { key, conditions, record, revision, ageMs } = found;
  const { isRecord, ifMatch, ifNoneMatch } = conditions;
  const { modRevision } = record;
  const headers = ["ETag", formatEntityTag(modRevision), "Vary", "Accept", ...revisionHeaders(revision, ageMs)];
  if (ifMatch !== undefined && !isAnyTag(ifMatch) && !parseRevisions(ifMatch).includes(modRevision)) {
    headers.push("Cache-Control", "no-cache");
    exchange.reject("PRECONDITION_FAILED", `the key is at revision ${modRevision}`, headers);
  } else if (ifNoneMatch !== undefined && isUnchanged(ifNoneMatch, modRevision)) {
    headers.push("Cache-Control", "no-cache");
    exchange.send(304, headers, "");
  } else if (isRecord) {
    exchange.json(200, itemObject(key, record), headers);
  } else {
    sendValue(exchange, found, headers);
  }
}

/** Sends the requested byte range, or the entire value. `headers` is for a partial response, and is modified. */
function sendValue(exchange: Exchange, { conditions, record, revision, ageMs }: FoundKey, headers: string[]): void {
  const { range, ifRange } = conditions;
  const { modRevision, value } = record;
  const isPart = range !== undefined && exchange.request.method === "GET";
  const isSame = ifRange === undefined || ifRange.trim() === formatEntityTag(modRevision);
  const part = isPart && isSame ? parseByteRange(range, value.length) : undefined;
  if (part === undefined) return exchange.sendWithLength(200, valueHeaders(record, revision, ageMs), value);
  headers.push("Cache-Control", "no-cache", "Accept-Ranges", "bytes");
  if (part === null) {
    headers.push("Content-Range", `bytes */${value.length}`);
    return exchange.reject("RANGE_NOT_SATISFIABLE", `the value has ${value.length} bytes`, headers);
  }
  headers.push("Content-Type", "application/octet-stream");
  headers.push("Content-Range", `bytes ${part.from}-${part.to - 1}/${value.length}`);
  exchange.send(206, headers, value.subarray(part.from, part.to));
}

/** The hot path: builds the headers as one array literal of the exact size. */
function valueHeaders(record: KeyRecord, revision: number, ageMs: number): string[] {
  const length = String(record.value.length);
  const tag = formatEntityTag(record.modRevision);
  const at = String(revision);
  const type = "application/octet-stream";
  // biome-ignore format: one header per line
  const headers = ageMs < 0
    ? [
        "Content-Type", type,
        "Content-Length", length,
        "ETag", tag,
        "Vary", "Accept",
        "Cache-Control", "no-cache",
        "Accept-Ranges", "bytes",
        "Balsa-Revision", at,
      ]
    : [
        "Content-Type", type,
        "Content-Length", length,
        "ETag", tag,
        "Vary", "Accept",
        "Cache-Control", "no-cache",
        "Accept-Ranges", "bytes",
        "Balsa-Revision", at,
        "Balsa-Age-Ms", String(ageMs),
      ];
  if (record.expiresAt !== undefined) headers.push("Balsa-Expires", new Date(record.expiresAt).toISOString());
  return headers;
}

/** The conditional and range headers, unparsed, and the requested representation. */
export interface ReadConditions {
  /** The record in JSON instead of the value. */
  readonly isRecord: boolean;
  readonly ifMatch: string | undefined;
  readonly ifNoneMatch: string | undefined;
  readonly range: string | undefined;
  readonly ifRange: string | undefined;
}

export interface KeyReadOptions extends GetOptions {
  /** Undefined for an unconditional read of the entire value. */
  readonly conditions: ReadConditions | undefined;
}

export function parseReadConditions(headers: IncomingHttpHeaders, isRecord: boolean): ReadConditions | undefined {
  const { range, "if-match": ifMatch, "if-none-match": ifNoneMatch } = headers;
  if (!isRecord && range === undefined && ifMatch === undefined && ifNoneMatch === undefined) return undefined;
  const ifRange = headers["if-range"];
  return {
    isRecord,
    ifMatch,
    ifNoneMatch: isRecord && comesFromCache(headers) ? undefined : ifNoneMatch,
    range,
    ifRange: typeof ifRange === "string" ? ifRange : undefined,
  };
}

/**
 * Whether a cache may have added the `If-None-Match` tags. A cache may send the tags of every representation that it
 * has (RFC 9111, section 4.1), as Chromium does, and takes 304 as permission to use them. A record has its value's tag
 * and is never cached, so a browser that requested the record and got 304 would use the value instead. Programs that
 * send tags themselves do get 304.
 */
function comesFromCache({ via, "user-agent": agent }: IncomingHttpHeaders): boolean {
  return via !== undefined || (agent?.startsWith("Mozilla/") ?? false);
}

/** [from, to) */
interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/** Matches a single range. A request for several gets the entire value, which the RFC allows. */
const rangePattern = /^bytes\s*=\s*(?:(\d{1,15})\s*-\s*(\d{1,15})?|-\s*(\d{1,15}))\s*$/i;

/**
 * Parses `Range`, which requests part of a value, for example to resume a download (RFC 9110, section 14).
 * The requested range of a value of `length` bytes; null if it is unsatisfiable; undefined if the header must be
 * ignored.
 */
export function parseByteRange(field: string, length: number): ByteRange | null | undefined {
  const found = rangePattern.exec(field);
  if (found === null) return undefined;
  const [, first, last, suffix] = found;
  if (suffix !== undefined) {
    const bytes = Math.min(length, Number(suffix));
    if (bytes > 0) return { from: length - bytes, to: length };
    // A suffix of 0 bytes is unsatisfiable. A suffix of an empty value is ignored: no Content-Range can express it.
    return Number(suffix) === 0 ? null : undefined;
  }
  const from = Number(first);
  const to = last === undefined ? length : Number(last) + 1;
  if (to <= from && last !== undefined) return undefined;
  return from < length ? { from, to: Math.min(length, to) } : null;
}

const preference = new RecordPreference();

/** GET and HEAD of a key. */
export function getKey({ service, options }: Context, call: ExchangeCall, { path, query }: Target): void {
  const exchange = call.request;
  const { headers } = exchange.request;
  const level = parseReadQuery(query);
  const { revision } = level;
  parseMinRevision(headers);
  validateTimeout(headers);
  const key = parseKeyPath(path, options.keyBytesMax);
  const conditions = parseReadConditions(headers, preference.isRecord(headers.accept));
  service.kv.get(call, { key, level, revision, conditions }, sendReadResult);
  // Set last, so that rejected requests stay out of the latencies of reads.
  if (revision === undefined) exchange.kind = level.stale ? "staleRead" : "read";
  else exchange.kind = "list";
}
