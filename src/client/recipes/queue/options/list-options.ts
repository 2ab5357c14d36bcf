/**
 * @module
 * The options of a queue's `list`.
 */

import { isObject } from "../../../call/response.ts";
import { checkArguments } from "../../../check/arguments.ts";
import { checkOptions } from "../../../check/options.ts";
import { badRequest, formatValue } from "../../../support/call-error.ts";

export type ListSettings = Readonly<Record<"reverse" | "times", boolean>>;

const known = ["reverse", "times"];

/** `given` are the arguments of `list`. As a callback, it may get an index or a job in place of its options. */
export function listSettingsOf(given: readonly unknown[]): ListSettings {
  const [state, second] = given;
  const options = isObject(second) && known.some((name) => name in second) ? second : undefined;
  checkArguments(given, options === undefined ? 1 : 2, "list(state) or list(state, { reverse, times })");
  checkOptions("list", options, { known, critical: known });
  const isSet = (name: string): boolean => {
    const value = options?.[name] ?? false;
    if (typeof value !== "boolean") throw badRequest(`${name} is ${formatValue(value)}, and takes true or false`);
    return value;
  };
  if (isSet("reverse") && state !== "dead" && state !== "done")
    throw badRequest(`the state is ${formatValue(state)}, and has to be "dead" or "done" for reverse`);
  return { reverse: isSet("reverse"), times: isSet("times") };
}
