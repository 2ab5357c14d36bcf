/**
 * @module
 * The settings of a cache group: parsed from `PUT /cache/<group>`, stored in the cluster, and returned as JSON.
 */

import { originUrl } from "../../base/cache/group-rules.ts";
import { isError } from "../../base/errors/caught.ts";
import { parsePlainDurationMs, toPlainDuration } from "../../base/json/duration.ts";
import { Fields, invalidRequest } from "../parse/fields.ts";
import { textOrBase64 } from "../parse/item-json.ts";
import { parseJsonObject } from "../parse/json-text.ts";

export type GroupSource =
  | { readonly kind: "store"; readonly prefix: Uint8Array }
  /** Normalised by `originUrl`. */
  | { readonly kind: "origin"; readonly url: string };

/** Durations keep the form in which they were written: `30s`. */
export interface GroupSettings {
  readonly bytesMax: number;
  readonly ttl?: string;
  readonly staleWhileRevalidate?: string;
  readonly timeout?: string;
  /** Absent when off, like `passContentType`. */
  readonly followCacheControl?: true;
  readonly passContentType?: true;
  readonly source: GroupSource;
}

export const groupDefaults: { readonly bytesMax: number; readonly timeout: string } = {
  bytesMax: 64 * 1024 * 1024,
  timeout: "5s",
};

const names: readonly string[] = [
  "bytesMax",
  "ttl",
  "staleWhileRevalidate",
  "timeout",
  "followCacheControl",
  "passContentType",
  "source",
];
const durationMsMax = 365 * 86_400_000;
const timeoutMsMax = 60_000;

/** Throws BAD_REQUEST. */
export function parseGroup(body: Uint8Array): GroupSettings {
  return settingsOf(parseJsonObject(body));
}

/** Decodes stored settings, ignoring unknown fields. Returns undefined if this release cannot read them. */
export function readGroup(document: Uint8Array): GroupSettings | undefined {
  try {
    const fields = Object.entries(parseJsonObject(document)).filter(([name]) => names.includes(name));
    return settingsOf(Object.fromEntries(fields));
  } catch (error) {
    if (!isError(error)) throw error;
    return undefined;
  }
}

/** The body of a PUT that would create the same group. This form is stored, and returned by GET. */
export function groupObject({ source, ...settings }: GroupSettings): object {
  const sourceJson =
    source.kind === "store" ? { store: textOrBase64("prefix", source.prefix) } : { origin: { url: source.url } };
  return { ...settings, source: sourceJson };
}

/** A validated duration in milliseconds; `fallback` if there is none. */
export function durationMs(duration: string | undefined, fallback: number): number {
  return duration === undefined ? fallback : (parsePlainDurationMs(duration) ?? fallback);
}

function settingsOf(value: object): GroupSettings {
  const fields = Fields.of(value, "the group", names);
  const source = sourceOf(fields.get("source"));
  const bytesMax = fields.wholeNumber("bytesMax") ?? groupDefaults.bytesMax;
  if (bytesMax === 0) throw invalidRequest("bytesMax of the group takes a whole number from 1");
  const ttl = parseDurationField(fields, "ttl", durationMsMax);
  const staleWhileRevalidate = parseDurationField(fields, "staleWhileRevalidate", durationMsMax);
  const timeout = parseDurationField(fields, "timeout", timeoutMsMax);
  const followCacheControl = fields.flag("followCacheControl");
  if (staleWhileRevalidate !== undefined && ttl === undefined && !followCacheControl)
    throw invalidRequest("staleWhileRevalidate of the group needs a ttl: without one, no value ever expires");
  return {
    bytesMax,
    ...(ttl === undefined ? {} : { ttl }),
    ...(staleWhileRevalidate === undefined ? {} : { staleWhileRevalidate }),
    ...(timeout === undefined ? {} : { timeout }),
    ...(followCacheControl ? { followCacheControl } : {}),
    ...(fields.flag("passContentType") ? { passContentType: true } : {}),
    source,
  };
}

function parseDurationField(fields: Fields, name: string, msMax: number): string | undefined {
  const text = fields.text(name);
  if (text === undefined) return undefined;
  const ms = parsePlainDurationMs(text) ?? 0;
  // The text is stored as a whole number with one unit.
  if (ms >= 1 && ms <= msMax) return toPlainDuration(text);
  throw invalidRequest(
    `${name} of the group takes a duration from 1ms to ${msMax === durationMsMax ? "365d" : "60s"}, such as 30s`,
  );
}

function sourceOf(value: unknown): GroupSource {
  if (value === undefined) throw invalidRequest('the group has no source, as {"store":{"prefix":"p/"}}');
  const source = Fields.of(value, "source", ["store", "origin"]);
  if (source.only(["store", "origin"]) === "store") {
    const prefix = Fields.of(source.get("store"), "store", ["prefix", "prefixBase64"]).bytes("prefix");
    if (prefix === undefined) throw invalidRequest("store has no prefix; an empty one means all keys");
    // A copy, so that the group retains no buffer pool.
    return { kind: "store", prefix: new Uint8Array(prefix) };
  }
  const url = originUrl(Fields.of(source.get("origin"), "origin", ["url"]).text("url") ?? "");
  if (url !== null) return { kind: "origin", url };
  throw invalidRequest(
    "url of origin takes a folder of an HTTP server that ends in /, as http://host/path/, without user and query",
  );
}
