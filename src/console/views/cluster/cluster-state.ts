/**
 * @module
 * Combines the members' own statuses, from `GET /cluster/status`, into one state of the cluster.
 */

export interface StatusAlarm {
  readonly kind: string;
  readonly nodes: readonly string[];
  readonly detail: string;
}

/** The leader's view of a member. */
interface Progress {
  readonly id: string;
  readonly fault: string | null;
}

/** `GET /status`. A node that waits for its resync has no term or positions. */
export interface StatusBody {
  readonly role: "leader" | "follower" | "preCandidate" | "candidate" | "repairing";
  readonly leader: { readonly id: string } | null;
  readonly members: readonly { readonly id: string; readonly role: "voter" | "learner" }[];
  readonly version: string;
  readonly term?: number;
  readonly lastLogIndex?: number;
  readonly commitIndex?: number;
  readonly appliedIndex?: number;
  readonly revision?: number;
  readonly uptimeMs?: number;
  readonly progress?: readonly Progress[];
  readonly alarms?: readonly StatusAlarm[];
  readonly repairs?: readonly { readonly kind: string; readonly detail: string }[];
}

export interface MemberReport {
  readonly id: string;
  readonly httpAddr: string;
  readonly status?: StatusBody;
  readonly error?: { readonly kind: "stopped" | "silent" | "failed"; readonly detail: string };
}

export interface ClusterReport {
  readonly id: string;
  readonly members: readonly MemberReport[];
}

export type NodeRole = StatusBody["role"] | "learner" | "stopped" | "silent" | "failed";

/**
 * A node's link to the leader. `none`: it leads, or no node does. `connecting`: it does not follow the leader, which is
 * `cut` if it lasts. `unknown`: neither end reports on it. `behind`: it was in sync, and has not halved its lag in any poll since.
 */
export type Link = "none" | "in-sync" | "behind" | "catching-up" | "snapshot" | "connecting" | "cut" | "unknown";

export interface ShownNode extends MemberReport {
  readonly role: NodeRole;
  readonly isVoter: boolean;
  /** Its status, or the last one that this page saw. That may be of any age, so it is never shown. */
  readonly known: StatusBody | undefined;
  /**
   * Committed entries that it has not applied; undefined unless it reports its position now. The leader's figure would
   * not do: it is the whole log for a member that has acknowledged nothing to this leader.
   */
  readonly lag: number | undefined;
  readonly link: Link;
}

export interface ClusterState {
  readonly atMs: number;
  /** The node that responded. */
  readonly selfId: string;
  readonly nodes: readonly ShownNode[];
  readonly leaderId: string | null;
  /** The highest values that any node has reported. */
  readonly term: number;
  readonly commitIndex: number;
  readonly revision: number;
  /** Whether entries were committed since the previous state. */
  readonly isCommitting: boolean;
  /** Since when this page has seen no leader; undefined while there is one. */
  readonly leaderlessSinceMs: number | undefined;
  /** How many of the newest entries the picture shows. It does not shrink during a catch-up, so progress is visible. */
  readonly span: number;
}

/** The number of cells in the picture of a log. */
export const logCells = 20;
/** A node that has run for less than this may not have heard from the leader yet. */
const startMs = 5_000;

export function nextState(previous: ClusterState | undefined, report: ClusterReport, atMs: number): ClusterState {
  const statusOf = (id: string | null): StatusBody | undefined => report.members.find((it) => it.id === id)?.status;
  const leaderId = leaderOf(report.members);
  const leader = leaderId === null ? undefined : { id: leaderId, status: statusOf(leaderId) };
  // A node that has missed its removal still lists itself.
  const isRemoved = leader?.status?.members.every(({ id }) => id !== report.id) === true;
  const members = report.members
    .filter(({ id }) => !isRemoved || id !== report.id)
    .map((member) => {
      const before = previous?.nodes.find(({ id }) => id === member.id);
      return { member, before, known: member.status ?? before?.known };
    });
  const highest = (field: "term" | "commitIndex" | "revision"): number =>
    Math.max(0, ...members.map(({ known }) => known?.[field] ?? 0));
  const commitIndex = highest("commitIndex");
  const nodes = members.map(({ member, before, known }): ShownNode => {
    const isVoter = !isLearner(leader?.status ?? statusOf(report.id), member.id);
    const applied = member.status?.appliedIndex;
    const role = member.status?.role ?? member.error?.kind ?? "failed";
    return {
      ...member,
      role: role === "follower" && !isVoter ? "learner" : role,
      isVoter,
      known,
      lag: applied === undefined ? undefined : Math.max(0, commitIndex - applied),
      link: linkOf(member, leader, before, previous?.commitIndex ?? 0),
    };
  });
  return {
    atMs,
    selfId: report.id,
    nodes,
    leaderId,
    term: highest("term"),
    commitIndex,
    revision: highest("revision"),
    isCommitting: previous !== undefined && commitIndex > previous.commitIndex,
    leaderlessSinceMs: leaderId === null ? (previous?.leaderlessSinceMs ?? atMs) : undefined,
    span: Math.min(commitIndex, spanOf(nodes, previous?.span ?? 0)),
  };
}

function spanOf(nodes: readonly ShownNode[], previousSpan: number): number {
  const isBehind = nodes.some(({ link, lag = 0 }) => link !== "in-sync" && link !== "none" && lag > logCells);
  // Under load, every node trails by the entries in flight. They get a part of the picture, not all of it.
  const lags = nodes.map(({ link, role, lag = 0 }) => (link === "in-sync" || role === "leader" ? 4 * lag : lag));
  return Math.max(logCells, isBehind ? previousSpan : 0, ...lags);
}

/**
 * The leader of the highest term that has one: a deposed leader may not know it yet. A node that does not respond to
 * HTTP still leads if a voter follows it. Learners do not count.
 */
function leaderOf(members: readonly MemberReport[]): string | null {
  const claims = members.flatMap(({ id, status }) => {
    const named = members.find((member) => member.id === status?.leader?.id);
    if (status === undefined || named === undefined || named.error?.kind === "stopped") return [];
    const leads = named.status === undefined ? !isLearner(status, id) : named.status.role === "leader";
    return leads ? { id: named.id, term: status.term ?? 0 } : [];
  });
  return claims.toSorted((a, b) => b.term - a.term)[0]?.id ?? null;
}

function isLearner(status: StatusBody | undefined, id: string): boolean {
  return status?.members.find((member) => member.id === id)?.role === "learner";
}

function progressOf(leader: StatusBody | undefined, id: string): Progress | undefined {
  return leader?.progress?.find((member) => member.id === id);
}

/** The statuses are not simultaneous, so a node is behind only if it lacks what the previous state had committed. */
function linkOf(
  { id, status, error }: MemberReport,
  leader: { readonly id: string; readonly status: StatusBody | undefined } | undefined,
  before: ShownNode | undefined,
  committedBefore: number,
): Link {
  if (leader === undefined || leader.id === id) return "none";
  const isUnreachable = progressOf(leader.status, id)?.fault === "unreachable";
  if (status === undefined) return error?.kind === "stopped" || isUnreachable ? "cut" : "unknown";
  if (status.leader?.id !== leader.id || isUnreachable) {
    const isStarting = (status.uptimeMs ?? 0) < startMs;
    return !isStarting && (before?.link === "connecting" || before?.link === "cut") ? "cut" : "connecting";
  }
  if (status.repairs?.some(({ kind }) => kind === "snapshot-install") === true) return "snapshot";
  const { appliedIndex = 0 } = status;
  if (appliedIndex >= committedBefore) return "in-sync";
  const hasGained = committedBefore - appliedIndex < (before?.lag ?? 0) / 2;
  return before?.link === "in-sync" || (before?.link === "behind" && !hasGained) ? "behind" : "catching-up";
}

export type Health = "healthy" | "degraded" | "electing" | "no-quorum";

export interface Quorum {
  readonly voters: number;
  readonly needed: number;
  /** The voters that are stopped, do not respond, are cut off from the leader, or wait for a resync. */
  readonly missing: readonly string[];
}

export function quorumOf({ nodes }: ClusterState): Quorum {
  const voters = nodes.filter(({ isVoter }) => isVoter);
  const missing = voters.filter(
    ({ role, link }) => link === "cut" || role === "stopped" || role === "silent" || role === "repairing",
  );
  return { voters: voters.length, needed: Math.floor(voters.length / 2) + 1, missing: missing.map(({ id }) => id) };
}

export function healthOf(state: ClusterState): Health {
  const { voters, needed, missing } = quorumOf(state);
  if (state.leaderId === null) return voters - missing.length < needed ? "no-quorum" : "electing";
  const isFaulty = ({ link, status }: ShownNode): boolean => link === "cut" || (status?.alarms ?? []).length > 0;
  return missing.length > 0 || state.nodes.some(isFaulty) ? "degraded" : "healthy";
}
