/**
 * @module
 * Logs the progress of a long experiment to stderr.
 */

import { withProgress } from "../../src/cluster/launch/progress.ts";

export type LogProgress = (what: string) => void;

const silenceMsMax = 20_000;

/** Runs `work`, and logs each of its messages with the elapsed time. Repeats the last message after a long silence. */
export async function withProgressLog<T>(work: (log: LogProgress) => Promise<T>): Promise<T> {
  const startedAt = performance.now();
  let last = "starting";
  let silence: NodeJS.Timeout | undefined;
  const write = (what: string): void => {
    const seconds = Math.floor((performance.now() - startedAt) / 1_000);
    process.stderr.write(`  ${String(seconds).padStart(4)} s  ${what}\n`);
    clearTimeout(silence);
    // On a terminal, the last line already shows the time.
    if (!process.stderr.isTTY) silence = setTimeout(() => write(`still: ${last}`), silenceMsMax).unref();
  };
  const log: LogProgress = (what) => {
    last = what;
    write(what);
  };
  try {
    return await withProgress(
      () => `        ${last}`,
      () => work(log),
    );
  } finally {
    clearTimeout(silence);
  }
}
