/**
 * @module
 * Runs every case of every file in a known format below a folder.
 */

import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { CaseFormat, CaseResult } from "./format.ts";

export interface Outcome {
  /** The report: failed and skipped cases with expected and actual output, and what was left out. */
  readonly lines: readonly string[];
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
}

/** Longer outputs are printed from the first differing line. */
const shownLines = 12;

/** Throws a readable error if there is nothing to run. */
export function runFolder(folder: string, formats: readonly CaseFormat[]): Outcome {
  if (!existsSync(folder)) throw new Error(`${folder} does not exist: name a folder with conformance cases`);
  const results: CaseResult[] = [];
  let unknown = 0;
  for (const path of filesBelow(folder)) {
    const file = { path, text: readFileSync(path, "utf8") };
    const format = formats.find(({ recognise }) => recognise(file));
    if (format === undefined) unknown += 1;
    else results.push(...runFile(format, file));
  }
  if (results.length === 0) {
    const names = formats.map(({ name }) => name).join(", ");
    throw new Error(`${folder} holds no file of a known form (${names})`);
  }
  const lines = results.flatMap((result) => describe(result));
  if (unknown > 0) lines.push(`${unknown} files of no known form were left out`);
  const count = (kind: CaseResult["kind"]): number => results.filter((result) => result.kind === kind).length;
  return { lines, passed: count("passed"), failed: count("failed"), skipped: count("skipped") };
}

export function summaryOf({ passed, failed, skipped }: Outcome): string {
  return `${passed} passed, ${failed} failed, ${skipped} skipped`;
}

/** A file fails if its format recognises it but cannot run it. */
function runFile(format: CaseFormat, file: { path: string; text: string }): readonly CaseResult[] {
  try {
    return format.run(file);
  } catch (error) {
    const got = error instanceof Error ? error.message : String(error);
    return [{ kind: "failed", where: file.path, expected: `${format.name} that can be run`, got }];
  }
}

function filesBelow(folder: string): string[] {
  if (statSync(folder).isFile()) return [folder];
  const paths: string[] = [];
  for (const entry of readdirSync(folder, { withFileTypes: true }).sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) paths.push(...filesBelow(path));
    else if (entry.isFile()) paths.push(path);
  }
  return paths;
}

function describe(result: CaseResult): string[] {
  switch (result.kind) {
    case "passed":
      return [];
    case "skipped":
      return [`skipped ${result.where}: ${result.reason}`];
    case "failed": {
      const { expected, got } = fromFirstDifference(result);
      return [`failed  ${result.where}: expected ${expected}, got ${got}`];
    }
  }
}

function fromFirstDifference({ expected, got }: { readonly expected: string; readonly got: string }): {
  expected: string;
  got: string;
} {
  const wanted = expected.split("\n");
  const given = got.split("\n");
  let first = 0;
  while (first < wanted.length && wanted[first] === given[first]) first += 1;
  const shown = (lines: readonly string[]): string => {
    const rest = lines.slice(first, first + shownLines);
    return rest.length === 0 ? "nothing more" : JSON.stringify(rest.join("\n"));
  };
  return { expected: shown(wanted), got: shown(given) };
}
