/**
 * @module
 * Runs `balsa cluster`, and follows the processes of its nodes.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { setTimeout } from "node:timers/promises";
import { binaryPath } from "../../../src/cluster/package-files.ts";

/** A running `balsa cluster` process and its output. */
export class RunningCluster {
  stdout = "";
  stderr = "";
  readonly #child: ChildProcess;
  readonly #ended: Promise<number | null>;

  constructor(args: readonly string[]) {
    const stdio = ["ignore", "pipe", "pipe"] as const;
    // In a process group of its own, as a shell starts it.
    this.#child = spawn(process.execPath, [binaryPath(), "cluster", ...args], { stdio: [...stdio], detached: true });
    this.#child.stdout?.on("data", (chunk: Buffer) => void (this.stdout += chunk.toString()));
    this.#child.stderr?.on("data", (chunk: Buffer) => void (this.stderr += chunk.toString()));
    this.#ended = new Promise((resolve) => {
      this.#child.once("close", (code) => resolve(code));
    });
  }

  /**
   * Waits for the condition. Rejects with the output if the process exits first. Only the test's timeout limits the
   * wait.
   */
  async until(seen: () => boolean): Promise<void> {
    while (!seen()) {
      if (this.#child.exitCode !== null) throw new Error(`it ended with ${this.#child.exitCode}: ${this.stderr}`);
      await setTimeout(10);
    }
  }

  /** The process ids of its nodes. */
  get pids(): readonly number[] {
    return [...this.stderr.matchAll(/started, pid (\d+)/g)].map(([, pid]) => Number(pid));
  }

  /** The origin of its playground. */
  get playground(): string {
    return /^playground (http:\/\/[^/]+)/m.exec(this.stdout)?.[1] ?? "";
  }

  async ready(): Promise<void> {
    await this.until(() => /^try it: /m.test(this.stdout));
  }

  signal(signal: NodeJS.Signals): void {
    if (this.#child.exitCode === null) this.#child.kill(signal);
  }

  async end(): Promise<number | null> {
    this.signal("SIGTERM");
    return await this.#ended;
  }

  /** Signals until it has ended. */
  async signalUntilExit(): Promise<number | null> {
    const insisting = setInterval(() => this.signal("SIGINT"), 50);
    const code = await this.#ended;
    clearInterval(insisting);
    return code;
  }

  /** Signals as a terminal does under npm: the whole group, and then the process itself. */
  async pressControlC(): Promise<number | null> {
    if (this.#child.pid !== undefined) process.kill(-this.#child.pid, "SIGINT");
    this.signal("SIGINT");
    return await this.#ended;
  }
}

export function processExists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

/** A killed process stays in the process table until its new parent reaps it. */
export async function untilGone(pid: number): Promise<void> {
  const deadline = performance.now() + 15_000;
  while (processExists(pid)) {
    if (performance.now() > deadline) throw new Error(`process ${pid} is still there`);
    await setTimeout(10);
  }
}
