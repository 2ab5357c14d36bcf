/**
 * @module
 * Warnings about misuse of the client, and about errors that have no caller to be thrown to.
 */

const warned = new Set<string>();
/** Bounds `warned`, since a warning may contain names that come from data. */
const warningsMax = 100;

interface Platform {
  readonly process?: {
    readonly emitWarning?: (text: string, options: string | { type: string; detail?: string }) => void;
  };
  readonly console?: { warn(text: string): void };
}

export function warnOnce(text: string): void {
  if (warned.has(text) || warned.size >= warningsMax) return;
  warned.add(text);
  warn(text);
}

/** Emits a process warning, or writes to the console on platforms without `process`. `detail` is printed below it. */
export function warn(text: string, detail?: string): void {
  const { process: node, console } = globalThis as Platform;
  const type = "BalsaWarning";
  if (typeof node?.emitWarning !== "function") console?.warn(`${type}: ${text}${detail ? `\n${detail}` : ""}`);
  else node.emitWarning(text, detail === undefined ? type : { type, detail });
}
