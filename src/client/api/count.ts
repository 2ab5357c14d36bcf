/**
 * @module
 * Counts the keys of a range on a node, or by listing them where that route is unavailable.
 */

import { type ClusterLink, expectJson } from "../call/cluster-link.ts";
import { isUnsupported } from "../call/optional-routes.ts";
import { type KeyRange, levelPairs, queryOf, type ReadOptions, rangePairs } from "../call/range.ts";
import { utf8Of } from "../inspect/key-bytes.ts";
import { bytesOf } from "../support/bytes.ts";
import { headOf, numberIn } from "./item.ts";
import { Listings } from "./listing.ts";

export interface Counted {
  readonly count: number;
  readonly revision: number;
}

export async function countRange(link: ClusterLink, range: KeyRange, options: ReadOptions): Promise<Counted> {
  const { signal, timeoutMs } = options;
  try {
    const path = queryOf("/count", [...rangePairs(range), ...levelPairs(options)]);
    const call = { method: "GET", path, signal, timeoutMs, ...link.freshness(options) } as const;
    const probed = utf8Of(bytesOf(range.prefix ?? range.start ?? "")) ?? "";
    const fields = expectJson(await link.optionalRoutes.call(call, probed, (sent) => link.sendRead(sent)));
    return { count: numberIn(fields, "count"), revision: numberIn(fields, "revision") };
  } catch (cause) {
    if (!isUnsupported(cause)) throw cause;
  }
  return await countByListing(new Listings(link), range, options);
}

async function countByListing(listings: Listings, range: KeyRange, options: ReadOptions): Promise<Counted> {
  // A count ignores unknown options, such as `limit`, which a listing would obey.
  const { signal, timeoutMs, level, maxAgeMs, minRevision } = options;
  const read = { signal, timeoutMs, level, maxAgeMs, minRevision, revision: options.revision };
  const shape = { call: "count", values: false, parse: headOf } as const;
  const { revision } = await listings.page(range, { ...read, limit: 1 }, shape);
  // Another node may respond, which has yet to apply the revision.
  const fixed = { ...read, revision, minRevision: level === "stale" ? revision : undefined };
  let count = 0;
  for await (const _ of listings.stream(range, fixed, shape)) count += 1;
  return { count, revision };
}
