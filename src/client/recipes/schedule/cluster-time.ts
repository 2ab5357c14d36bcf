/**
 * @module
 * The cluster's clock as a bound on claims. Ticks are claimed in rising order, so one claim far in the future would
 * block a schedule for all processes until then.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { shellWord } from "../../../base/errors/shell-word.ts";
import type { Item } from "../../api/item.ts";
import { itemIn, parseTransactionResult, transactionRequest } from "../../api/transaction.ts";
import type { Call } from "../../call/call.ts";
import { expectJson } from "../../call/cluster-link.ts";
import type { BufferedResponse } from "../../transport/exchange.ts";

const aheadMsMax = 60_000;

export interface TimedRead {
  /** One for each key, from one revision; undefined for a missing key. */
  readonly items: readonly (Item | undefined)[];
  /** The wall time of the node that responded, rounded down to a second. */
  readonly clusterMs: number;
}

/** Reads the keys, and takes the cluster's time from the response's `Date` header. */
export async function readWithTime(
  keys: readonly string[],
  send: (request: Omit<Call, "retryPolicy">) => Promise<BufferedResponse>,
): Promise<TimedRead> {
  const response = await send(transactionRequest({ then: keys.map((key) => ({ get: { key } })) }));
  const { results } = parseTransactionResult(expectJson(response));
  const clusterMs = Date.parse(response.headers.get("date") ?? "");
  if (Number.isNaN(clusterMs))
    throw new BalsaError("INTERNAL", "the response has no Date header, so the cluster's time is unknown");
  return { items: (results ?? []).map(itemIn), clusterMs };
}

export function isTooFarAhead(ms: number, clusterMs: number): boolean {
  return ms > clusterMs + aheadMsMax;
}

/** The cause to report when a tick is too far ahead. It names no time, so that a warning appears only once. */
export const tooFarAhead = "a tick cannot be claimed: this process's clock is over a minute ahead of the cluster's";

/**
 * Why a tick is missed while the one that `key` stores is too far ahead of this process's clock. Balsa never lowers the
 * stored tick: a process whose clock is behind would then repeat ticks.
 */
export function describeStoredTick(key: string, storedMs: number, clusterMs: number): string {
  const what = `a tick was skipped, as are all until ${new Date(storedMs).toISOString()}`;
  if (!isTooFarAhead(storedMs, clusterMs)) return `${what}: this process's clock is behind the cluster's`;
  const command = `balsa del ${key.startsWith("-") ? "-- " : ""}${shellWord(key)}`;
  return `${what}: a clock was ahead when that time was stored. If all clocks are right now, run: ${command}`;
}
