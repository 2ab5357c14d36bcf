/**
 * @module
 * How long a shared cache may reuse an HTTP response (RFC 9111). Nothing here revalidates: a response that would need
 * validation is loaded again.
 */

export interface ReceivedResponse {
  /** Names in lower case; repeated fields joined with commas. */
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** Wall clock. */
  readonly receivedAtMs: number;
  /** Between request and response. */
  readonly delayMs: number;
}

export interface HttpFreshness {
  /** The response's age when it was received (section 4.2.3). */
  readonly ageMs: number;
  /** How much longer it is fresh; 0: it serves only the request that loaded it. */
  readonly freshMs: number;
  /** How long after that the origin allows it to be served; infinite if the origin sets no limit. */
  readonly staleMs: number;
  /** No shared cache may store it (section 3). */
  readonly isPrivate: boolean;
}

type Directives = ReadonlyMap<string, string>;

const directive = /([^\s,="]+)(?:\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,]*)))?/g;
/** The three formats of RFC 9110, section 5.6.7. `Date.parse` alone would read `3000` as a year. */
const httpDate = /^[a-z]{3,9},? [a-z\d -]+ \d\d:\d\d:\d\d (?:GMT|(\d{4}))$/i;
const secondsMax = 2 ** 31;
/** The share of the time since `Last-Modified` that section 4.2.2 suggests as a lifetime. */
const heuristicShare = 0.1;

/** `defaultLifetimeMs` applies to a response that states no lifetime. Without it, `Last-Modified` gives an estimate. */
export function parseFreshness(response: ReceivedResponse, defaultLifetimeMs: number | undefined): HttpFreshness {
  const { receivedAtMs, delayMs } = response;
  const field = (name: string): string | undefined => response.headers[name]?.toString();
  const directives = parseDirectives(field("cache-control") ?? "");
  const dateMs = parseDateMs(field("date")) ?? receivedAtMs;
  // `Date` is rounded down to a second, which is no sign of age.
  const apparentAgeMs = Math.floor((receivedAtMs - dateMs) / 1000) * 1000;
  const ageMs = Math.max(apparentAgeMs, (parseSecondsMs(field("age")?.split(",")[0]) ?? 0) + delayMs);
  const lifetimeMs =
    statedLifetimeMs(directives, field("expires"), dateMs) ??
    defaultLifetimeMs ??
    (dateMs - (parseDateMs(field("last-modified")) ?? dateMs)) * heuristicShare;
  const isPrivate = directives.has("no-store") || directives.has("private");
  // All requests to an origin have the same headers, so only `*` fails to match (section 4.1).
  const variesAlways = (field("vary") ?? "").split(",").some((name) => name.trim() === "*");
  const isReusable = !isPrivate && !directives.has("no-cache") && !variesAlways;
  const freshMs = isReusable ? Math.max(0, lifetimeMs - ageMs) : 0;
  return { ageMs, freshMs, staleMs: staleMsOf(directives), isPrivate };
}

/** Section 4.2.1. An invalid value means that the response has expired. */
function statedLifetimeMs(directives: Directives, expires: string | undefined, dateMs: number): number | undefined {
  const maxAge = directives.get("s-maxage") ?? directives.get("max-age");
  if (maxAge !== undefined) return parseSecondsMs(maxAge) ?? 0;
  return expires === undefined ? undefined : (parseDateMs(expires) ?? dateMs) - dateMs;
}

/** Section 4.2.4, and RFC 5861. */
function staleMsOf(directives: Directives): number {
  if (["must-revalidate", "proxy-revalidate", "s-maxage"].some((name) => directives.has(name))) return 0;
  return parseSecondsMs(directives.get("stale-while-revalidate")) ?? Number.POSITIVE_INFINITY;
}

/** The first occurrence of a directive counts. */
function parseDirectives(text: string): Directives {
  const directives = new Map<string, string>();
  for (const [, name = "", quoted, plain] of text.toLowerCase().matchAll(directive)) {
    if (!directives.has(name)) directives.set(name, quoted ?? plain ?? "");
  }
  return directives;
}

function parseSecondsMs(text = ""): number | undefined {
  return /^\s*\d+\s*$/.test(text) ? Math.min(Number(text), secondsMax) * 1000 : undefined;
}

function parseDateMs(text = ""): number | undefined {
  const match = httpDate.exec(text);
  if (match === null) return undefined;
  // The format that ends with the year names no zone.
  const ms = Date.parse(match[1] === undefined ? text : `${text} GMT`);
  return Number.isNaN(ms) ? undefined : ms;
}
