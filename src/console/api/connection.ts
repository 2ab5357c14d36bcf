/**
 * @module
 * The state of the node that served the page, from `GET /readyz`, which needs no token.
 */

import type { Api } from "./api.ts";

export interface ConnectionStatus {
  readonly state: "connecting" | "ready" | "no-quorum" | "removed" | "not-ready" | "lost";
  /** The node's explanation; empty if there is none. */
  readonly detail: string;
}

export interface Readiness {
  readonly ready: boolean;
  /** The checks that fail. */
  readonly checks?: readonly { readonly name: string; readonly detail: string }[];
}

const timeoutMs = 4_000;

/** Never rejects. */
export async function loadConnection(api: Api, signal: AbortSignal): Promise<ConnectionStatus> {
  try {
    const response = await api.send("GET", "/readyz", { signal, timeoutMs });
    const body = await response.json();
    // A gateway's error has no such field.
    return "ready" in body ? connectionOf(body) : { state: "lost", detail: "" };
  } catch {
    return { state: "lost", detail: "" };
  }
}

/** Whether the node has only its own state, which may be outdated. */
export function isLeaderless({ state }: ConnectionStatus): boolean {
  return state === "no-quorum" || state === "removed";
}

export function connectionOf({ ready, checks = [] }: Readiness): ConnectionStatus {
  if (ready) return { state: "ready", detail: "" };
  const removal = checks.find(({ name }) => name === "removed");
  if (removal !== undefined) return { state: "removed", detail: removal.detail };
  const leader = checks.find(({ name }) => name === "leader");
  if (leader !== undefined) return { state: "no-quorum", detail: leader.detail };
  return { state: "not-ready", detail: checks.map(({ detail }) => detail).join("; ") };
}
