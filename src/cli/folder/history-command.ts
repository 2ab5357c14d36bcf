/**
 * @module
 * `balsa history`: the changes of a key that the cluster still has, newest first.
 */

import { type HistoryPage, historyPage, type PastChange } from "../../client/api/history.ts";
import type { Item } from "../../client/api/item.ts";
import { describeAge } from "../../client/inspect/age.ts";
import type { Flags } from "../args/resolve.ts";
import { adviceOnPattern } from "../io/advice.ts";
import { keyOf, levelOf, listingOutputOf, numberFlag, withClient } from "../io/open-client.ts";
import { cellOfBytes, type OutputFormat } from "../io/print.ts";
import { changeJson } from "../io/print-items.ts";
import { writeStdout } from "../io/stdout.ts";
import { TerminalTable } from "../io/table.ts";
import { escapeLine } from "../io/terminal.ts";
import { notify } from "./folder-error.ts";

const pageChangesMax = 1_000;

/** Returns the exit code. Throws a UsageError. */
export async function runHistory(argument: string, flags: Flags): Promise<number> {
  const key = keyOf([argument]);
  const limit = numberFlag(flags, "limit") ?? Number.POSITIVE_INFINITY;
  const textOf = formatOf(listingOutputOf(flags));
  return await withClient(flags, false, async (client, progress) => {
    let count = 0;
    let page: HistoryPage | undefined;
    let oldest: PastChange | undefined;
    do {
      const size = Math.min(limit - count, pageChangesMax);
      page = await historyPage(client, { key, limit: size, cursor: page?.cursor, level: levelOf(flags) });
      oldest = page.changes.at(-1) ?? oldest;
      const text = textOf(page.changes, page.cursor === undefined ? oldest?.previous : undefined);
      if (text !== "" && !(await writeStdout(text))) return 0;
      count += page.changes.length;
      progress.text = `${count} changes so far`;
    } while (page.cursor !== undefined && count < limit);
    if (page.cursor === undefined) reportEnd(key, count, page.since);
    return 0;
  });
}

function reportEnd(key: string, count: number, since: number): void {
  const start = since === 0 ? "" : `the history starts after revision ${since}`;
  if (count > 0) return start === "" ? undefined : notify(start);
  const advice = key.endsWith("/") ? "history takes one key, not a folder" : adviceOnPattern(key);
  notify([`${JSON.stringify(key)} has no changes`, start, advice].filter(Boolean).join("; "));
}

/**
 * Each change is one line. It is escaped in a pipe too, so a value cannot forge a change. Only the table has a row for
 * `earlier`: the version that the oldest change replaced, whose own change is compacted.
 */
function formatOf(output: OutputFormat): (changes: readonly PastChange[], earlier: Item | undefined) => string {
  if (output === "table") {
    const table = new TerminalTable(["revision", "kind", "when", "value"]);
    return (changes, earlier) => {
      const rows = changes.map(cellsOf);
      if (earlier !== undefined) rows.push([String(earlier.modRevision), "earlier", "", cellOfBytes(earlier.value)]);
      return rows.length === 0 ? "" : table.render(rows);
    };
  }
  const lineOf = (change: PastChange): string => {
    if (output === "json") return JSON.stringify({ ...changeJson(change), ageMs: change.ageMs });
    const [revision, kind, when, value] = cellsOf(change);
    return `${revision} ${kind}${when === "" ? "" : ` (${when})`}${change.kind === "put" ? ` ${value}` : ""}`;
  };
  return (changes) => changes.map((change) => `${escapeLine(lineOf(change))}\n`).join("");
}

function cellsOf(change: PastChange): string[] {
  const value = change.kind === "put" ? cellOfBytes(change.item.value) : "";
  return [String(change.revision), change.kind, describeAge(change.ageMs), value];
}
