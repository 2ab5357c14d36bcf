/**
 * @module
 * Client histories with a published result, which our linearizability checker must reproduce.
 */

import { checkHistory } from "../../../scripts/history/check.ts";
import { isHistory, publishedResult, readHistory } from "../../../scripts/history/history-file.ts";
import { type CaseFile, type CaseFormat, type CaseResult, compared } from "./format.ts";

export const historyFormat: CaseFormat = {
  name: "histories",
  recognise: ({ text }) => isHistory(text),
  run: ({ path, text }: CaseFile): CaseResult[] => {
    const { verdict: decision } = checkHistory(readHistory(text));
    const published = publishedResult(path);
    if (published !== null) return [compared(path, published, decision)];
    if (decision === "undecided") return [compared(path, "a verdict", decision)];
    return [
      {
        kind: "skipped",
        where: path,
        reason: `it is ${decision}, and neither its name nor a README says what it should be`,
      },
    ];
  },
};
