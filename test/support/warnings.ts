/**
 * @module
 * Process warnings in tests. Each one is either captured by the test that provokes it, or fails the run (hooks.ts).
 */

import { setImmediate } from "node:timers/promises";

/** Bound early, so that it also works under a fake clock. */
const nextIteration = setImmediate;

const unexpected: string[] = [];
let captured: Error[] | undefined;

/** Replaces the listener with which Node.js prints warnings. `context` names the running test. */
export function recordWarnings(context: () => string): void {
  process.removeAllListeners("warning");
  process.on("warning", (warning) => {
    const { message, stack } = warning;
    if (captured === undefined) unexpected.push(`in "${context()}": ${stack ?? message}`);
    else captured.push(warning);
  });
}

/** Runs `work`, and returns the warnings emitted meanwhile, each as `name: message`. */
export async function warningsDuring(work: () => unknown): Promise<string[]> {
  return (await capture(work)).map(({ name, message }) => `${name}: ${message}`);
}

/** Like `warningsDuring`, with the detail that Node.js prints below each message. */
export async function printedDuring(work: () => unknown): Promise<string[]> {
  const detailOf = (warning: Error): string => ("detail" in warning ? `\n${String(warning.detail)}` : "");
  return (await capture(work)).map((warning) => `${warning.name}: ${warning.message}${detailOf(warning)}`);
}

async function capture(work: () => unknown): Promise<Error[]> {
  const warnings: Error[] = [];
  captured = warnings;
  try {
    await work();
    await nextIteration();
  } finally {
    captured = undefined;
  }
  return warnings;
}

/** Returns the warnings that no test has captured since the last call. */
export async function takeUnexpectedWarnings(): Promise<string[]> {
  await nextIteration();
  return unexpected.splice(0);
}
