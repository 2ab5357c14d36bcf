/**
 * @module
 * The members as `GET /cluster/members` and `GET /status` show them.
 *
 * A request for the list of members waits at most a second for the node to catch up, so its response may be stale.
 */

import { isStandby } from "../../../raft/members/policy.ts";
import type { LeadershipChanged, MemberProgress } from "../../protocol/ingress-raft.ts";

export interface MemberDescription {
  readonly id: string;
  readonly httpAddr: string;
  readonly raftAddr: string;
  readonly role: "voter" | "learner";
  readonly leader: boolean;
  /** Set for a learner that becomes a voter once it has caught up. */
  readonly joining?: true;
  /** Set for a joining learner of a managed cluster that also waits for a voter's slot. */
  readonly standby?: true;
  /** Set for a member of a managed cluster that is dropped as soon as the policy allows it. */
  readonly leaving?: true;
}

export interface InspectedMember extends MemberDescription {
  /** Null if no leader responded. */
  readonly matchIndex: number | null;
  readonly healthy: boolean;
}

/** The body of the outcome of a `members` request. */
export interface MemberList {
  readonly members: readonly InspectedMember[];
}

export function listMembers(leadership: LeadershipChanged): readonly MemberDescription[] {
  return Object.keys(leadership.configuration.members)
    .sort()
    .map((id) => describeMember(leadership, id));
}

/** `id` must be a member. */
export function describeMember({ configuration, leaderId }: LeadershipChanged, id: string): MemberDescription {
  const member = configuration.members[id];
  const votes = configuration.voters.includes(id);
  return {
    id,
    httpAddr: member?.httpAddr ?? "",
    raftAddr: member?.raftAddr ?? "",
    role: votes ? "voter" : "learner",
    leader: id === leaderId,
    ...(!votes && member?.standing === "voter" ? { joining: true } : {}),
    ...(isStandby(configuration, id) ? { standby: true } : {}),
    ...(member?.standing === "leaving" ? { leaving: true } : {}),
  };
}

export function describeMembers(
  leadership: LeadershipChanged,
  progress: readonly MemberProgress[],
): readonly InspectedMember[] {
  const progressOf = new Map(progress.map((one) => [one.id, one]));
  return listMembers(leadership).map((member) => {
    const reported = progressOf.get(member.id);
    return { ...member, matchIndex: reported?.matchIndex ?? null, healthy: reported?.healthy ?? false };
  });
}
