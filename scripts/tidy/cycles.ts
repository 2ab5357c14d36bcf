/**
 * @module
 * Finds import cycles through `import()`. Oxlint does not follow these calls; it finds all other cycles.
 */

import { posix } from "node:path";

const target = /(?:\bfrom|\bimport\(|^import) ?"(?<path>\.[^"]+)"/;

/** The `import()` calls that close a cycle. `sources` maps each path to its text. */
export function dynamicImportCycles(
  sources: ReadonlyMap<string, string>,
): { readonly file: string; readonly line: number; readonly why: string }[] {
  const graph = new Map([...sources].map(([file, text]) => [file, importsOf(file, text)]));
  return [...graph].flatMap(([file, imports]) =>
    imports.flatMap(({ path, line, isDynamic }) => {
      if (!isDynamic) return [];
      const reached = new Set([path]);
      for (const from of reached) for (const next of graph.get(from) ?? []) reached.add(next.path);
      return reached.has(file) ? [{ file, line, why: `an import cycle through ${path}` }] : [];
    }),
  );
}

function importsOf(file: string, text: string): { path: string; line: number; isDynamic: boolean }[] {
  return text.split("\n").flatMap((line, at) => {
    const path = target.exec(line)?.groups?.["path"];
    if (path === undefined) return [];
    return [{ path: posix.join(posix.dirname(file), path), line: at + 1, isDynamic: line.includes("import(") }];
  });
}
