/**
 * @module
 * Warnings to the author of the program that uses the client: each once.
 */

const warned = new Set<string>();
/** Names may come from data: what is remembered of them has a bound. */
const warningsMax = 100;

interface Platform {
  readonly process?: { readonly emitWarning?: (text: string, type: string) => void };
  readonly console?: { warn(text: string): void };
}

/** As a process warning, or on the console where there is no process. */
export function warnOnce(text: string): void {
  if (warned.has(text) || warned.size >= warningsMax) return;
  warned.add(text);
  const { process: node, console } = globalThis as Platform;
  if (typeof node?.emitWarning === "function") node.emitWarning(text, "BalsaWarning");
  else console?.warn(`BalsaWarning: ${text}`);
}
