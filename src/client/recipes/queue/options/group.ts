/**
 * @module
 * An item's option `group`.
 */

import { formatValue, isPlain } from "../../../../base/errors/format-value.ts";
import { groupConcurrencyMax } from "../../../../base/queue-format.ts";
import { checkOptions } from "../../../check/options.ts";
import { badRequest } from "../../../support/call-error.ts";
import { encodeName } from "./ordering-key.ts";
import { isGiven } from "./other-queues.ts";
import { parseCountOption } from "./own-options.ts";
import { parseGroupRate, type Rate } from "./rate.ts";

export interface Group {
  /** From `parseGroupId`. */
  readonly name: string;
  readonly concurrency: number;
  /** Null removes the group's rate, and undefined leaves it. */
  readonly rate: Rate | null | undefined;
}

/** A group's limits, as the node reads them from a ticket, or from the put of `updateGroup`. */
export interface WrittenLimits {
  readonly concurrency: number;
  readonly rateMax: number | undefined;
  readonly ratePerMs: number | undefined;
  readonly noRate: true | undefined;
}

/** The form that errors suggest. */
export const groupUsage = "group: { id, concurrency: 3 }";

/** The fields that BullMQ Pro and pg-boss have in a job's `group`. */
const rejected = {
  priority: "a group's items start in the order in which they were added",
  limit: 'use rate: { max: 10, per: "1s" }',
  maxsize: "a group holds any number of items",
  tier: "give each item the concurrency of its tier",
};

/** Throws `BAD_REQUEST` for an unusable value. Null means none. */
export function parseGroupOption(group: unknown): Group | undefined {
  return isGiven(group) ? parseGroup(group) : undefined;
}

/** Throws `BAD_REQUEST` for an unusable value. */
export function parseGroup(group: unknown): Group {
  if (!isPlain(group)) throw badRequest(`group is ${formatValue(group)}; use ${groupUsage}`);
  checkOptions("group", group, { known: ["id", "concurrency", "rate"], rejected });
  const { id, concurrency, rate } = group;
  if (!isGiven(concurrency))
    throw badRequest(`group needs concurrency, the number of its items that may run at once; use ${groupUsage}`);
  return {
    name: parseGroupId("group.id", id),
    concurrency: parseCountOption("group.concurrency", concurrency, groupConcurrencyMax),
    rate: rate === null || rate === undefined ? rate : parseGroupRate(rate),
  };
}

export function limitsOf({ concurrency, rate }: Group): WrittenLimits {
  return { concurrency, rateMax: rate?.max, ratePerMs: rate?.perMs, noRate: rate === null || undefined };
}

/** An empty id is rejected: a tenant whose id is missing must not escape its limit. */
export function parseGroupId(what: string, id: unknown): string {
  if (id === "") throw badRequest(`${what} is empty`);
  return encodeName(what, id);
}
