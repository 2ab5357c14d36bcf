/**
 * @module
 * Finds the values of a plan that look like broken JSON. Messages never quote a value, which may be a secret.
 */

import type { Flags } from "../args/resolve.ts";
import { beginsLikeJson, jsonFaultOf } from "../data/json-value.ts";
import { keyName, quoteKey } from "../import/key-loader.ts";
import { FolderError, notify } from "./folder-error.ts";
import type { Plan } from "./plan.ts";

/** Prints a notice for each such value. With `--check-json`, throws a FolderError if one of them has to be JSON. */
export function checkJson({ changes }: Plan, flags: Flags): void {
  const isStrict = flags["checkJson"] === true;
  let rejected = 0;
  for (const { key, before, after } of changes) {
    if (after === undefined) continue;
    const fault = jsonFaultOf(after);
    if (fault === undefined) continue;
    const replacesJson = before !== undefined && beginsLikeJson(before) && jsonFaultOf(before) === undefined;
    const isRejected = isStrict && (replacesJson || /\.json$/i.test(keyName(key)));
    if (isRejected) rejected += 1;
    // A new value that only begins like JSON may be an INI file or a template, so it is never rejected for that.
    if (isRejected || replacesJson || (before === undefined && beginsLikeJson(after)))
      notify(
        `the new value of ${quoteKey(key)} ${replacesJson ? "replaces JSON, but " : ""}is not valid JSON: ${fault}`,
      );
  }
  if (rejected === 0) return;
  throw new FolderError(
    `--check-json rejects the plan: ${rejected === 1 ? "1 value has" : `${rejected} values have`} to be JSON`,
  );
}
