/**
 * @module
 * What a read of a key is to be answered with, once the state may be read.
 */

import type { IncomingHttpHeaders } from "node:http";
import type { GetOptions } from "../../service/kv.ts";

/** Conditions, and what of which representation; fields as the request has them. */
export interface ReadTerms {
  /** The record in JSON instead of the value. */
  readonly isRecord: boolean;
  readonly ifMatch: string | undefined;
  readonly ifNoneMatch: string | undefined;
  readonly range: string | undefined;
  readonly ifRange: string | undefined;
}

export interface ReadAsk extends GetOptions {
  /** Undefined: the whole value, whatever it is. */
  readonly terms: ReadTerms | undefined;
}

export function parseReadTerms(headers: IncomingHttpHeaders, isRecord: boolean): ReadTerms | undefined {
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
 * Whether a cache may have added the tags. It may send those of every representation that it has (RFC 9111, section 4.1),
 * as Chromium does, and takes 304 for leave to use them. A record has the tag of its value and is never in a cache: asked
 * for a record, a browser that was told 304 would give its page the value. Programs that send tags themselves are told.
 */
function comesFromCache({ via, "user-agent": agent }: IncomingHttpHeaders): boolean {
  return via !== undefined || (agent?.startsWith("Mozilla/") ?? false);
}
