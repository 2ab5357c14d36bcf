/**
 * @module
 * The options of a queue's `list`.
 */

import { isObject } from "../../../call/response.ts";
import { checkArguments } from "../../../check/arguments.ts";
import { checkOptions } from "../../../check/options.ts";
import { badRequest, formatValue } from "../../../support/call-error.ts";
import { groupNameOf } from "./group.ts";
import { lineOf } from "./ordering-key.ts";

export interface ListSettings {
  readonly reverse: boolean;
  readonly times: boolean;
  readonly stacks: boolean;
  readonly startTimes: boolean;
  readonly orderingKey: string | undefined;
  readonly group: string | undefined;
}

/** The line or group to which a listing is limited. */
export type Selection = Pick<ListSettings, "orderingKey" | "group">;

const filters = ["orderingKey", "group"];
const known = ["reverse", "times", ...filters, "stacks", "startTimes"];

/**
 * `given` are the arguments of `list`. As a callback, it may get an index or a job in place of its options. A job
 * has the fields of `filters` too, and is recognized by its `fence`.
 */
export function listSettingsOf(given: readonly unknown[]): ListSettings {
  const [state, second] = given;
  const fields = isObject(second) ? second : {};
  const isJob = "fence" in fields;
  const options = known.some((name) => name in fields && !(isJob && filters.includes(name))) ? fields : undefined;
  checkArguments(given, options === undefined ? 1 : 2, "list(state) or list(state, { reverse, times })");
  checkOptions("list", options, { known });
  const isSet = (name: string): boolean => {
    const value = options?.[name] ?? false;
    if (typeof value !== "boolean") throw badRequest(`${name} is ${formatValue(value)}, and takes true or false`);
    return value;
  };
  if (isSet("reverse") && state !== "dead" && state !== "done")
    throw badRequest(`the state is ${formatValue(state)}, and has to be "dead" or "done" for reverse`);
  const orderingKey = isJob ? undefined : checkKey(options?.["orderingKey"]);
  const group = isJob ? undefined : (options?.["group"] as string | undefined);
  if (group !== undefined) groupNameOf("group", group);
  if (group !== undefined && orderingKey !== undefined) throw badRequest("group and orderingKey exclude each other");
  return {
    reverse: isSet("reverse"),
    times: isSet("times"),
    stacks: isSet("stacks"),
    startTimes: isSet("startTimes"),
    orderingKey,
    group,
  };
}

/** To `add`, null and "" mean no key. Here they must not select all items, since the loop may remove them. */
function checkKey(orderingKey: unknown): string | undefined {
  if (orderingKey === undefined) return undefined;
  if (lineOf(orderingKey) === "") throw badRequest("orderingKey is empty; omit it to list all items");
  return orderingKey as string;
}
