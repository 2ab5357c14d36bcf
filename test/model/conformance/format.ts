/**
 * @module
 * A format of conformance cases: how its files are recognised, and how their cases run.
 */

/** The result of one case. A skipped case differs from its expectation on purpose, for the given `reason`. */
export type CaseResult =
  | { readonly kind: "passed" }
  | { readonly kind: "skipped"; readonly where: string; readonly reason: string }
  | { readonly kind: "failed"; readonly where: string; readonly expected: string; readonly got: string };

export interface CaseFile {
  /** A path that the user can open. */
  readonly path: string;
  readonly text: string;
}

export interface CaseFormat {
  readonly name: string;
  /** Decides by the file's contents, never by its name. */
  readonly recognise: (file: CaseFile) => boolean;
  readonly run: (file: CaseFile) => readonly CaseResult[];
}

export const passed: CaseResult = { kind: "passed" };

export function compared(where: string, expected: string, got: string): CaseResult {
  return expected === got ? passed : { kind: "failed", where, expected, got };
}
