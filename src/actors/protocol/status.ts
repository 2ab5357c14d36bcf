/**
 * @module
 * What the actors and main share to report a node's status: voter alarms, repairs and role numbers.
 * `GET /status`, the metrics and the log use the same words for them.
 */

import type { NodeId, Role } from "../../raft/types.ts";
import { type MemberFault, type MemberHealth, memberFaults } from "./ingress-raft.ts";

const clusterAlarmKinds = [
  "state-mismatch",
  "clock-skew",
  "storage-full",
  "two-clusters",
  "unrestored-backup",
  "backup-lag",
] as const;

export type AlarmKind = (typeof clusterAlarmKinds)[number] | `voter-${MemberFault}`;

/** `GET /metrics` has a sample for each. */
export const alarmKinds: readonly AlarmKind[] = [
  ...clusterAlarmKinds,
  ...memberFaults.map((fault) => `voter-${fault}` as const),
];

/** An entry of `alarms` in `GET /status`. Some kinds have further fields. */
export interface Alarm {
  readonly kind: AlarmKind;
  readonly nodes: readonly NodeId[];
  /** What is wrong, and what to do about it. */
  readonly detail: string;
}

export interface VoterAlarm extends Alarm {
  readonly kind: `voter-${MemberFault}`;
  readonly nodes: readonly [NodeId];
}

/** A learner raises no alarm, because no quorum depends on it. */
export function voterAlarms(members: readonly MemberHealth[], isManaged: boolean): readonly VoterAlarm[] {
  return members.flatMap((member): VoterAlarm[] => {
    const { id, isVoter, fault } = member;
    if (!isVoter || fault === null) return [];
    return [{ kind: `voter-${fault}`, nodes: [id], detail: detailOf(member, fault, riskOf(members), isManaged) }];
  });
}

/** What to do about a member that will not return. */
function lostMemberAdvice(id: string, isManaged: boolean): string {
  return isManaged
    ? "If it is lost for good, start a new instance, which takes its place"
    : `If it is lost for good, run: balsa member replace ${id}, or balsa member remove ${id}`;
}

function riskOf(members: readonly MemberHealth[]): string {
  const voters = members.filter(({ isVoter }) => isVoter);
  const spare = voters.filter(({ fault }) => fault === null).length - (Math.floor(voters.length / 2) + 1);
  if (spare < 0) return "so the cluster has no healthy majority";
  return spare === 0 ? "so one more failure stops the cluster" : `so ${spare + 1} more failures stop the cluster`;
}

function detailOf(
  { id, lagEntries, lagBytes }: MemberHealth,
  fault: MemberFault,
  risk: string,
  isManaged: boolean,
): string {
  switch (fault) {
    case "unreachable":
      return `the voter ${id} does not respond, ${risk}. Start it, or check its network. ${lostMemberAdvice(id, isManaged)}`;
    case "stalled":
      return `the log or the store of the voter ${id} makes no progress, ${risk}. Check its disk, and restart it`;
    case "lagging":
      return (
        `the voter ${id} is lagging by ${lagEntries} entries (at least ${lagBytes} bytes), ${risk}. Check its disk, ` +
        "processor and network, or write less until it has caught up"
      );
  }
}

/** The kinds of repair that `GET /status` and `GET /metrics` show while they run. */
export const repairKinds = ["resync", "rollback-check", "snapshot-install"] as const;

export interface Repair {
  readonly kind: (typeof repairKinds)[number];
  readonly detail: string;
}

export const repairMetric = {
  name: "balsa_repair_running",
  help: "1 while this node runs a repair of that kind",
} as const;

/** How the shared counters encode a role. */
export const roleNumbers: Readonly<Record<Role, number>> = { follower: 0, preCandidate: 1, candidate: 2, leader: 3 };
