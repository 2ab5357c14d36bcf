/**
 * @module
 * The cluster's clock as a bound on claims. Ticks are claimed in rising order, so one claim far in the future would
 * block a schedule for all processes until then.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import type { Item } from "../../api/item.ts";
import { transactionResultOf, transactionToWire } from "../../api/transaction.ts";
import { type ClusterLink, expectJson, jsonBody } from "../../call/cluster-link.ts";

const aheadMsMax = 60_000;

export interface TimedRead {
  /** One for each key, from one revision; undefined for a missing key. */
  readonly items: readonly (Item | undefined)[];
  /** The wall time of the node that responded, rounded down to a second. */
  readonly clusterMs: number;
}

/** Reads the keys, and takes the cluster's time from the response's `Date` header. */
export async function readWithTime(
  link: ClusterLink,
  keys: readonly string[],
  signal?: AbortSignal,
): Promise<TimedRead> {
  const body = jsonBody(transactionToWire({ then: keys.map((key) => ({ get: { key } })) }));
  const response = await link.sendRead({ method: "POST", path: "/txn", body, ...link.freshness({}), signal });
  const { results } = transactionResultOf(expectJson(response));
  const clusterMs = Date.parse(response.headers.get("date") ?? "");
  if (Number.isNaN(clusterMs))
    throw new BalsaError("INTERNAL", "the response has no Date header, so the cluster's time is unknown");
  return { items: (results ?? []).map((result) => ("get" in result && result.get) || undefined), clusterMs };
}

export function isTooFarAhead(ms: number, clusterMs: number): boolean {
  return ms > clusterMs + aheadMsMax;
}

/** The cause to report when a tick is too far ahead. It names no time, so that a warning appears only once. */
export const tooFarAhead = "a tick cannot be claimed: this process's clock is over a minute ahead of the cluster's";
