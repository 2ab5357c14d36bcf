/**
 * @module
 * Translates stack traces from compiled lines to TypeScript's. `--enable-source-maps` would slow every test down.
 */

import { existsSync, readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

/** Leaves the lines of bundles as they are. */
export function withSourceLines(stack: string): string {
  return stack.replace(/([^\s(]+\.js):(\d+):(\d+)/g, (compiled, file: string, line: string, column: string) => {
    const path = `${file.startsWith("file:///") ? fileURLToPath(file) : file}.map`;
    if (!existsSync(path)) return compiled;
    const origin = new SourceMap(JSON.parse(readFileSync(path, "utf8"))).findOrigin(Number(line), Number(column));
    if (!("fileName" in origin)) return compiled;
    return `${relative(".", join(dirname(path), origin.fileName))}:${origin.lineNumber}:${origin.columnNumber}`;
  });
}
