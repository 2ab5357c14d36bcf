/**
 * @module
 * Starts programs and collects their output, for scripts and tests.
 */

import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from "node:child_process";

/** How many characters of a failed program's output go into the error. */
const errorOutputLength = 2_000;

export interface ChildOptions {
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly shell?: boolean;
  readonly uid?: number;
  readonly gid?: number;
  /** The program is killed after this time. */
  readonly timeoutMs?: number;
  /** Gives it a process group, which is killed if this process exits first. Only Ctrl-C would reach it otherwise. */
  readonly ownGroup?: boolean;
}

export interface ChildExit {
  /** Null if a signal ended it. */
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** A started program. Its stdin stays open until `finish`. */
export class Child {
  readonly process: ChildProcessWithoutNullStreams;
  /** Resolves when all output has been read. Rejects if the program cannot be started. */
  readonly exited: Promise<ChildExit>;
  readonly #chunks: Readonly<Record<"stdout" | "stderr" | "both", Buffer[]>> = { stdout: [], stderr: [], both: [] };

  constructor(program: string, args: readonly string[], { timeoutMs, ownGroup = false, ...rest }: ChildOptions = {}) {
    const child = spawn(program, args, { ...rest, detached: ownGroup, timeout: timeoutMs, killSignal: "SIGKILL" });
    this.process = child;
    const killGroup = (): void => {
      if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
    };
    // Before the listeners that remove the directories which the program writes to.
    if (ownGroup) process.prependListener("exit", killGroup);
    // A program may exit without reading its input.
    child.stdin.on("error", () => undefined);
    for (const stream of ["stdout", "stderr"] as const) {
      child[stream].on("data", (chunk: Buffer) => {
        this.#chunks[stream].push(chunk);
        this.#chunks.both.push(chunk);
      });
    }
    this.exited = new Promise<ChildExit>((resolve, reject) => {
      child.once("error", reject).once("close", (code) => {
        resolve({ code, stdout: String(this.output("stdout")), stderr: String(this.output("stderr")) });
      });
    }).finally(() => process.off("exit", killGroup));
  }

  /** What it has written so far. */
  output(stream: "stdout" | "stderr" | "both"): Buffer {
    return Buffer.concat(this.#chunks[stream]);
  }

  /** Closes its stdin after `input`, and waits for its exit. */
  finish(input?: Uint8Array): Promise<ChildExit> {
    this.process.stdin.end(input);
    return this.exited;
  }
}

/** Runs a program to its end. Rejects, with the end of its output, unless the exit code is 0. */
export async function run(program: string, args: readonly string[], options?: ChildOptions): Promise<ChildExit> {
  const child = new Child(program, args, options);
  const exit = await child.finish();
  if (exit.code === 0) return exit;
  const output = `${exit.stdout}${exit.stderr}`.trim().slice(-errorOutputLength);
  throw new Error(`${[program, ...args].join(" ")} ended with ${child.process.signalCode ?? exit.code}: ${output}`);
}

/** Like `run`, with `ownGroup`. Resolves with stdout. */
export async function runInGroup(program: string, args: readonly string[], cwd = "."): Promise<string> {
  return (await run(program, args, { cwd, ownGroup: true })).stdout;
}

/** Blocks until the program has ended. Throws, with its stderr, unless the exit code is 0. */
export function runSync(program: string, ...args: readonly string[]): void {
  execFileSync(program, args, { stdio: ["ignore", "ignore", "pipe"] });
}
