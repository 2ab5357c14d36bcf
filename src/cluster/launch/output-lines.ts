/**
 * @module
 * What a child process writes, line by line.
 */

import type { Readable } from "node:stream";

/**
 * Calls `onLine` for each line without its end, and for what follows the last end.
 *
 * `node:readline` also ends lines at U+2028 and U+2029, which JSON may hold as they are.
 */
export function onOutputLine(output: Readable, onLine: (line: string) => void): void {
  let pieces: string[] = [];
  output.setEncoding("utf8");
  output.on("data", (text: string) => {
    const [first = "", ...others] = text.split("\n");
    pieces.push(first);
    for (const next of others) {
      onLine(pieces.join("").replace(/\r$/, ""));
      pieces = [next];
    }
  });
  output.once("end", () => {
    const rest = pieces.join("");
    if (rest !== "") onLine(rest);
  });
}
