/**
 * @module
 * Builds the body of `GET /status` and the checks of `GET /readyz`.
 */

import type { NodeView } from "../../actors/ingress/context.ts";
import { listMembers, type MemberDescription } from "../../actors/ingress/members/list.ts";
import type { ReadinessCheck } from "../../actors/ingress/request.ts";
import { spaceAlarms } from "../../actors/ingress/writes/storage-full.ts";
import type { IngressConfig } from "../../actors/protocol/config.ts";
import type { LeadershipChanged, MemberHealth, StateMismatch } from "../../actors/protocol/ingress-raft.ts";
import { type Alarm, type AlarmKind, voterAlarms } from "../../actors/protocol/status.ts";
import type { AdvertisedAddresses, InstanceReport } from "../../actors/runtime/context.ts";
import type { SharedCounters } from "../../actors/runtime/shared-counters.ts";
import type { WatchedActor } from "../../actors/runtime/watchdog.ts";
import { clusterVersionOf, incarnationOf } from "../../raft/members/configuration.ts";
import { isStandby } from "../../raft/members/policy.ts";
import type { Configuration, Policy } from "../../raft/types.ts";
import { runningRepairs } from "./repairs.ts";

/** How old the state of a ready node may be, unless slow ticks allow more (`IngressConfig.stateAgeMsMax`). */
const readyAgeMs = 3_000;

/** The fields of `GET /status` that nodes read from each other. */
export interface NodeStatus {
  readonly id: string;
  readonly clusterId: string;
  readonly leader: { readonly id: string; readonly httpAddr: string } | null;
  readonly members: readonly MemberDescription[];
  readonly alarms: readonly Alarm[];
  /** The cluster version. */
  readonly level: number;
  /** Only in a managed cluster, as is `isVoter`. */
  readonly policy?: Policy;
  readonly isVoter?: boolean;
}

export function describeStatus(
  config: IngressConfig,
  counters: SharedCounters,
  node: Readonly<NodeView>,
  details: {
    readonly advertised: AdvertisedAddresses;
    readonly tls: object;
    readonly uptimeMs: number;
    readonly instance?: Pick<InstanceReport, "alarm" | "backupAlarm"> | undefined;
    readonly lagAlarms?: readonly Alarm[];
  },
): NodeStatus & Readonly<Record<string, unknown>> {
  const { advertised, tls, uptimeMs, instance, lagAlarms } = details;
  const { role, term, leaderId, configuration } = node.leadership;
  const leader = leaderId === null ? null : { id: leaderId, httpAddr: configuration.members[leaderId]?.httpAddr ?? "" };
  return {
    id: config.identity.nodeId,
    clusterId: config.identity.clusterId,
    httpAddr: advertised.httpAdvertise,
    raftAddr: advertised.raftAdvertise,
    role,
    term,
    leader,
    commitIndex: counters.get("commitIndex"),
    appliedIndex: counters.get("appliedIndex"),
    lastLogIndex: counters.get("lastLogIndex"),
    snapshotIndex: counters.get("snapshotIndex"),
    revision: counters.get("revisionApplied"),
    compactedRevision: counters.get("compactedRevision"),
    members: listMembers(node.leadership),
    /** Only the leader knows it. */
    progress: node.health.length === 0 ? undefined : node.health.map(describeProgress),
    alarms: listAlarms(node, instance, lagAlarms),
    repairs: runningRepairs(counters),
    uptimeMs: Math.round(uptimeMs),
    /** Omitted if this node has no backup schedule. */
    backupAgeMs: backupAgeMs(counters),
    version: config.version,
    level: clusterVersionOf(configuration),
    ...describePolicy(configuration, config.identity),
    tls,
    settings: sharedSettingsOf(config),
    storage: {
      logBytes: counters.get("logBytes"),
      diskAvailableBytes: counters.get("diskAvailableBytes"),
      diskReserveBytes: counters.get("diskReserveBytes"),
      persistedIndex: counters.get("persistedIndex"),
      stateHash: counters.get("stateHash"),
      historyBytes: counters.get("historyBytes"),
      leases: counters.get("leases"),
      idempotencyKeys: counters.get("sessions"),
      writeSessions: counters.get("writeSessions"),
      incarnation: config.identity.incarnation,
    },
  };
}

/** The settings that should be equal on all nodes. */
function sharedSettingsOf(config: IngressConfig): object {
  const { tokens, tickMs, electionTimeoutTicks, leaseReads, valueBytesMax, historyBytesMax } = config;
  return { tokens, tickMs, electionTimeoutTicks, leaseReads, valueBytesMax, historyBytesMax };
}

/** The alarms in `GET /status` and `GET /metrics`. */
export function listAlarms(
  node: Readonly<Pick<NodeView, "alarms" | "clockAlarm" | "space" | "health" | "leadership">>,
  instance: Pick<InstanceReport, "alarm" | "backupAlarm"> | undefined,
  lagAlarms: readonly Alarm[] = [],
): readonly Alarm[] {
  const alarmIf = (kind: AlarmKind, detail: string | null = null): Alarm[] =>
    detail ? [{ kind, nodes: [], detail }] : [];
  return [
    ...node.alarms.map(describeAlarm),
    ...(node.clockAlarm === null ? [] : [node.clockAlarm]),
    ...spaceAlarms(node.space),
    ...voterAlarms(node.health, node.leadership.configuration.policy !== undefined),
    ...alarmIf("two-clusters", instance?.alarm),
    ...alarmIf("unrestored-backup", instance?.backupAlarm),
    ...lagAlarms,
  ];
}

/** Empty unless the cluster is managed. An earlier data directory may have been a voter under this node's id. */
function describePolicy(
  configuration: Configuration,
  { nodeId, incarnation }: IngressConfig["identity"],
): Pick<NodeStatus, "policy" | "isVoter"> {
  const { policy, voters } = configuration;
  if (policy === undefined) return {};
  return { policy, isVoter: voters.includes(nodeId) && incarnationOf(configuration, nodeId) === incarnation };
}

function describeProgress({ id, fault, lagEntries, lagBytes }: MemberHealth): object {
  return { id, fault, lagEntries, lagBytes };
}

function describeAlarm({ kind, nodes, index }: StateMismatch): Alarm & { readonly index: number } {
  const [leader, member] = nodes;
  const detail = `state hash mismatch at index ${index}: leader ${leader}, follower ${member}. One of them is wrong`;
  return { kind, nodes, index, detail };
}

/** Why `GET /livez` fails. */
export function hangDetail(hung: readonly WatchedActor[]): string {
  return `these actors are hung: ${hung.join(", ")}. Check this node's disk, and restart the node`;
}

/** `nowMs` is on the same clock as raft's `freshAtMs`. */
export function checkReadiness(
  { identity, stateAgeMsMax }: Pick<IngressConfig, "identity" | "stateAgeMsMax">,
  counters: SharedCounters,
  node: Readonly<NodeView>,
  nowMs: number,
): readonly ReadinessCheck[] {
  const { leaderId, configuration, term } = node.leadership;
  const appliedIndex = counters.get("appliedIndex");
  const freshAtMs = counters.get("freshAtMs");
  const ageMs = Math.max(0, Math.ceil(nowMs - freshAtMs));
  return [
    {
      name: "leader",
      ok: leaderId !== null,
      detail: leaderId === null ? withoutLeader(node.leadership) : `${leaderId} leads in term ${term}`,
    },
    checkMember(identity.nodeId, configuration),
    ...checkRemoval(identity.nodeId, node.leadership),
    {
      name: "state",
      ok: node.readable,
      detail: node.readable ? "open" : "the state is not open yet",
    },
    {
      name: "applied",
      // Its own commit index would not do: a follower that lags far behind does not know how far.
      ok: freshAtMs > 0 && ageMs <= Math.max(readyAgeMs, stateAgeMsMax),
      detail:
        freshAtMs === 0
          ? `applied up to ${appliedIndex}, and no leader has confirmed yet that this is new`
          : `applied up to ${appliedIndex}, known to be at most ${ageMs} ms old`,
    },
  ];
}

function withoutLeader({ awaited = "" }: LeadershipChanged): string {
  return awaited === ""
    ? "no leader is known"
    : `this node's disk lacks what it once held: it votes and follows again once ${awaited} has responded, too`;
}

/**
 * A removed node still gets heartbeats for a while, and would serve a stale state. A learner that awaits promotion
 * is not ready either: a caller that waits for three nodes expects three voters.
 */
function checkMember(nodeId: string, configuration: Configuration): ReadinessCheck {
  const { members, voters } = configuration;
  const name = "member";
  // A joining node is confirmed as fresh before it has applied its first configuration.
  if (Object.keys(members).length === 0) return { name, ok: false, detail: "the members are not known yet" };
  const own = Object.hasOwn(members, nodeId) ? members[nodeId] : undefined;
  if (own === undefined) return { name, ok: false, detail: `${nodeId} is not among the members` };
  if (own.standing === "voter" && !voters.includes(nodeId) && !isStandby(configuration, nodeId)) {
    return { name, ok: false, detail: `${nodeId} is a learner still, and is to be promoted` };
  }
  return { name, ok: true, detail: `${nodeId} is a member` };
}

/** Listed only while it fails. After a restart, all that a removed node knows is that its log does not name it. */
function checkRemoval(nodeId: string, { removed, leaderId, configuration }: LeadershipChanged): ReadinessCheck[] {
  const failing = (detail: string): ReadinessCheck[] => [{ name: "removed", ok: false, detail }];
  if (removed) return failing(`${nodeId} was removed from the cluster`);
  const { voters, members } = configuration;
  if (leaderId !== null || voters.length === 0 || Object.hasOwn(members, nodeId)) return [];
  return failing(`${nodeId} was removed from the cluster, unless it is joining and has lost its leader`);
}

/** The age of the newest scheduled backup; null if there is none yet, and undefined without a schedule. */
export function backupAgeMs(counters: SharedCounters): number | null | undefined {
  if (counters.get("backupsScheduled") === 0) return undefined;
  const createdAtMs = counters.get("backupAtMs");
  return createdAtMs === 0 ? null : Math.max(0, Date.now() - createdAtMs);
}
