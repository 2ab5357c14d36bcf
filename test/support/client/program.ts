/**
 * @module
 * Small programs that use the client in a process of their own: what keeps one running, and what ends it.
 */

import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";

/** A program that a failed test leaves behind is ended then. */
const endMsMax = 30_000;

export interface ProgramEnd {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Program {
  readonly child: ChildProcessWithoutNullStreams;
  /** What it has printed so far. */
  printed(): string;
  readonly end: Promise<ProgramEnd>;
}

/** Runs a program to its end; see `startProgram`. */
export async function runProgram(endpoint: string, body: string): Promise<ProgramEnd> {
  return await startProgram(endpoint, body).end;
}

/** Starts the body of an ES module that has `BalsaClient`, `client` (for this endpoint) and `once`. */
export function startProgram(endpoint: string, body: string): Program {
  const entry = new URL("../../../src/client/index.js", import.meta.url);
  const source = `import { once } from "node:events";
import { BalsaClient } from ${JSON.stringify(entry.href)};
const client = new BalsaClient({ endpoints: [${JSON.stringify(endpoint)}], timeoutMs: 5000 });
${body}`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", source], { timeout: endMsMax });
  let [stdout, stderr] = ["", ""];
  child.stdout.on("data", (chunk: Buffer) => {
    stdout += chunk.toString();
  });
  child.stderr.on("data", (chunk: Buffer) => {
    stderr += chunk.toString();
  });
  const end = new Promise<ProgramEnd>((resolve) => {
    child.on("close", (code) => resolve({ code, stdout, stderr }));
  });
  return { child, printed: () => stdout, end };
}
