/**
 * @module
 * `balsa doctor`: reports the damage in a data directory, with advice.
 */

import { examine } from "../../cluster/offline/examine.ts";
import { readSettings } from "../args/config-file.ts";
import type { Flags } from "../args/resolve.ts";
import { doctorSettings } from "../args/settings.ts";
import { listingOutputOf } from "../io/open-client.ts";
import { print, printJson } from "../io/print.ts";
import { withProgressText } from "../io/progress.ts";
import { printTable } from "../io/table.ts";

/** Returns the exit code: 0 if the directory is intact, else 1. Throws a StartError if it cannot be examined. */
export async function runDoctor(flags: Flags): Promise<number> {
  const data = readSettings(doctorSettings, flags).requiredText("data");
  const { findings, advice } = await withProgressText(`examining a copy of ${data}`, () => examine(data));
  const output = listingOutputOf(flags);
  const rows = findings.map(({ part, text, isDamaged }) => [part, isDamaged ? "damaged" : "sound", text]);
  if (output === "json") printJson({ findings, advice });
  else if (output === "table") printTable(["part", "is", "detail"], rows);
  else for (const row of rows) print(row.join("  "));
  if (output !== "json") print(advice);
  return findings.some(({ isDamaged }) => isDamaged) ? 1 : 0;
}
