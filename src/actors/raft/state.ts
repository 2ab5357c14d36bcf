/**
 * @module
 * What the raft actor knows beside its core.
 */

import { assert } from "../../base/errors/assert.ts";
import type { StateMark } from "../../kv/machine/machine.ts";
import type { RaftState } from "../../raft/state.ts";
import {
  type Configuration,
  emptyConfiguration,
  type LogIndex,
  type NodeId,
  type Room,
  type SnapshotMetadata,
  type Term,
} from "../../raft/types.ts";
import type { RaftConfig } from "../protocol/config.ts";
import type {
  LeadershipChanged,
  MemberHealth,
  ProposalAccepted,
  SpaceChanged,
  StateMismatch,
} from "../protocol/ingress-raft.ts";
import type { LogOpened } from "../protocol/raft-log.ts";
import type { StoreOpened } from "../protocol/raft-store.ts";
import type { AdvertisedAddresses } from "../runtime/context.ts";
import type { ApplyReport, MembersResponse } from "../transport/wire/service-message.ts";
import type { SpaceNotice } from "../transport/wire/space-notice.ts";
import { createFreshness, type Freshness } from "./freshness.ts";
import { PackedRuns } from "./packed-runs.ts";
import type { Lag } from "./report/member-lag.ts";

/** Ingress asks under ids from 1; the actor's own asks have ids from here on. */
export const ownReadIdsFrom: number = 2 ** 52;

/** Ingress proposes under ids from 1; what the store proposes has none, since nobody waits for its answer. */
export const ownProposalId = 0;

/** Without reads of clients, this node confirms how fresh it is this often. */
export const ownReadTicks = 2;

export interface Space {
  own: Room;
  /** The last word of each other node, while it says anything. */
  readonly heard: Map<NodeId, { readonly notice: SpaceNotice; ticksLeft: number }>;
  /** What ingress was told last. */
  shown: SpaceChanged;
  /** To whom this node has said who is short, and how long ago; null while nobody is. */
  said: string | null;
  ticksSinceSaid: number;
}

export function createSpace(): Space {
  const shown: SpaceChanged = { kind: "spaceChanged", refusing: false, short: [] };
  return { own: "ample", heard: new Map(), shown, said: null, ticksSinceSaid: 0 };
}

/** How stamps stood to this node's clock when they ended: the least since its term began. */
export interface StampEnds {
  readonly term: Term;
  readonly leastOffsetMs: number;
  /** Ticks since the store was told. */
  readonly untoldTicks: number;
}

/** The state hashes that a node keeps to compare its state with that of other members. */
export interface Comparison {
  /** This node's newest, ascending; as many as `ownMarksMax`. */
  own: readonly StateMark[];
  /** While this node leads: the newest of each other member. */
  readonly heard: Map<NodeId, StateMark>;
  /** While this node leads; one a member. Replaced, never changed. */
  alarms: readonly StateMismatch[];
}

function createComparison(): Comparison {
  return { own: [], heard: new Map(), alarms: [] };
}

/** The leader's record of one member. Times are counted in ticks, so they stand still while the leader is paused. */
export interface MemberRecord {
  silentMs: number;
  /** The member's last report; null before the first one, after it expired, and below level 5. */
  report: ApplyReport | null;
  reportAgeMs: number;
  /** Null while the member is unreachable. */
  lag: Lag | null;
}

export interface Health {
  /** Whether this node's own log or store is hung. */
  isStalled: boolean;
  /** Time since this node last sent its report to the leader, or as leader `published` to ingress. */
  sinceSentMs: number;
  /** Empty unless this node is the leader. */
  readonly records: Map<NodeId, MemberRecord>;
  /** What ingress was sent last. Replaced, never changed. */
  published: readonly MemberHealth[];
}

function createHealth(): Health {
  return { isStalled: false, sinceSentMs: 0, records: new Map(), published: [] };
}

export interface RaftActorState {
  readonly config: RaftConfig;
  /** Null until the ports that were left to the system are known. */
  advertised: AdvertisedAddresses | null;
  /** Null until log and store have said what they hold. */
  core: RaftState | null;
  logOpened: LogOpened | null;
  storeOpened: StoreOpened | null;
  readonly packed: PackedRuns;
  readonly freshness: Freshness;
  readonly comparison: Comparison;
  readonly space: Space;
  readonly health: Health;
  ownReadId: number;
  ticksSinceOwnRead: number;
  appliedIndex: number;
  /** As the board had it at the last turn. */
  applySteps: number;
  /** After the last configuration entry handed to the store. */
  handedOnConfiguration: Configuration;
  newestSnapshot: SnapshotMetadata | null;
  /** Proposals that were accepted, and of which ingress has not heard. */
  accepted: ProposalAccepted[];
  /** Whether `deferralOver` is still to come. */
  isDeferring: boolean;
  /** What ingress was told last. */
  shown: LeadershipChanged | null;
  /** Ingress waits to know the configuration as of this index; null: it does not wait. */
  configurationAwaitedAt: LogIndex | null;
  /** The term in which this node leads, as the store was told; null when it does not. */
  leadingTermShown: Term | null;
  /** Null until this node leads. */
  stampEnds: StampEnds | null;
  logBytes: number;
  /** The least that it had since the last snapshot was made: what a snapshot does not free. */
  logBytesLeast: number;
  snapshotBytes: number;
  /** As last seen on the board. */
  logAllowanceBytes: number;
  snapshotUnderWay: boolean;
  /** The newest snapshot transfer to each peer that has not ended, by its number. */
  readonly transfers: Map<NodeId, number>;
  lastTransfer: number;
  /** Of the process that spoke last as the present leader, when that is another node. */
  leaderIncarnation: string;
  /** The latest list of members that another node reported (`revoked-peers.ts`), and when one may be requested again. */
  newestMembers: MembersResponse | null;
  nextMembersRequestMs: number;
  /** When each member was heard last. */
  readonly heardAtMs: Map<NodeId, number>;
  /** Asks of ingress that wait for the leader's answer, by id: ticks left. */
  readonly inspections: Map<number, number>;
}

export function createRaftActor(config: RaftConfig): RaftActorState {
  return {
    config,
    advertised: areKnown(config.addresses) ? config.addresses : null,
    core: null,
    logOpened: null,
    storeOpened: null,
    packed: new PackedRuns({ runsMax: 256, bytesMax: 8 * 1024 * 1024 }),
    freshness: createFreshness(),
    comparison: createComparison(),
    space: createSpace(),
    health: createHealth(),
    ownReadId: ownReadIdsFrom,
    // Due at the first tick: until it is confirmed how fresh this node is, it is not ready.
    ticksSinceOwnRead: ownReadTicks,
    appliedIndex: 0,
    applySteps: 0,
    handedOnConfiguration: emptyConfiguration,
    newestSnapshot: null,
    accepted: [],
    isDeferring: false,
    shown: null,
    configurationAwaitedAt: null,
    leadingTermShown: null,
    stampEnds: null,
    logBytes: 0,
    logBytesLeast: 0,
    snapshotBytes: 0,
    logAllowanceBytes: 0,
    snapshotUnderWay: false,
    transfers: new Map(),
    lastTransfer: 0,
    leaderIncarnation: "",
    newestMembers: null,
    nextMembersRequestMs: 0,
    heardAtMs: new Map(),
    inspections: new Map(),
  };
}

function areKnown({ httpAdvertise, raftAdvertise }: AdvertisedAddresses): boolean {
  return !httpAdvertise.endsWith(":0") && !raftAdvertise.endsWith(":0");
}

/** The core, where only a started actor can be. */
export function startedCore(state: RaftActorState): RaftState {
  assert(state.core !== null, "log and store open before anything is asked of them");
  return state.core;
}
