/**
 * @module
 * `GET /watch` and `POST /watch`: a watch as an event stream.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { Socket } from "node:net";
import { parsePlainDurationMs } from "../../../base/json/duration.ts";
import { afterRevision, type ChangePosition, successorOf } from "../../../kv/rows/keys.ts";
import { isEmptyRange } from "../../../kv/transaction.ts";
import { Fields, invalidRequest } from "../../parse/fields.ts";
import { parseJsonObject } from "../../parse/json-text.ts";
import type { WatchedRange, WatcherOptions } from "../../service/watch/watcher.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import { conditionHeaderNames, rejectHeaders, revisionHeaders } from "../exchange/header.ts";
import { parseFlag, parseQuery, parseRevision, type QueryParameters } from "../exchange/query.ts";
import { hasRange, parseKeyRange, rangeParameters } from "../keys/key.ts";
import { EventStream, eventStreamHeaders } from "./event.ts";

const watchedSockets = new WeakSet<Socket>();

export function watchKeys(context: Context, call: ExchangeCall, target: Target): void {
  const exchange = call.request;
  exchange.kind = "watch";
  rejectHeaders(exchange.request.headers, conditionHeaderNames);
  startWatch(context, call, parseWatch(exchange.request.headers, target.query, context.options.keyBytesMax));
}

/** One stream for several ranges, which would not fit a URL. */
export function postWatch(context: Context, call: ExchangeCall, target: Target): void {
  const exchange = call.request;
  exchange.kind = "watch";
  rejectHeaders(exchange.request.headers, conditionHeaderNames);
  const options = parseOptions(exchange.request.headers, parseQuery(target.query, optionParameters));
  context.receiveJson(call, (body) => {
    const ranges = parseWatchRanges(body, context.options.keyBytesMax);
    // The body would otherwise count towards the budget of all bodies until the stream ends.
    exchange.releaseBody?.();
    exchange.releaseBody = undefined;
    startWatch(context, call, { ...options, ranges });
  });
}

function startWatch({ service }: Context, call: ExchangeCall, query: WatchQuery): void {
  const exchange = call.request;
  service.watches.watch(call, query, (revision, start) => {
    const response = exchange.stream([...eventStreamHeaders, ...revisionHeaders(revision)]);
    if (response === null) return;
    // Writing to a connection that has just closed emits an error; `close` follows.
    response.on("error", () => undefined);
    const watch = start(new EventStream(response, query.previous, service.clock));
    response.once("close", watch.onClosed);
    onHalfClose(exchange.request.socket, watch.onHalfClosed);
  });
}

/** Calls `listener` when the client has closed its half of the connection. */
export function onHalfClose(socket: Socket, listener: () => void): void {
  // A connection closes with its first watch, so one that is pipelined behind it never gets a response.
  if (watchedSockets.has(socket)) return;
  watchedSockets.add(socket);
  if (socket.readableEnded) listener();
  else socket.once("end", listener);
}

// Parses the options of a watch: its keys, and its start position.

interface WatchQuery extends WatcherOptions {
  /** Whether events include the key's previous record. */
  readonly previous: boolean;
}

const keyParameters: readonly string[] = ["key", "keyBase64"];
const targetParameters: readonly string[] = [...keyParameters, ...rangeParameters];
const optionParameters: readonly string[] = ["since", "prev", "max-age"];
const watchParameters: readonly string[] = [...targetParameters, ...optionParameters];
/** The limits of one watch, which holds its ranges in memory for as long as it lasts. */
const rangesMax = 1_000;
const rangeBytesMax = 256 * 1024;
/** A node checks the age of its state only once a second. */
const maxAgeMsMin = 3_000;
const eventIdPattern = /^(\d{1,16})(?:\.(\d{1,10}))?$/;

/** Throws BAD_REQUEST. */
export function parseWatch(headers: IncomingHttpHeaders, queryText: string, keyBytesMax: number): WatchQuery {
  const parameters = parseQuery(queryText, watchParameters);
  return { ranges: [parseWatchedKeys(Fields.ofQuery(parameters), keyBytesMax)], ...parseOptions(headers, parameters) };
}

/** Throws BAD_REQUEST. */
function parseWatchRanges(body: Uint8Array, keyBytesMax: number): WatchedRange[] {
  const list = Fields.of(parseJsonObject(body), "the body", ["ranges"]).list("ranges");
  if (list.length === 0 || list.length > rangesMax) throw invalidRequest(`a watch takes 1 to ${rangesMax} ranges`);
  const ranges = list.map((value, at) =>
    parseWatchedKeys(Fields.of(value, `ranges[${at}]`, targetParameters), keyBytesMax),
  );
  const bytes = ranges.reduce((sum, { range }) => sum + Math.max(range.from.length, range.to?.length ?? 0), 0);
  if (bytes > rangeBytesMax)
    throw invalidRequest(`the keys and prefixes of a watch have more than ${rangeBytesMax} bytes`);
  return ranges;
}

function parseOptions(headers: IncomingHttpHeaders, parameters: QueryParameters): Omit<WatchQuery, "ranges"> {
  const since = parseRevision(parameters, "since");
  const resumed = parseEventId(headers["last-event-id"]);
  const after = resumed ?? (since === undefined ? null : afterRevision(since));
  return { after, previous: parseFlag(parameters, "prev"), maxAgeMs: maxAgeIn(parameters) };
}

function maxAgeIn(parameters: QueryParameters): number {
  const text = parameters.get("max-age");
  if (text === undefined) return Number.POSITIVE_INFINITY;
  const maxAgeMs = parsePlainDurationMs(text) ?? 0;
  if (maxAgeMs >= maxAgeMsMin) return maxAgeMs;
  throw invalidRequest("max-age of a watch takes a duration from 3s");
}

/** Returns copies: parsed bytes are views of a buffer pool, all of which the watch would retain. */
function parseWatchedKeys(fields: Fields, keyBytesMax: number): WatchedRange {
  const isKey = keyParameters.some((name) => fields.has(name));
  if (isKey === hasRange(fields))
    throw invalidRequest("a watch takes one of key, prefix, or start and end; prefix= is every key");
  if (isKey) {
    const key = new Uint8Array(fields.key("key", keyBytesMax));
    return { key, range: { from: key, to: successorOf(key) } };
  }
  const range = parseKeyRange(fields, keyBytesMax);
  if (isEmptyRange(range))
    throw invalidRequest("the range is empty, because start equals end: use key to watch one key");
  const { from, to } = range;
  return { key: null, range: { from: new Uint8Array(from), to: to && new Uint8Array(to) } };
}

/**
 * `<revision>` is the end of that revision, and `<revision>.<n>` its n-th change. Returns null for an absent or empty
 * id.
 */
function parseEventId(field: string | string[] | undefined): ChangePosition | null {
  if (field === undefined || field === "") return null;
  const [, revisionText = "", ordinalText] = (typeof field === "string" ? eventIdPattern.exec(field) : null) ?? [];
  const revision = revisionText === "" ? Number.NaN : Number(revisionText);
  const ordinal = ordinalText === undefined ? 0 : Number(ordinalText) - 1;
  if (!Number.isSafeInteger(revision) || ordinal < 0 || ordinal > lastOrdinal) {
    throw invalidRequest("Last-Event-ID takes the id of an event of this store, such as 42 or 42.1");
  }
  return ordinalText === undefined ? afterRevision(revision) : { revision, ordinal };
}

const lastOrdinal = afterRevision(0).ordinal;
