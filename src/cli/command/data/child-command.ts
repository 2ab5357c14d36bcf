/**
 * @module
 * The command that `balsa lock` and `balsa watch` run: started without a shell, and ended with what it started.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { constants } from "node:os";
import { sleep } from "../../../base/async/timer.ts";

/** As `env`, `timeout` and shells have them. */
const notExecutableCode = 126;
const notFoundCode = 127;

const goneEveryMs = 20;

export interface ChildOptions {
  /** Beside this process's own variables. */
  readonly env: Readonly<Record<string, string>>;
  /** What it reads; this process's own stdin when not given. */
  readonly stdin?: Uint8Array;
}

/**
 * On a terminal it belongs to the same process group as this process, so that Ctrl-C and Ctrl-Z reach both. Elsewhere it
 * has a group of its own: a signal then reaches also what `sh -c` or a script has started.
 */
export class ChildCommand {
  /** Resolves with its exit code; 128 + n after signal n, 126 when it cannot be executed, 127 when it is not found. */
  readonly ended: Promise<number>;
  readonly #child: ChildProcess;
  readonly #onTerminal: boolean = [process.stdin, process.stdout, process.stderr].some(({ isTTY }) => isTTY);
  /** Windows has no process groups. */
  readonly #hasGroup: boolean = !this.#onTerminal && process.platform !== "win32";
  #running = true;

  constructor([program = "", ...args]: readonly string[], { env, stdin }: ChildOptions) {
    this.#child = spawn(program, args, {
      stdio: [stdin === undefined ? "inherit" : "pipe", "inherit", "inherit"],
      detached: this.#hasGroup,
      env: { ...process.env, ...env },
    });
    this.ended = new Promise((resolve) => {
      const finish = (code: number): void => {
        this.#running = false;
        resolve(code);
      };
      this.#child.once("exit", (code, signal) => finish(signal === null ? (code ?? 0) : codeOf(signal)));
      this.#child.once("error", (cause: NodeJS.ErrnoException) => {
        if (this.#child.pid !== undefined) return;
        const why = cause.code === "ENOENT" ? "there is no such command" : cause.message;
        process.stderr.write(`balsa: ${JSON.stringify(program)} cannot be run: ${why}\n`);
        finish(cause.code === "ENOENT" ? notFoundCode : notExecutableCode);
      });
    });
    // A command need not read what it is given.
    this.#child.stdin?.on("error", () => undefined);
    this.#child.stdin?.end(stdin);
  }

  /** Hands on a signal that this process was sent. Ctrl-C on a terminal has reached the command already. */
  pass(signal: NodeJS.Signals): void {
    if (this.#running && !(this.#onTerminal && signal === "SIGINT")) this.#send(signal);
  }

  /** SIGTERM, and SIGKILL for what is left after `graceMs`. Resolves when it is gone. */
  async end(graceMs: number): Promise<void> {
    const untilMs = performance.now() + graceMs;
    let gone = !this.#send("SIGTERM");
    while (!gone && performance.now() < untilMs) {
      await sleep(goneEveryMs);
      gone = this.#hasGroup ? !this.#send(0) : !this.#running;
    }
    if (!gone) this.#send("SIGKILL");
    await this.ended;
  }

  /** False when there is nothing left to send it to. A group exists until the last process in it has ended. */
  #send(signal: NodeJS.Signals | 0): boolean {
    const { pid } = this.#child;
    if (pid === undefined) return false;
    if (!this.#hasGroup) return this.#running && this.#child.kill(signal);
    try {
      return process.kill(-pid, signal);
    } catch {
      return false; // No process is left in the group.
    }
  }
}

export function codeOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}
