/**
 * @module
 * The options of a World, and their validation.
 */

import { formatValue } from "../base/errors/format-value.ts";
import type { Duration } from "../base/json/duration.ts";
import { checkOptions, namesOf } from "../client/check/options.ts";
import { parseDurationOption } from "../client/check/value.ts";
import { parseWorkOptions, type WorkOptions } from "../client/recipes/queue/options.ts";
import { badRequest } from "../client/support/call-error.ts";
import { Keys } from "./keys.ts";

export interface WorldOptions {
  /** Separates the apps of one cluster. Default `"default"`. */
  readonly name?: string | undefined;
  /** How long an ended run stays, from `"1s"` to `"365d"`. It also applies to earlier runs. Default: for ever. */
  readonly keep?: Duration | undefined;
  /** How many deliveries this process runs at a time: 1 to 1000. Default 50. */
  readonly concurrency?: number | undefined;
  /** The app's own server, with any base path. Default: `WORKFLOW_LOCAL_BASE_URL`, or else a port of this process. */
  readonly url?: string | URL | undefined;
  /** Other processes continue this one's runs if it is silent this long. Default `"30s"`. */
  readonly ttl?: Duration | undefined;
  /** How long `close()` lets deliveries run before it gives them to other processes. Default `"5s"`. */
  readonly drain?: Duration | undefined;
  /** Receives outages, failed deliveries, and a flow route that is missing for 30 s. Default: a process warning. */
  onError?(this: void, error: unknown): unknown;
}

export interface WorldSettings {
  readonly name: string;
  readonly keys: Keys;
  readonly keepMs: number | undefined;
  /** Without a slash at its end. */
  readonly url: string | undefined;
  readonly work: WorkOptions;
}

const known = namesOf<WorldOptions>({
  name: true,
  keep: true,
  concurrency: true,
  url: true,
  ttl: true,
  drain: true,
  onError: true,
});

/** `more` names the call's own options. Throws a BalsaError `BAD_REQUEST`. */
export function parseWorldOptions(call: string, options: WorldOptions, more: readonly string[] = []): WorldSettings {
  checkOptions(call, options, { known: [...known, ...more] });
  const { name = "default", keep, concurrency = 50, ttl, drain = "5s", onError } = options;
  const work = { concurrency, ttl, drain, ...(onError === undefined ? {} : { onError }) };
  parseWorkOptions(() => undefined, work);
  const keepMs = keep === undefined ? undefined : parseDurationOption("keep", keep);
  return { name, keys: new Keys(name), keepMs, url: parseUrl(options), work };
}

function parseUrl({ url }: WorldOptions): string | undefined {
  const given = url === undefined ? process.env["WORKFLOW_LOCAL_BASE_URL"] || undefined : url;
  if (given === undefined) return undefined;
  const parsed = URL.parse(String(given));
  if (parsed !== null && /^https?:$/.test(parsed.protocol) && parsed.href === parsed.origin + parsed.pathname)
    return parsed.href.replace(/\/+$/, "");
  const name = url === undefined ? "WORKFLOW_LOCAL_BASE_URL" : "url";
  throw badRequest(
    `${name} is ${formatValue(given)}, and takes an address and a path, as "http://127.0.0.1:3000/shop"`,
  );
}
