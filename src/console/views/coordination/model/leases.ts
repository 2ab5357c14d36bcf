/**
 * @module
 * Pages of the leases that a token may see.
 */

import { bytesOf } from "../../../../base/bytes.ts";
import type { JsonObject } from "../../../../base/json/object.ts";
import { arrayIn } from "../../../../client/api/item.ts";
import { type Lease, parseLease } from "../../../../client/api/leases.ts";
import {
  loadEach,
  type PageRequest,
  type Reader,
  type RowPage,
  readableParts,
  scan,
} from "../../../../client/inspect/scan.ts";
import { type Api, balsaCodeOf } from "../../../api/api.ts";

/** Only the id is known of a lease that also has keys that the token may not read. */
export type LeaseRow = Lease | { readonly id: string; readonly keys?: undefined };

/** Needs read permission for all keys. The client's `leases.list` has no page size. */
export async function loadAllLeases(
  api: Api,
  { from, size }: PageRequest<string>,
  signal: AbortSignal,
): Promise<RowPage<LeaseRow, string>> {
  const query = new URLSearchParams({ limit: String(size), ...(from !== undefined && { cursor: from }) });
  const page = await api.get<JsonObject>(`/lease?${query.toString()}`, signal);
  const { cursor } = page;
  return { rows: arrayIn(page, "leases").map(parseLease), next: typeof cursor === "string" ? cursor : undefined };
}

/** The leases of the readable keys that start with the filter. A lease with several keys can be on several pages. */
export async function loadLeasesOfKeys(reader: Reader, request: PageRequest): Promise<RowPage<LeaseRow>> {
  const { rows: ids, next } = await scan(reader, request, {
    roots: readableParts(reader.identity, bytesOf(request.filter)),
    keysPerRequest: 1_000,
    requestsMax: 3,
    idOf: ({ lease }) => lease ?? undefined,
  });
  return { rows: await loadEach(ids, (id) => loadLease(reader, id)), next };
}

/** Undefined if the lease has ended. */
export async function loadLease({ client, signal }: Reader, id: string): Promise<LeaseRow | undefined> {
  try {
    return await client.leases.get(id, { signal });
  } catch (cause) {
    if (balsaCodeOf(cause) === "LEASE_NOT_FOUND") return undefined;
    if (balsaCodeOf(cause) === "FORBIDDEN") return { id };
    throw cause;
  }
}
