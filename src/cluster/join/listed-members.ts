/**
 * @module
 * The members that a node names at `/status` or `/cluster/members`.
 */

import type { JsonAnswer } from "./http-exchange.ts";

export interface KnownMember {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
}

/** None when nobody has answered, or the answer names none. */
export function membersIn(answer: JsonAnswer | null): readonly KnownMember[] {
  const members = answer?.body["members"];
  return Array.isArray(members) ? members.filter(isMember) : [];
}

function isMember(value: unknown): value is KnownMember {
  if (typeof value !== "object" || value === null) return false;
  const { id, httpAddr, raftAddr } = value as Readonly<Record<string, unknown>>;
  return typeof id === "string" && typeof httpAddr === "string" && typeof raftAddr === "string";
}
