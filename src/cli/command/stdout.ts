/**
 * @module
 * What happens when stdout cannot be written: one line on stderr, and exit code 1 if output was lost.
 */

import { fstatSync, writeFileSync } from "node:fs";

let hasFailed = false;

/** A reader that left (`balsa keys | head`) or a closed terminal does not change the exit code. */
export function reportOutputErrors(): void {
  const { stdout, stderr } = process;
  stderr.on("error", () => undefined); // There is nowhere left to report it.
  stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (hasFailed) return;
    hasFailed = true;
    if (stdout.isTTY) return;
    const isClosed = error.code === "EPIPE" || error.code === "ECONNRESET";
    stderr.write(`balsa: cannot write to stdout: ${isClosed ? "the reader closed the pipe" : error.message}\n`);
    if (isClosed) return;
    process.on("exit", (code) => {
      if (code === 0) process.exitCode = 1;
    });
  });
  if (fstatSync(stdout.fd).isFile()) completeShortWrites();
}

/** Node.js ignores a short write to a file, so a disk that fills up during the last write would go unnoticed. */
function completeShortWrites(): void {
  process.stdout._write = (chunk: Uint8Array, _encoding, done): void => {
    try {
      writeFileSync(process.stdout.fd, chunk);
    } catch (cause) {
      return done(cause as Error);
    }
    done();
  };
}

/** Waits for a slow reader. Returns false once stdout has failed; `reportOutputErrors` prints the cause. */
export async function writeStdout(chunk: Uint8Array | string): Promise<boolean> {
  if (hasFailed) return false;
  return await new Promise((resolve) => process.stdout.write(chunk, (error) => resolve(!error)));
}
