/**
 * @module
 * Runs one `balsa serve` as a child process: starts it, waits until it is ready, signals it, and reports its exit.
 */

import { type ChildProcess, spawn } from "node:child_process";
import type { Readable } from "node:stream";
import type { LinkCuts } from "../../actors/runtime/context.ts";
import { binaryPath } from "../package-files.ts";
import { stopMessage } from "./stop-signal.ts";

export interface NodeProcessOptions {
  readonly id: string;
  /** The path of the compiled CLI. Default: this build's. */
  readonly binary?: string;
  /** Arguments after `serve`. */
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** A command prefix that execs the rest of its arguments, such as `ip netns exec n1`. */
  readonly within?: readonly string[];
  /** Each line that the node writes to stderr. */
  readonly onLog: (line: string) => void;
}

export interface Ready {
  readonly id: string;
  /** The node's URL. */
  readonly http: string;
  readonly raft: string;
}

/** How a process ended: its exit code, or the signal that ended it. */
export interface ProcessExit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

const readyLine = /^ready id=(\S+) http=(\S+) raft=(\S+)(?: etcd=\S+)?$/;

/**
 * Starts a node in its own process group, so that Ctrl-C reaches only the parent, which then stops it cleanly. If the
 * parent is killed, the node sees the IPC channel close and exits too.
 */
export class NodeProcess {
  readonly id: string;
  readonly pid: number;
  /** Resolves with the fields of the `ready` line; rejects if the process exits first. */
  readonly ready: Promise<Ready>;
  readonly ended: Promise<ProcessExit>;
  readonly #child: ChildProcess;
  #end: ProcessExit | undefined;
  #lastLog = "";
  #isReady = false;
  #isEndRequested = false;
  /** While it is paused: the shell that resumes it if this process dies. */
  #resumer: ChildProcess | undefined;

  constructor(options: NodeProcessOptions) {
    this.id = options.id;
    const command = [
      ...(options.within ?? []),
      process.execPath,
      options.binary ?? binaryPath(),
      "serve",
      ...options.args,
    ];
    const [program = process.execPath, ...args] = command;
    const child = spawn(program, args, {
      stdio: ["ignore", "pipe", "pipe", "ipc"],
      detached: true,
      env: { ...process.env, UV_THREADPOOL_SIZE: "16", BALSA_PARENT: "ipc", ...options.env },
    });
    this.#child = child;
    this.pid = child.pid ?? 0;
    this.ended = new Promise((resolve) => {
      const finish = (end: ProcessExit): void => {
        this.#end = end;
        this.resume();
        resolve(end);
      };
      // `close`, not `exit`: the last lines of its log have been read by then.
      child.once("close", (code, signal) => finish({ code, signal }));
      child.once("error", (error) => {
        this.#lastLog = error.message;
        if (child.pid === undefined) finish({ code: null, signal: null });
      });
    });
    if (child.stderr !== null) {
      onOutputLine(child.stderr, (line) => {
        this.#lastLog = line;
        options.onLog(line);
      });
    }
    this.ready = this.#awaitReady();
    this.ready.catch(() => undefined);
  }

  get running(): boolean {
    return this.#end === undefined;
  }

  /** Undefined while it runs. */
  get exit(): ProcessExit | undefined {
    return this.#end;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  get isPaused(): boolean {
    return this.#resumer !== undefined;
  }

  /** Whether `stop` or `kill` was called while it ran. */
  get isEndRequested(): boolean {
    return this.#isEndRequested;
  }

  /** The last line of its stderr, which usually explains an exit. */
  get lastLog(): string {
    return this.#lastLog;
  }

  /** Signals this pid only, and only while the child is running. */
  signal(signal: NodeJS.Signals): void {
    if (this.#end === undefined && this.#child.exitCode === null) this.#child.kill(signal);
  }

  /** Requests a graceful stop, and sends SIGKILL after `graceMs`. Resolves when the process has exited. */
  async stop(graceMs: number): Promise<ProcessExit> {
    this.#isEndRequested ||= this.running;
    if (process.platform === "win32") this.#child.send(stopMessage, () => undefined);
    else this.signal("SIGTERM");
    this.resume();
    const kill = setTimeout(() => this.signal("SIGKILL"), graceMs);
    const end = await this.ended;
    clearTimeout(kill);
    return end;
  }

  /** Sends SIGKILL. Resolves when the process has exited. */
  async kill(): Promise<void> {
    this.#isEndRequested ||= this.running;
    this.signal("SIGKILL");
    await this.ended;
  }

  /**
   * Sends SIGSTOP. A stopped node cannot notice that its parent was killed, and would hold its ports and its directory for
   * ever. So a shell waits for the end of a pipe from this process, and then resumes the node.
   */
  pause(): void {
    if (!this.running || this.#isEndRequested || this.isPaused) return;
    const script = `read line; kill -CONT ${this.pid}`;
    this.#resumer = spawn("/bin/sh", ["-c", script], { stdio: ["pipe", "ignore", "ignore"], detached: true });
    this.#resumer.on("error", () => undefined); // Without a shell, only that safeguard is missing.
    this.signal("SIGSTOP");
  }

  resume(): void {
    if (this.#resumer === undefined) return;
    this.signal("SIGCONT");
    this.#resumer.kill("SIGKILL");
    this.#resumer = undefined;
  }

  /** Replaces its cut links. The node obeys only if it was started with `BALSA_FAULTS=ipc`. */
  setCuts(cuts: LinkCuts): void {
    this.#child.send({ fault: "cuts", cuts }, () => undefined); // A process that has ended has no links.
  }

  /** Injects a stall. The node obeys only if it was started with `BALSA_FAULTS=ipc`. */
  stall(actor: "ingress" | "raft" | "log" | "store", milliseconds: number): void {
    this.#child.send({ fault: "stall", actor, milliseconds });
  }

  #awaitReady(): Promise<Ready> {
    return new Promise((resolve, reject) => {
      if (this.#child.stdout !== null) {
        onOutputLine(this.#child.stdout, (line) => {
          const [, id, http, raft] = readyLine.exec(line) ?? [];
          if (id === undefined || http === undefined || raft === undefined) return;
          this.#isReady = true;
          resolve({ id, http, raft });
        });
      }
      void this.ended.then((end) => reject(new Error(`${this.id} ${describeExit(end)}: ${this.#lastLog}`)));
    });
  }
}

export function describeExit({ code, signal }: ProcessExit): string {
  if (signal !== null) return `was ended by ${signal}`;
  return code === null ? "could not be started" : `exited with code ${code}`;
}

/**
 * Calls `onLine` for each line, without its terminator, including an unterminated last line.
 *
 * `node:readline` would also split at U+2028 and U+2029, which JSON may contain unescaped.
 */
export function onOutputLine(output: Readable, onLine: (line: string) => void): void {
  let pieces: string[] = [];
  output.setEncoding("utf8");
  output.on("data", (text: string) => {
    const [first = "", ...others] = text.split("\n");
    pieces.push(first);
    for (const next of others) {
      onLine(pieces.join("").replace(/\r$/, ""));
      pieces = [next];
    }
  });
  output.once("end", () => {
    const rest = pieces.join("");
    if (rest !== "") onLine(rest);
  });
}
