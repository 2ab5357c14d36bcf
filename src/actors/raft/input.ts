/**
 * @module
 * The raft actor's inputs and effects: its contract with the thread or test that steps it.
 */

import type { PeerContact } from "../../raft/input.ts";
import type { Message } from "../../raft/message.ts";
import type { Configuration, LogIndex, NodeId, SnapshotMetadata } from "../../raft/types.ts";
import type { IngressToRaft, RaftToIngress } from "../protocol/ingress-raft.ts";
import type { LogToRaft, RaftToLog } from "../protocol/raft-log.ts";
import type { RaftToStore, StoreToRaft } from "../protocol/raft-store.ts";
import type { AdvertisedAddresses } from "../runtime/context.ts";
import type { ServiceMessage } from "../transport/wire/service-message.ts";

/** A message from a peer's core, with its entries' original bytes, which are passed on unchanged. */
export interface FromPeer {
  readonly kind: "fromPeer";
  readonly message: Message;
  readonly entries: Uint8Array | undefined;
  /** The sender's incarnation. */
  readonly incarnation: string;
  /** The highest cluster version that the sender supports. */
  readonly clusterVersionMax: number;
}

/** The clock and the shared counters, sampled at the start of a step. */
export interface StepSample {
  /** Monotonic time. */
  readonly nowMs: number;
  /** The wall clock, in whole milliseconds since 1970. Only the expiry of keys depends on it. */
  readonly wallMs: number;
  /**
   * At least this much is applied. It may lag behind the store, and a snapshot's index appears here before its message.
   */
  readonly appliedIndex: LogIndex;
  /** Increases while the store works on a large command. */
  readonly applySteps: number;
  /** The changes of keys that the store has executed. It may include one batch beyond `appliedIndex`. */
  readonly keyChanges?: number;
  /** Whether a client of this node waits for the state to advance. */
  readonly stateAwaited: boolean;
  /** The number of leases in the state. */
  readonly leases: number;
  /** How large the log may grow before a snapshot is worth its cost. */
  readonly logAllowanceBytes: number;
  /** The cost of writing or installing a snapshot. 0 or omitted if unknown. */
  readonly snapshotCost?: number;
  /** The size of the largest snapshot file. 0 or omitted if unknown. */
  readonly largestSnapshotBytes?: number;
  /** See `RaftState.changesPerEntry`. */
  readonly changesPerEntry?: number;
  /** Set with each tick, if the history may be shortened for newcomers. */
  readonly history?: HistorySample | undefined;
}

export interface HistorySample {
  readonly bytes: number;
  /** The oldest revision that this node's readers need; without any, its current one. */
  readonly neededRevision: number;
}

export type RaftActorInput =
  | { readonly kind: "fromLog"; readonly message: LogToRaft }
  | { readonly kind: "fromStore"; readonly message: StoreToRaft }
  | { readonly kind: "fromIngress"; readonly message: IngressToRaft }
  | FromPeer
  | {
      readonly kind: "serviceFromPeer";
      readonly from: NodeId;
      readonly incarnation: string;
      readonly message: ServiceMessage;
    }
  | PeerContact
  | { readonly kind: "peerUnreachable"; readonly peer: NodeId }
  | { readonly kind: "peerDisconnected"; readonly peer: NodeId }
  /** `transfer` as in `SendSnapshot`. */
  | { readonly kind: "snapshotSent"; readonly to: NodeId; readonly transfer: number; readonly delivered: boolean }
  /** This node's advertised addresses, which are known late if the system chose a port. */
  | { readonly kind: "addressed"; readonly advertised: AdvertisedAddresses }
  | { readonly kind: "clusterVersionLimit"; readonly version: number }
  /** This node's log or store is hung, or works again. */
  | { readonly kind: "stallChanged"; readonly isStalled: boolean }
  /** See `RaftActorEffects.measuresCpu`. */
  | { readonly kind: "cpuMeasured"; readonly share: number }
  /** Transfers leadership to the best successor, because this node is about to stop. */
  | { readonly kind: "handOver" }
  /** The process exits without stopping the node. */
  | { readonly kind: "exiting" }
  /** See `RaftActorEffects.startsDeferral`. */
  | { readonly kind: "deferralOver" }
  | { readonly kind: "tick" };

/** The longest that entries or a round for reads wait for a follower which the quorum does not need, in milliseconds. */
export const deferralMs = 20;

/** A message to a peer's core; `entries` are those of an AppendEntries, packed. */
export interface ToPeer {
  readonly message: Message;
  readonly entries: Uint8Array | undefined;
}

/**
 * Streams `snapshot` to a peer, then sends `message`. The result is a `snapshotSent` input with the same `transfer`.
 */
export interface SendSnapshot {
  readonly to: NodeId;
  /** A unique id. A superseded transfer also reports its end, which must not be mistaken for that of its successor. */
  readonly transfer: number;
  readonly message: Message;
  readonly snapshot: SnapshotMetadata;
}

export interface RaftActorEffects {
  readonly toIngress: RaftToIngress[];
  readonly toLog: RaftToLog[];
  readonly toStore: RaftToStore[];
  readonly toPeers: ToPeer[];
  readonly serviceToPeers: { readonly to: NodeId; readonly message: ServiceMessage }[];
  readonly sendSnapshots: SendSnapshot[];
  /** Debug lines for the node's log. */
  readonly notes: string[];
  /** The configuration whose members to connect to, if it has changed. */
  peers: Configuration | null;
  /** Whether something was deferred for a follower. The owner then sends `deferralOver` after `deferralMs`. */
  startsDeferral: boolean;
  /** Whether the owner must measure how much of a core this process gets, and then send `cpuMeasured`. */
  measuresCpu: boolean;
}

export function noEffects(): RaftActorEffects {
  return {
    toIngress: [],
    toLog: [],
    toStore: [],
    toPeers: [],
    serviceToPeers: [],
    sendSnapshots: [],
    notes: [],
    peers: null,
    startsDeferral: false,
    measuresCpu: false,
  };
}
