/**
 * @module
 * The options of a queue's `list`.
 */

import { formatValue } from "../../../../base/errors/format-value.ts";
import { isObject, type JsonObject } from "../../../../base/json/object.ts";
import { checkArguments } from "../../../check/arguments.ts";
import { checkOptions } from "../../../check/options.ts";
import { badRequest } from "../../../support/call-error.ts";
import { parseBatchId } from "../batches/record.ts";
import { parseGroupId } from "./group.ts";
import { parseOrderingKey } from "./ordering-key.ts";

export interface ListSettings {
  readonly reverse: boolean;
  readonly times: boolean;
  readonly stacks: boolean;
  readonly startTimes: boolean;
  readonly orderingKey: string | undefined;
  readonly group: string | undefined;
  readonly batch: string | undefined;
}

/** The line or group to which a listing is limited. */
export type ListSelection = Pick<ListSettings, "orderingKey" | "group">;

const filters = ["orderingKey", "group", "batch"];
const known = ["reverse", "times", ...filters, "stacks", "startTimes"];

/** `given` are the arguments of `list`, and `isDetached` says that it was called without its queue. */
export function parseListOptions(given: readonly unknown[], isDetached = false): ListSettings {
  const [state, second] = given;
  const hasOptions = !isIncidental(second);
  // This runs when the loop starts, so the indexes of several listings may arrive in any order.
  const mayBeIndex = isDetached && typeof second === "number";
  checkArguments(given, hasOptions ? 2 : 1, "list(state) or list(state, { reverse, times })", mayBeIndex);
  const options = hasOptions ? ((second ?? undefined) as JsonObject | undefined) : undefined;
  checkOptions("list", options, { known });
  const isSet = (name: string): boolean => {
    const value = options?.[name] ?? false;
    if (typeof value !== "boolean") throw badRequest(`${name} is ${formatValue(value)}, and takes true or false`);
    return value;
  };
  if (isSet("reverse") && state !== "dead" && state !== "done")
    throw badRequest(`the state is ${formatValue(state)}, and has to be "dead" or "done" for reverse`);
  const selection = options !== undefined && "fence" in options ? undefined : options;
  const orderingKey = checkKey(selection?.["orderingKey"]);
  const group = selection?.["group"] as string | undefined;
  if (group !== undefined) parseGroupId("group", group);
  if (group !== undefined && orderingKey !== undefined) throw badRequest("group and orderingKey exclude each other");
  const batch = selection?.["batch"] as string | undefined;
  if (batch !== undefined) parseBatchId(batch);
  if (batch !== undefined && state === "done")
    throw badRequest("a done item does not keep its batch; batch(id) counts the done items");
  return {
    reverse: isSet("reverse"),
    times: isSet("times"),
    stacks: isSet("stacks"),
    startTimes: isSet("startTimes"),
    orderingKey,
    group,
    batch,
  };
}

/**
 * Whether this is what `list` gets as a callback: an index or key, a stream's `{ signal }`, or a job. A job has the
 * fields of `filters` too, and is recognized by its `fence`.
 */
function isIncidental(second: unknown): boolean {
  if (!isObject(second)) return typeof second === "number" || typeof second === "string";
  if ("fence" in second) return known.every((name) => filters.includes(name) || !(name in second));
  return Object.keys(second).join() === "signal";
}

/** To `add`, null and "" mean no key. Here they must not select all items, since the loop may remove them. */
function checkKey(orderingKey: unknown): string | undefined {
  if (orderingKey === undefined) return undefined;
  if (parseOrderingKey(orderingKey) === "") throw badRequest("orderingKey is empty; omit it to list all items");
  return orderingKey as string;
}
