/**
 * @module
 * Child processes of commands, and their signals. A signal is forwarded to the running child. A stop signal also
 * interrupts any wait between children.
 *
 * Relies on an internal: `_handle.setBlocking` of the standard streams. Tested in
 * `test/integration/cli/folder/exec.test.ts`.
 */

import { type ChildProcess, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { constants } from "node:os";
import { delimiter, join } from "node:path";
import { isatty } from "node:tty";
import { spawn } from "cross-spawn";
import { onAbort } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { codeOf, messageOf } from "../../base/errors/caught.ts";
import { onStopSignal } from "../../cluster/launch/stop-signal.ts";
import { shareStderr } from "../io/full-pipes.ts";

/** Programs use these for requests such as reopening a log. The listener also keeps Node.js from opening its debugger. */
const userSignals = ["SIGUSR1", "SIGUSR2"] as const;
/** A shell dies of these, while the program that it has started may handle or ignore them, and run on. */
const orphaningSignals = ["SIGQUIT", ...userSignals] as const;

/** bash ends a script only if its command has died of SIGINT, and systemd takes death by these for a clean stop. */
const raisedSignals: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGHUP"];

const graceMsDefault = 5_000;

interface RunOptions extends ChildOptions {
  /** Terminates the command. */
  readonly signal?: AbortSignal;
  /** The time from SIGTERM to SIGKILL. */
  readonly graceMs?: number | undefined;
}

export class Foreground {
  /** Aborts at the first stop signal, with its name as the reason. The running child is not forced to exit. */
  readonly interrupted: AbortSignal;
  #child: ChildCommand | undefined;
  #lastChild: ChildCommand | undefined;

  constructor() {
    const controller = new AbortController();
    this.interrupted = controller.signal;
    const stop = (signal: NodeJS.Signals): void => {
      controller.abort(signal);
      this.#child?.forward(signal);
    };
    const stopAtOnce = (signal: NodeJS.Signals): void => {
      if (this.#child === undefined) exitBy(signal);
      this.#child.forward(signal);
    };
    onStopSignal({ stop, stopAtOnce }, ["SIGQUIT"]);
    for (const signal of userSignals) process.on(signal, () => this.#child?.forward(signal));
  }

  /** 128 + n after signal n, or 0 without a signal. */
  get interruptedCode(): number {
    return this.interrupted.aborted ? exitCodeOf(this.interrupted.reason as NodeJS.Signals) : 0;
  }

  /** Calls `raiseAtExit` if `code` stands for the signal that ended the last command, or the wait for the first. */
  raiseSignalOf(code: number): void {
    const signal = this.#lastChild ? this.#lastChild.signal : (this.interrupted.reason as NodeJS.Signals | undefined);
    if (signal !== undefined && code === exitCodeOf(signal)) raiseAtExit(signal);
  }

  /** Runs one command at a time. Resolves with its exit code, after any termination of its group has ended. */
  async run(command: readonly string[], { signal, graceMs = graceMsDefault, ...options }: RunOptions): Promise<number> {
    shareStderr();
    const child = new ChildCommand(command, options);
    this.#child = child;
    let terminating: Promise<void> | undefined;
    const terminate = (): void => {
      terminating ??= child.terminate(graceMs);
    };
    const unsubscribe = onAbort(signal, terminate);
    const code = await child.exited;
    unsubscribe();
    if (orphaningSignals.map(exitCodeOf).includes(code)) terminate();
    await terminating;
    this.#child = undefined;
    this.#lastChild = child;
    return code;
  }
}

// The child process of `balsa lock`, `watch`, `exec` and `follow`. It is started without a shell, and terminated with its
// descendants. On Windows, npm and the commands of packages are batch files, which only cmd.exe runs. cross-spawn quotes
// their arguments, so that they stay text.

/** The exit codes that `env`, `timeout` and shells use. */
const notExecutableCode = 126;
const notFoundCode = 127;

const exitPollMs = 20;

/**
 * A terminal sends these to its whole foreground group, for Ctrl-C and a new size. It does so with SIGQUIT too, but
 * `docker stop` sends that to this process alone, as the stop signal of images such as nginx.
 */
const terminalSignals: readonly NodeJS.Signals[] = ["SIGINT", "SIGWINCH"];

interface ChildOptions {
  /** Added to this process's environment. `undefined` removes a variable. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Keeps the child in this process's group also outside a terminal, so that it alone gets each signal. */
  readonly sharesGroup?: boolean;
  /** The child's input. Default: this process's stdin. */
  readonly stdin?: Uint8Array;
}

/**
 * On a terminal, the child shares this process's group, so Ctrl-C and Ctrl-Z reach both. Otherwise it gets its own
 * group, so a signal also reaches processes that `sh -c` or a script has started. Windows has no groups, and its
 * console sends Ctrl-C to both.
 */
export class ChildCommand {
  /** Resolves with its exit code; 128 + n after signal n, 126 when it cannot be executed, 127 when it is not found. */
  readonly exited: Promise<number>;
  /** Undefined if the command was rejected before its start. */
  #child: ChildProcess | undefined;
  readonly #isOnTerminal: boolean =
    process.platform === "win32" || [process.stdin, process.stdout, process.stderr].some(({ isTTY }) => isTTY);
  readonly #hasGroup: boolean;
  #running = true;

  constructor([program = "", ...args]: readonly string[], options: ChildOptions) {
    this.#hasGroup = !this.#isOnTerminal && options.sharesGroup !== true;
    this.exited = this.#run(program, args, options)
      .catch((cause: unknown) => {
        const isMissing = codeOf(cause) === "ENOENT";
        const reason = startFailureOf(cause, program, options.env["PATH"] ?? process.env["PATH"]);
        process.stderr.write(`balsa: ${JSON.stringify(program)} cannot be run: ${reason}\n`);
        return isMissing ? notFoundCode : notExecutableCode;
      })
      .finally(() => {
        this.#running = false;
      });
  }

  /** The signal that has ended it. Node.js reports a real-time signal as exit code 0. */
  get signal(): NodeJS.Signals | undefined {
    return this.#child?.signalCode ?? undefined;
  }

  /** Resolves with the exit code. Rejects if the command cannot be run. */
  #run(program: string, args: readonly string[], { env, stdin }: ChildOptions): Promise<number> {
    return new Promise((resolve, reject) => {
      const child = spawn(program, args, {
        stdio: [stdin === undefined ? "inherit" : "pipe", "inherit", "inherit"],
        detached: this.#hasGroup,
        env: mergeVariables(process.env, env),
      });
      this.#child = child;
      child.once("exit", (code, signal) => resolve(signal === null ? (code ?? 0) : exitCodeOf(signal)));
      child.on("error", (cause) => {
        if (child.pid === undefined) reject(cause);
      });
      // The child may exit without reading its input.
      child.stdin?.on("error", () => undefined);
      child.stdin?.end(stdin);
    });
  }

  /** Forwards a signal that this process received. A terminal's has already reached the child. */
  forward(signal: NodeJS.Signals): void {
    if (this.#running && !(this.#isOnTerminal && terminalSignals.includes(signal))) this.#send(signal);
  }

  /** Sends SIGTERM, then SIGKILL to processes that remain after `graceMs`. Resolves once the child has exited. */
  async terminate(graceMs: number): Promise<void> {
    const deadlineMs = performance.now() + graceMs;
    let gone = !this.#send("SIGTERM");
    while (!gone && performance.now() < deadlineMs) {
      await sleep(exitPollMs);
      gone = this.#hasGroup ? !this.#send(0) : !this.#running;
    }
    if (!gone) this.#send("SIGKILL");
    await this.exited;
  }

  /** Returns false if no process is left to signal. A group exists until its last process has exited. */
  #send(signal: NodeJS.Signals | 0): boolean {
    const child = this.#child;
    if (child?.pid === undefined) return false;
    if (!this.#hasGroup && !this.#running) return false;
    if (process.platform === "win32") return killTree(child.pid) || child.kill();
    if (!this.#hasGroup) return child.kill(signal);
    try {
      return process.kill(-child.pid, signal);
    } catch {
      return false; // No process is left in the group.
    }
  }
}

/** Windows ignores the case of names. Of two spellings, Node.js would pass on the first in sort order. */
export function mergeVariables(
  inherited: NodeJS.ProcessEnv,
  added: ChildOptions["env"],
  platform: NodeJS.Platform = process.platform,
): NodeJS.ProcessEnv {
  const identityOf = (name: string): string => (platform === "win32" ? name.toUpperCase() : name);
  const entries = [...Object.entries(inherited), ...Object.entries(added)];
  return Object.fromEntries(new Map(entries.map((entry) => [identityOf(entry[0]), entry])).values());
}

function startFailureOf(cause: unknown, program: string, searchPath = ""): string {
  if (codeOf(cause) === "E2BIG") return "its variables and arguments together are larger than the system allows";
  if (codeOf(cause) !== "ENOENT") return messageOf(cause);
  // The system reports a missing interpreter with the same code as a missing program.
  const files = program.includes("/") ? [program] : searchPath.split(delimiter).map((folder) => join(folder, program));
  return process.platform !== "win32" && files.some((file) => existsSync(file))
    ? "it exists, but its interpreter does not; in a script, check the first line (#!), which must not end in CRLF"
    : "there is no such command";
}

/** For Windows, where killing only cmd.exe would leave its program running. Returns false if it fails. */
function killTree(pid: number): boolean {
  const taskkill = join(process.env["SystemRoot"] ?? "C:\\Windows", "System32", "taskkill.exe");
  return spawnSync(taskkill, ["/pid", String(pid), "/t", "/f"], { stdio: "ignore" }).status === 0;
}

/** A SIGHUP alone does not prove this: it may come from `kill`. */
export function isTerminalClosed(): boolean {
  return [process.stdin, process.stdout, process.stderr].some(({ isTTY, fd }) => isTTY && !isatty(fd));
}

/**
 * Makes this process end by SIGINT, SIGTERM or SIGHUP, once its cleanup and output are done. The exit code applies
 * instead for any other signal, which might dump a core, on Windows, and as PID 1, where the system ignores the signal.
 */
export function raiseAtExit(signal: NodeJS.Signals | undefined): void {
  if (signal === undefined || !raisedSignals.includes(signal) || process.platform === "win32") return;
  process.once("exit", () => {
    makeStdioBlocking();
    process.removeAllListeners(signal).kill(process.pid, signal);
  });
}

/**
 * Node.js makes its pipes non-blocking, and undoes that only at a regular exit. The next command of a script shares
 * them, and would fail with EAGAIN. There is no public function for this.
 */
function makeStdioBlocking(): void {
  for (const stream of [process.stdin, process.stdout, process.stderr])
    (stream as { _handle?: { setBlocking?(isBlocking: boolean): void } | null })._handle?.setBlocking?.(true);
}

/** Ends this process at once, as `raiseAtExit` describes. */
export function exitBy(signal: NodeJS.Signals): never {
  raiseAtExit(signal);
  process.exit(exitCodeOf(signal));
}

export function exitCodeOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}
