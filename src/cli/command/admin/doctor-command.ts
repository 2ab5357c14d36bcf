/**
 * @module
 * `balsa doctor`: what is wrong with a data directory, and what to do.
 */

import { withProgress } from "../../../cluster/launch/progress.ts";
import { examine } from "../../../cluster/offline/examine.ts";
import { readSettings } from "../args/config-file.ts";
import type { Flags } from "../args/resolve.ts";
import { doctorSettings } from "../args/settings.ts";
import { outputOf } from "../io/open-client.ts";
import { print, printJson, printTable } from "../io/print.ts";

/** Gives the exit code: 0 when nothing is wrong, else 1. Throws a StartError when there is nothing to examine. */
export async function runDoctor(flags: Flags): Promise<number> {
  const settings = readSettings(doctorSettings, flags);
  const [data = ""] = doctorSettings.map((setting) => settings.requiredText(setting));
  const { findings, advice } = await withProgress(
    () => `examining a copy of ${data}`,
    () => examine(data),
  );
  const output = outputOf(flags);
  const rows = findings.map(({ part, text, isDamaged }) => [part, isDamaged ? "damaged" : "sound", text]);
  if (output === "json") printJson({ findings, advice });
  else if (output === "table") printTable(["part", "is", "detail"], rows);
  else for (const row of rows) print(row.join("  "));
  if (output !== "json") print(advice);
  return findings.some(({ isDamaged }) => isDamaged) ? 1 : 0;
}
