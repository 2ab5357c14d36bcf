/**
 * @module
 * What the components of the ingress actor share: its limits, the node's status, and the outbox.
 */

import { clusterVersionMin } from "../../storage/format/cluster-version.ts";
import type {
  ClockAlarm,
  LeadershipChanged,
  MemberHealth,
  RoundTrip,
  SpaceChanged,
  StateMismatch,
} from "../protocol/ingress-raft.ts";
import type { IngressOutbox } from "./outbox.ts";
import type { Waits } from "./waits.ts";
import type { GroupCommitLimits } from "./writes/group-commit.ts";

export interface IngressLimits {
  readonly nodeId: string;
  readonly origin: number;
  /** Maximum requests that wait for a response; more are rejected. */
  readonly pendingRequestsMax: number;
  /** Maximum commands that were proposed to raft and are not applied yet; more are queued here. */
  readonly proposalsInFlightMax: number;
  /** Maximum bytes of encoded commands that wait for a response; more are rejected. */
  readonly pendingBytesMax: number;
  /** Maximum bytes of proposed commands with an undecided outcome. At this limit nothing more is proposed. */
  readonly proposedBytesMax: number;
  /**
   * A write that is queued behind others for this long, while raft accepts writes, is rejected: a late response is
   * useless.
   */
  readonly queuedMsMax: number;
  /** Maximum bytes of commands in one proposal. A proposal always has at least one command. */
  readonly batchBytesMax: number;
  /** How long commands wait for others before they are proposed. */
  readonly groupCommit: GroupCommitLimits;
  /** Whether lease reads are enabled. If not, they run as linearizable reads. */
  readonly leaseReads: boolean;
  /**
   * At a bootstrap node: the number of peers that it was given. It serves no data requests until enough have joined.
   */
  readonly peersAwaited: number;
  /** No write is proposed below this cluster version. */
  readonly clusterVersionMin: number;
}

/** The node's status, as every component of the actor sees it during a step. */
export interface NodeView {
  nowMs: number;
  appliedIndex: number;
  revision: number;
  /** The term of the last entry that is known to be applied. */
  appliedTerm: number;
  /** Whether the state can be read. */
  readable: boolean;
  leadership: LeadershipChanged;
  /** State mismatches of members that this node has detected as leader. */
  alarms: readonly StateMismatch[];
  clockAlarm: ClockAlarm | null;
  space: SpaceChanged;
  /** Empty unless this node is the leader. */
  health: readonly MemberHealth[];
  roundTrips: readonly RoundTrip[];
}

export interface IngressContext {
  readonly limits: IngressLimits;
  readonly node: NodeView;
  readonly out: IngressOutbox;
  readonly waits: Waits;
}

// The limits of the ingress actor that are not configurable.

const kibibyte = 1024;
const mebibyte = 1024 * 1024;

interface IngressDefaults
  extends Omit<IngressLimits, "nodeId" | "origin" | "pendingRequestsMax" | "proposalsInFlightMax"> {
  readonly inputsPerStepMax: number;
  readonly tickMs: number;
  /** How long pending requests have to finish when the node stops. */
  readonly stopGraceMs: number;
}

export const ingressDefaults: IngressDefaults = {
  inputsPerStepMax: 4096,
  tickMs: 50,
  stopGraceMs: 3000,
  pendingBytesMax: 16 * mebibyte,
  proposedBytesMax: 4 * mebibyte,
  queuedMsMax: 1_000,
  batchBytesMax: 2 * mebibyte,
  groupCommit: {
    writersMin: 4,
    share: 0.45,
    commandsMax: 128,
    bytesMax: 128 * kibibyte,
    behindMsMax: 10,
    returnMsMax: 2,
  },
  leaseReads: false,
  peersAwaited: 0,
  clusterVersionMin,
};
