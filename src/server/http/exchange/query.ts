/**
 * @module
 * Parses query strings strictly: a parameter that a route does not know is rejected, never ignored.
 */

import { isUtf8 } from "node:buffer";
import { parsePlainDurationMs } from "../../../base/json/duration.ts";
import { invalidRequest, quoteName } from "../../parse/fields.ts";
import { percentDecode } from "../../parse/percent.ts";
import type { ReadFreshness } from "../../service/reads.ts";

export type QueryParameters = ReadonlyMap<string, string>;

const noParameters: QueryParameters = new Map();

/** The equivalents of Consul's parameters. */
const hints: ReadonlyMap<string, string> = new Map([
  ["cas", 'a condition is a header: If-Match: "<modRevision>", or If-None-Match: * for a new key'],
  ["recurse", "GET or DELETE /keys?prefix=<prefix> covers all keys with a prefix"],
]);

/** Throws BAD_REQUEST for unknown, repeated and malformed parameters. `text` is what follows the `?`. */
export function parseQuery(text: string, allowed: readonly string[]): QueryParameters {
  if (text === "") return noParameters;
  const parameters = new Map<string, string>();
  for (const pair of text.split("&")) {
    const equals = pair.indexOf("=");
    const name = decodeText(equals < 0 ? pair : pair.slice(0, equals));
    if (!allowed.includes(name)) {
      const hint = hints.has(name) ? `; ${hints.get(name)}` : "";
      throw invalidRequest(`the query parameter ${quoteName(name)} is unknown here${hint}`);
    }
    if (parameters.has(name)) throw invalidRequest(`the query parameter ${name} is given twice`);
    parameters.set(name, equals < 0 ? "" : decodeText(pair.slice(equals + 1), name.endsWith("Base64")));
  }
  return parameters;
}

/** Decodes form encoding, where `+` is a space. In base64, which has no spaces, `+` is literal. */
function decodeText(text: string, isBase64 = false): string {
  const bytes = percentDecode(isBase64 ? text : text.replaceAll("+", " "));
  if (bytes !== undefined && isUtf8(bytes)) return bytes.toString();
  throw invalidRequest("the query is not percent-encoded UTF-8; other bytes are given as …Base64");
}

/** Parses a boolean parameter: `?name`, `?name=true` or `?name=false`. */
export function parseFlag(parameters: QueryParameters, name: string): boolean {
  const value = parameters.get(name);
  if (value === undefined || value === "false") return false;
  if (value === "" || value === "true") return true;
  throw invalidRequest(`the query parameter ${name} takes true, false or no value`);
}

export interface ReadQuery extends ReadFreshness {
  /** The revision to read at; undefined for the current one. */
  readonly revision: number | undefined;
}

const levels: ReadonlyMap<string, "linearizable" | "lease" | "stale"> = new Map([
  ["linearizable", "linearizable"],
  ["consistent", "linearizable"],
  ["lease", "lease"],
  ["default", "lease"],
  ["stale", "stale"],
]);
/** The parameters that every data read accepts. */
export const levelParameters: readonly string[] = ["level", "max-age", "redirect"];
const readParameters: readonly string[] = [...levelParameters, "revision"];
const cachedMax = 64;
const cachedLengthMax = 64;
const readQueries = new Map<string, ReadQuery>();

/** Parses the queries of reads. Caches the last few, since a client nearly always sends the same ones. */
export function parseReadQuery(text: string): ReadQuery {
  const cached = readQueries.get(text);
  if (cached !== undefined) return cached;
  const parameters = parseQuery(text, readParameters);
  const query = { ...parseLevel(parameters), revision: parseRevision(parameters) };
  if (text.length <= cachedLengthMax) {
    if (readQueries.size >= cachedMax) readQueries.clear();
    readQueries.set(text, query);
  }
  return query;
}

/** `?level=`, `?max-age=` and `?redirect`. */
export function parseLevel(parameters: QueryParameters): ReadFreshness {
  const level = levels.get(parameters.get("level") ?? "linearizable");
  if (level === undefined) throw invalidRequest(`level takes ${[...levels.keys()].join(", ")}`);
  const stale = level === "stale";
  const redirect = parseFlag(parameters, "redirect");
  if (redirect && stale) throw invalidRequest("a stale read is served by the node that receives it");
  return { stale, byLease: level === "lease", maxAgeMs: parseMaxAge(parameters.get("max-age"), stale), redirect };
}

/** Parses a revision parameter. Returns undefined if it is absent. */
export function parseRevision(parameters: QueryParameters, name = "revision"): number | undefined {
  return parseWholeNumber(parameters, name, "a revision, a whole number");
}

/** Returns undefined if the parameter is absent. */
export function parseWholeNumber(
  parameters: QueryParameters,
  name: string,
  what = "a whole number",
): number | undefined {
  const text = parameters.get(name);
  if (text === undefined) return undefined;
  const number = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(number)) return number;
  throw invalidRequest(`${name} takes ${what}`);
}

function parseMaxAge(text: string | undefined, stale: boolean): number {
  if (text === undefined) return Number.POSITIVE_INFINITY;
  if (!stale) throw invalidRequest("max-age belongs to level=stale");
  const maxAgeMs = parsePlainDurationMs(text);
  if (maxAgeMs === undefined) throw invalidRequest("max-age takes a duration such as 500ms or 5s");
  return maxAgeMs;
}
