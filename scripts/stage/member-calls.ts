/**
 * @module
 * Membership operations as an operator runs them, over HTTP and through the command line.
 */

import { binaryPath } from "../../src/cluster/package-files.ts";
import { Child, type ChildExit } from "./child.ts";

const callMsMax = 40_000;

export interface MemberView {
  readonly id: string;
  readonly role: "voter" | "learner";
  /** The member responded to the leader within an election timeout. */
  readonly healthy: boolean;
}

/** Empty if the request fails. */
export async function listMembers(url: string): Promise<readonly MemberView[]> {
  const response = await fetch(`${url}/cluster/members`, { signal: AbortSignal.timeout(callMsMax) }).catch(() => null);
  if (response?.status !== 200) return [];
  const { members } = (await response.json()) as { readonly members: readonly MemberView[] };
  return members;
}

/** Returns the status, followed by the error code if there is one. */
export async function post(url: string, body: object, timeout?: string): Promise<string> {
  const headers: Record<string, string> = timeout === undefined ? {} : { "balsa-timeout": timeout };
  const response = await fetch(url, {
    method: "POST",
    headers,
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(callMsMax),
  });
  const { code } = (await response.json()) as { readonly code?: string };
  return code === undefined ? `${response.status}` : `${response.status} ${code}`;
}

/** Runs the command line to its end. `env` is added to this process's own variables. */
export function balsa(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<ChildExit> {
  const options = { env: { ...process.env, ...env }, timeoutMs: callMsMax };
  return new Child(process.execPath, [binaryPath(), ...args], options).finish();
}
