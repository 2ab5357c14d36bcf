/**
 * @module
 * Finds the values of a plan that look like broken JSON or a merge conflict. Messages never quote a value, which may be a secret.
 */

import type { Flags } from "../args/resolve.ts";
import { beginsLikeJson, jsonFaultOf } from "../data/json-value.ts";
import { latin1Key, quoteKey } from "../import/key-loader.ts";
import { FolderError, notify } from "./folder-error.ts";
import type { FolderPlan } from "./plan.ts";

/** Prints a notice for each such value. Unless `--no-check-json` is given, throws a FolderError for a conflict, or if one has to be JSON. */
export function checkJson({ changes }: FolderPlan, flags: Flags): void {
  const isStrict = flags["checkJson"] !== false;
  let [rejected, conflicts] = [0, 0];
  for (const { key, before, after } of changes) {
    if (after === undefined) continue;
    if (conflictsIn(after) > conflictsIn(before)) {
      conflicts += 1;
      notify(`the new value of ${quoteKey(key)} has the markers of a merge conflict`);
    }
    const fault = jsonFaultOf(after);
    if (fault === undefined) continue;
    const replacesJson = before !== undefined && beginsLikeJson(before) && jsonFaultOf(before) === undefined;
    const isRejected = isStrict && (replacesJson || /\.json$/i.test(latin1Key(key)));
    if (isRejected) rejected += 1;
    // A new value that only begins like JSON may be an INI file or a template, so it is never rejected for that.
    if (isRejected || replacesJson || (before === undefined && beginsLikeJson(after)))
      notify(
        `the new value of ${quoteKey(key)} ${replacesJson ? "replaces JSON, but " : ""}is not valid JSON: ${fault}`,
      );
  }
  if (!isStrict || rejected + conflicts === 0) return;
  const [count, problem] = rejected > 0 ? [rejected, "to be JSON"] : [conflicts, "a merge conflict"];
  throw new FolderError(
    `the plan is rejected: ${count === 1 ? "1 value has" : `${count} values have`} ${problem}; --no-check-json allows that`,
  );
}

/** Counts the sequences of git's three markers. A line of `=` alone also underlines a heading. */
function conflictsIn(value: Uint8Array = new Uint8Array()): number {
  const text = latin1Key(value).replace(/^\xef\xbb\xbf/, "");
  let found = 0;
  for (const [marker] of text.matchAll(/^(?:<{7,}|={7,}|>{7,})(?= |$)/gm))
    if (marker[0] === "<=>"[found % 3]) found += 1;
  return Math.floor(found / 3);
}
