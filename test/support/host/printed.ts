/**
 * @module
 * Waits for a program's output.
 */

import type { Child } from "../../../scripts/stage/child.ts";
import { failureOf, untilTrue } from "../until.ts";

const printedMsMax = 60_000;

/** Throws, with all of the program's output, if the program ends first or takes too long. */
export async function untilPrinted(child: Child, stream: "stdout" | "stderr", pattern: RegExp): Promise<void> {
  const isPrinted = (): boolean => pattern.test(String(child.output(stream)));
  const hasEnded = (): boolean => child.process.stdout.closed && child.process.stderr.closed;
  await failureOf(untilTrue("the output", () => isPrinted() || hasEnded(), printedMsMax));
  if (isPrinted()) return;
  const when = hasEnded() ? "before the program ended" : `within ${printedMsMax} ms`;
  throw new Error(`${String(pattern)} was not printed ${when}:\n${String(child.output("both"))}`);
}

/** Waits for the `ready` line of `balsa serve`. */
export function untilReady(child: Child): Promise<void> {
  return untilPrinted(child, "stdout", /^ready /m);
}
