/**
 * @module
 * What an operator does to the members: requests, and the command line.
 */

import { spawn } from "node:child_process";
import { binaryPath } from "../../src/cluster/package-files.ts";

const callMsMax = 40_000;

export interface MemberView {
  readonly id: string;
  readonly role: "voter" | "learner";
  /** It answered the leader within an election timeout. */
  readonly healthy: boolean;
}

/** Empty when nobody answers. */
export async function listMembers(url: string): Promise<readonly MemberView[]> {
  const answer = await fetch(`${url}/cluster/members`, { signal: AbortSignal.timeout(callMsMax) }).catch(() => null);
  if (answer?.status !== 200) return [];
  const { members } = (await answer.json()) as { readonly members: readonly MemberView[] };
  return members;
}

/** Gives the status, and the code of an error. */
export async function post(url: string, body: object, timeout?: string): Promise<string> {
  const headers: Record<string, string> = timeout === undefined ? {} : { "balsa-timeout": timeout };
  const answer = await fetch(url, {
    method: "POST",
    headers,
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(callMsMax),
  });
  const { code } = (await answer.json()) as { readonly code?: string };
  return code === undefined ? `${answer.status}` : `${answer.status} ${code}`;
}

export interface CommandEnd {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs the command line to its end. `env` is added to this process's own variables. */
export function balsa(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<CommandEnd> {
  const child = spawn(process.execPath, [binaryPath(), ...args], {
    stdio: ["ignore", "pipe", "pipe"],
    timeout: callMsMax,
    killSignal: "SIGKILL",
    env: { ...process.env, ...env },
  });
  const said = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"] as const) {
    child[name].setEncoding("utf8").on("data", (text: string) => {
      said[name] += text;
    });
  }
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code) => resolve({ code, ...said }));
  });
}
