/**
 * @module
 * Writes to stdout. A write error gives one line on stderr and exit code 1, unless the reader has closed the pipe.
 */

import { fstatSync, writeFileSync } from "node:fs";
import { Writable } from "node:stream";
import { untilStopped } from "./full-pipes.ts";

let hasFailed = false;
/** Takes the place of `process.stdout` if that is a file. */
let file: Writable | undefined;

/** A closed pipe (`balsa keys | head`) or a closed terminal is not an error. */
export function reportOutputErrors(): void {
  const { stdout, stderr } = process;
  stderr.on("error", () => undefined); // There is nowhere left to report it.
  const report = (error: NodeJS.ErrnoException): void => {
    if (hasFailed) return;
    hasFailed = true;
    if (stdout.isTTY || isClosedPipe(error)) return;
    stderr.write(`balsa: cannot write to stdout: ${error.message}\n`);
    process.on("exit", (code) => {
      if (code === 0) process.exitCode = 1;
    });
  };
  stdout.on("error", report);
  file = fstatSync(stdout.fd).isFile() ? fileStream(stdout.fd).on("error", report) : undefined;
}

function isClosedPipe({ code }: NodeJS.ErrnoException): boolean {
  return code === "EPIPE" || code === "ECONNRESET";
}

/** `process.stdout` ignores a short write to a file, so a disk that fills up during the last write would go unnoticed. */
function fileStream(fd: number): Writable {
  return new Writable({
    write(chunk: Uint8Array, _encoding, done): void {
      try {
        writeFileSync(fd, chunk);
      } catch (cause) {
        return done(cause as Error);
      }
      done();
    },
  });
}

/** Commands print through this, never through `process.stdout`. */
export function writeOut(chunk: Uint8Array | string, done?: (error?: Error | null) => void): void {
  (file ?? process.stdout).write(chunk, done);
}

/** Waits for a slow reader. Returns false once stdout has failed; `reportOutputErrors` prints the cause. */
export async function writeStdout(chunk: Uint8Array | string): Promise<boolean> {
  if (hasFailed) return false;
  return await new Promise((resolve) => writeOut(chunk, (error) => resolve(!error)));
}

/** Aborts a command whose stdout has failed. The cause is printed separately. */
export class StdoutFailure extends Error {}

/**
 * For output that is useless unless complete, so a closed pipe is an error too, except for a preview. Throws a
 * StdoutFailure. After a stop signal it no longer waits, so the caller has to check for one.
 */
export async function writeStdoutOrFail(
  chunk: Uint8Array,
  { isPreview }: { readonly isPreview?: boolean } = {},
): Promise<void> {
  const error = await untilStopped(new Promise<Error | null | undefined>((resolve) => writeOut(chunk, resolve)));
  if (!error || (isPreview === true && isClosedPipe(error))) return;
  if (isClosedPipe(error)) process.stderr.write("balsa: cannot write to stdout: the reader closed the pipe\n");
  throw new StdoutFailure();
}
