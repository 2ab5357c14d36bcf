/**
 * @module
 * Parses the query of `GET /keys`.
 */

import { rangeLimitMax } from "../../../kv/limits.ts";
import { Fields, invalidRequest } from "../../parse/fields.ts";
import type { Folders } from "../../service/ranges/folders.ts";
import type { ReadFreshness } from "../../service/reads.ts";
import {
  levelParameters,
  parseFlag,
  parseLevel,
  parseQuery,
  parseRevision,
  parseWholeNumber,
} from "../exchange/query.ts";
import { decodeCursor, delimiterBytesMax, hashListingQuery, type ListingQuery } from "./cursor.ts";
import { parseBoundedPrefix, parseKeyRange, rangeParameters } from "./key.ts";

export interface ListQuery extends ListingQuery {
  readonly level: ReadFreshness;
  /** Undefined for the current revision. */
  readonly revision: number | undefined;
  /** The keys that expire by this time are left out. Undefined for the overdue ones. */
  readonly expiredBy?: number | undefined;
  /** Maximum items in one response; undefined if the query omits it. */
  readonly limit: number | undefined;
  /** The `hashListingQuery` the original listing, which a cursor may continue. */
  readonly digest: Uint8Array;
  /** Whether the query continues from a cursor. */
  readonly continues: boolean;
}

const listingParameters: readonly string[] = [...rangeParameters, "order", "values", "delimiter", "delimiterBase64"];
const listParameters: readonly string[] = [
  ...levelParameters,
  ...listingParameters,
  "revision",
  "expired-by",
  "limit",
  "cursor",
];
const orders = ["asc", "desc"] as const;

/** The default page size, in items. */
export const pageItemsDefault = 1000;

/** Throws BAD_REQUEST. */
export function parseListQuery(text: string, keyBytesMax: number): ListQuery {
  const parameters = parseQuery(text, listParameters);
  const fields = Fields.ofQuery(parameters);
  const folders = parseFolders(fields);
  const listing: ListingQuery = {
    range: folders === undefined ? parseKeyRange(fields, keyBytesMax) : parseBoundedPrefix(fields, keyBytesMax),
    folders,
    order: fields.oneOf("order", orders) ?? "asc",
    values: !parameters.has("values") || parseFlag(parameters, "values"),
  };
  const digest = hashListingQuery(listing);
  const revision = parseRevision(parameters);
  const expiredBy = parseWholeNumber(parameters, "expired-by", "a time in milliseconds since 1970");
  const common = { level: parseLevel(parameters), limit: parseLimit(parameters.get("limit")) };
  const cursor = parameters.get("cursor");
  if (cursor === undefined) return { ...common, ...listing, revision, expiredBy, digest, continues: false };
  const rest = decodeCursor(cursor);
  const repeated = listingParameters.some((name) => parameters.has(name));
  if ((repeated && !digest.equals(rest.digest)) || (expiredBy !== undefined && expiredBy !== rest.expiredBy))
    throw invalidRequest("the cursor belongs to another listing than the query names");
  if (revision !== undefined && revision !== rest.revision)
    throw invalidRequest(`the cursor belongs to a listing of revision ${rest.revision}`);
  return { ...common, ...rest, continues: true };
}

function parseFolders(fields: Fields): Folders | undefined {
  const delimiter = fields.bytes("delimiter");
  if (delimiter === undefined) return undefined;
  if (delimiter.length === 0 || delimiter.length > delimiterBytesMax)
    throw invalidRequest(`delimiter takes 1 to ${delimiterBytesMax} bytes`);
  return { delimiter, prefixLength: fields.bytes("prefix")?.length ?? 0 };
}

export function parseLimit(text: string | undefined, limitMax: number = rangeLimitMax): number | undefined {
  if (text === undefined) return undefined;
  const limit = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (limit >= 1 && limit <= limitMax) return limit;
  throw invalidRequest(`limit takes a number from 1 to ${limitMax}`);
}
