/**
 * @module
 * Handles write errors on stdout: one line on stderr and exit code 1, unless the reader has closed the pipe.
 */

import { fstatSync, writeFileSync } from "node:fs";

let hasFailed = false;

/** A closed pipe (`balsa keys | head`) or a closed terminal is not an error. */
export function reportOutputErrors(): void {
  const { stdout, stderr } = process;
  stderr.on("error", () => undefined); // There is nowhere left to report it.
  stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (hasFailed) return;
    hasFailed = true;
    if (stdout.isTTY || isClosedPipe(error)) return;
    stderr.write(`balsa: cannot write to stdout: ${error.message}\n`);
    process.on("exit", (code) => {
      if (code === 0) process.exitCode = 1;
    });
  });
  if (fstatSync(stdout.fd).isFile()) completeShortWrites();
}

function isClosedPipe({ code }: NodeJS.ErrnoException): boolean {
  return code === "EPIPE" || code === "ECONNRESET";
}

/**
 * Node.js ignores a short write to a file, so a disk that fills up during the last write would go unnoticed. No public API
 * reports it, so this replaces the stream's `_write`. pipes-and-links.test.ts fails if that stops working.
 */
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

/** Aborts a command whose stdout has failed. The cause is printed separately. */
export class StdoutFailure extends Error {}

/** For output that is useless unless complete, so a closed pipe is an error too. Throws a StdoutFailure. */
export async function writeStdoutOrFail(chunk: Uint8Array): Promise<void> {
  const error = await new Promise<Error | null | undefined>((resolve) => process.stdout.write(chunk, resolve));
  if (!error) return;
  if (isClosedPipe(error)) process.stderr.write("balsa: cannot write to stdout: the reader closed the pipe\n");
  throw new StdoutFailure();
}
