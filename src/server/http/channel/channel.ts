/**
 * @module
 * `PUT /channel` and `POST /channel`: publishes messages that are not durable, and subscribes to them.
 */

import { checkedKey, encodeText, Fields, invalidRequest } from "../../parse/fields.ts";
import { parseJsonObject } from "../../parse/json-text.ts";
import type { SubscribeRequest } from "../../service/relay/streams.ts";
import type { Context, ExchangeCall, Target } from "../context.ts";
import { conditionHeaderNames, rejectHeaders } from "../exchange/header.ts";
import { parseQuery, parseRevision, parseWholeNumber } from "../exchange/query.ts";
import { eventStreamHeaders } from "../watch/event.ts";
import { RelayEventStream } from "./event.ts";

const publishParameters: readonly string[] = ["key", "publisher", "number", "after"];
const publisherPattern = /^[\w-]{1,64}$/;
const keysMax = 1_000;
const lineFeed = 0x0a;
const carriageReturn = 0x0d;

export function publishMessages(context: Context, call: ExchangeCall, { query }: Target): void {
  const exchange = call.request;
  rejectHeaders(exchange.headers, conditionHeaderNames);
  const parameters = parseQuery(query, publishParameters);
  const key = keyOf(parameters.get("key"), context.options.keyBytesMax);
  const publisher = parameters.get("publisher") ?? "";
  if (!publisherPattern.test(publisher)) throw invalidRequest("publisher takes 1 to 64 letters, digits, - or _");
  const number = parseWholeNumber(parameters, "number");
  if (number === undefined) throw invalidRequest("the query has no number");
  const after = parseRevision(parameters, "after") ?? 0;
  context.receive(call, context.options.valueBytesMax, (body) => {
    // A copy, since a queued view would retain the buffer that the body shares with other bytes.
    const values = new Uint8Array(body);
    if (body.length === 0 || body.includes(lineFeed) || body.includes(carriageReturn))
      throw invalidRequest("the body takes a JSON array on one line");
    context.service.relay.publish(call, { key, publisher, number, after, values }, () => exchange.send(204, [], ""));
  });
}

export function subscribeToMessages(context: Context, call: ExchangeCall, { query }: Target): void {
  const { service, options } = context;
  const exchange = call.request;
  exchange.kind = "watch";
  rejectHeaders(exchange.headers, conditionHeaderNames);
  parseQuery(query, []);
  context.receiveJson(call, (body) => {
    service.relay.subscribe(call, parseSubscription(body, options.keyBytesMax), (start) => {
      const response = exchange.stream([...eventStreamHeaders]);
      if (response === null) return;
      // Writing to a connection that has just closed emits an error; `close` follows.
      response.on("error", () => undefined);
      const stream = new RelayEventStream(response, service.clock);
      response.once("close", () => stream.close());
      response.once("close", start(stream));
    });
  });
}

function parseSubscription(body: Uint8Array, keyBytesMax: number): SubscribeRequest {
  const keysIn = (fields: Fields): string[] => fields.list("keys").map((key) => keyOf(key, keyBytesMax));
  const fields = Fields.of(parseJsonObject(body), "the body", ["keys", "replaces"]);
  const keys = keysIn(fields);
  const replaces = fields.list("replaces").map((value, at) => {
    const stream = Fields.of(value, `replaces[${at}]`, ["id", "keys"]);
    const id = stream.text("id");
    const streamKeys = keysIn(stream);
    if (id === undefined || streamKeys.length === 0) throw invalidRequest(`${stream.what} takes an id and keys`);
    return { id, keys: streamKeys };
  });
  const count = replaces.reduce((sum, each) => sum + each.keys.length, keys.length);
  if (count === 0 || count > keysMax) throw invalidRequest(`a subscription takes 1 to ${keysMax} keys`);
  return { keys, replaces };
}

function keyOf(value: unknown, keyBytesMax: number): string {
  if (typeof value !== "string" || value === "")
    throw invalidRequest("a channel's key is missing, empty, or no string");
  checkedKey(encodeText(value, "a channel's key"), keyBytesMax);
  return value;
}
