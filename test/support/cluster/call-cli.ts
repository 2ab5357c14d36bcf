/**
 * @module
 * Runs a command line in this process, which saves the start of the binary. Commands that read stdin, wait for a signal
 * or start a node need `runCli`, and so does a test that a command lets its process exit.
 */

import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { Writable } from "node:stream";
import { callbackify } from "node:util";
import { run } from "../../../src/cli/program.ts";
import type { CliOptions, CliResult } from "./run-cli.ts";

interface CallOptions extends Pick<CliOptions, "env"> {
  /** Whether stdout and stderr pass for a terminal. */
  readonly isTerminal?: boolean;
  /** Called for each write to stderr, while the command runs. */
  readonly onStderr?: (text: string) => void;
  /** Called for each write to stdout. The write ends once it resolves, as with a slow reader. */
  readonly onStdout?: (text: string) => Promise<unknown>;
}

let previous: Promise<unknown> = Promise.resolve();

/** Like `runCli`. Calls run one at a time, because each replaces the streams and the environment of the process. */
export function callCli(args: readonly string[], options: CallOptions = {}): Promise<CliResult> {
  const result = previous.then(() => call(args, options));
  previous = result.catch(() => undefined);
  return result;
}

async function call(
  args: readonly string[],
  { env = {}, isTerminal, onStderr, onStdout }: CallOptions,
): Promise<CliResult> {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("BALSA_"));
  const [stdout, stderr]: [Buffer[], Buffer[]] = [[], []];
  const fd = openSync(devNull, "w");
  const { exitCode } = process;
  const undo = [
    replace("env", { ...Object.fromEntries(inherited), ...env }),
    replace("stdout", Object.assign(streamInto(stdout, fd, onStdout), { isTTY: isTerminal })),
    replace("stderr", Object.assign(streamInto(stderr, fd, onStderr), { isTTY: isTerminal })),
    saveUmask(),
    ...["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT", "SIGUSR1", "SIGUSR2"].map(saveListeners),
  ];
  try {
    await run(args);
    return { code: Number(process.exitCode), stdout: Buffer.concat(stdout), stderr: String(Buffer.concat(stderr)) };
  } finally {
    for (const step of undo) step();
    process.exitCode = exitCode;
    closeSync(fd);
  }
}

function streamInto(chunks: Buffer[], fd: number, onWrite?: (text: string) => unknown): Writable {
  const stream = new Writable({
    write(chunk: Buffer, _encoding, done): void {
      chunks.push(Buffer.from(chunk));
      const reading = onWrite?.(String(chunk));
      if (reading instanceof Promise) callbackify(() => reading)(done);
      else done();
    },
  });
  return Object.assign(stream, { fd });
}

function replace(name: "env" | "stdout" | "stderr", value: object): () => void {
  const descriptor = Object.getOwnPropertyDescriptor(process, name) ?? {};
  Object.defineProperty(process, name, { value, configurable: true });
  return () => void Object.defineProperty(process, name, descriptor);
}

function saveUmask(): () => void {
  const mask = process.umask(0o022);
  return () => void process.umask(mask);
}

function saveListeners(signal: string): () => void {
  const emitter: NodeJS.EventEmitter = process;
  const before = emitter.listeners(signal);
  return () => {
    for (const listener of emitter.listeners(signal)) {
      if (!before.includes(listener)) emitter.off(signal, listener as () => void);
    }
  };
}
