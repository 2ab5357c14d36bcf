/**
 * @module
 * The commands that repeat and undo a run of `--replace`. They work in any directory, and hold no credentials.
 */

import { resolve } from "node:path";
import { shellWord } from "../../base/errors/shell-word.ts";
import { baseOf, hasCredentials } from "../../client/transport/endpoints.ts";
import { isBucketFile, isStream } from "../args/file-name.ts";
import { type Flags, flagAttribute } from "../args/resolve.ts";
import { accessSettings } from "../args/settings.ts";
import { listFlag, textFlag } from "../io/open-client.ts";

export interface Advice {
  readonly repeat: string;
  readonly undo: string;
  /** Whole lines with both commands. */
  readonly text: string;
}

interface Run {
  readonly file: string;
  /** The backup of the state before the run. */
  readonly safetyBackup: string;
  readonly endpoints: readonly URL[];
  readonly flags: Flags;
}

/** Without `user:password@`. */
export function urlOf(endpoints: readonly URL[]): string {
  return endpoints.map(baseOf).join(",");
}

export function adviceOf({ file, safetyBackup, endpoints, flags }: Run): Advice {
  const accessFiles = [...accessSettings, { name: "config" }].flatMap((setting) => {
    const path = textFlag(flags, flagAttribute(setting));
    return path === undefined ? [] : [{ flag: `--${setting.name}`, path }];
  });
  const options = [
    ...["--into", urlOf(endpoints), "--replace"],
    ...listFlag(flags, "only").flatMap((prefix) => ["--only", prefix]),
    ...(flags["withExpiring"] === true ? ["--with-expiring"] : []),
    ...accessFiles.flatMap(({ flag, path }) => [flag, portableName(path)]),
    ...(flags["yes"] === true ? ["--yes"] : []),
  ];
  const commandOf = (backup: string): string =>
    ["balsa", "snapshot", "restore", portableName(backup), ...options].map(shellWord).join(" ");
  const [repeat, undo] = [commandOf(file), commandOf(safetyBackup)];
  const lines = [
    `The state before this restore is saved in ${safetyBackup}`,
    `To repeat: ${repeat}`,
    `To undo:   ${undo}`,
    ...(isStream(file) ? ["To repeat, supply the same backup in a pipe again."] : []),
    ...accessFiles.flatMap(({ flag, path }) => (isStream(path) ? [`Supply ${flag} in a pipe again.`] : [])),
    ...(endpoints.some(hasCredentials) ? ["Add the user and password to the URL again."] : []),
  ];
  return { repeat, undo, text: `\n${lines.join("\n")}\n\n` };
}

function portableName(path: string): string {
  return isStream(path) || isBucketFile(path) ? path : resolve(path);
}
