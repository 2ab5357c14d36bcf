/**
 * @module
 * What reaches the raft actor and what it wants done: its contract with the thread that pumps it, or with a
 * test that steps it.
 */

import type { Message } from "../../raft/message.ts";
import type { Configuration, LogIndex, NodeId, SnapshotMetadata } from "../../raft/types.ts";
import type { IngressToRaft, RaftToIngress } from "../protocol/ingress-raft.ts";
import type { LogToRaft, RaftToLog } from "../protocol/raft-log.ts";
import type { RaftToStore, StoreToRaft } from "../protocol/raft-store.ts";
import type { AdvertisedAddresses } from "../runtime/context.ts";
import type { ServiceMessage } from "../transport/wire/service-message.ts";

/** A message of a peer's core, and the bytes of its entries as they came, to go on unchanged. */
export interface FromPeer {
  readonly kind: "fromPeer";
  readonly message: Message;
  readonly entries: Uint8Array | undefined;
  /** Of the process that sent it. */
  readonly incarnation: string;
  /** The highest level that it reads. */
  readonly levelMax: number;
}

/** What the owner sees when a turn begins. */
export interface Seen {
  /** Monotonic. */
  readonly nowMs: number;
  /** The board's: at least this much is applied. It may only ever lag behind the store, and a snapshot's comes here before its message. */
  readonly appliedIndex: LogIndex;
  /** The board's: moves while the store works on a large command. */
  readonly applySteps: number;
  /** The board's: a client of this node waits for the state to move. */
  readonly stateAwaited: boolean;
  /** The board's: how many leases the state holds. */
  readonly leases: number;
  /** The board's: how large the log may grow before a snapshot is worth its cost. */
  readonly logAllowanceBytes: number;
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
  | { readonly kind: "peerUnreachable"; readonly peer: NodeId }
  | { readonly kind: "peerDisconnected"; readonly peer: NodeId }
  /** `transfer` as in `SendSnapshot`. */
  | { readonly kind: "snapshotSent"; readonly to: NodeId; readonly transfer: number; readonly delivered: boolean }
  /** Where others reach this node: known later than the rest when a port was left to the system. */
  | { readonly kind: "addressed"; readonly advertised: AdvertisedAddresses }
  /** This node's log or store is hung, or works again. */
  | { readonly kind: "stallChanged"; readonly isStalled: boolean }
  /** Hand leadership to the best successor: this node is about to stop. */
  | { readonly kind: "handOver" }
  /** See `RaftActorEffects.beginsDeferral`. */
  | { readonly kind: "deferralOver" }
  | { readonly kind: "tick" };

/** The longest that entries or a round for reads wait for a follower which the quorum does not need, in milliseconds. */
export const deferralMs = 20;

/** A message to a peer's core; `entries` are those of an AppendEntries, packed. */
export interface ToPeer {
  readonly message: Message;
  readonly entries: Uint8Array | undefined;
}

/** Stream `snapshot` to a peer, then `message`; answered by `snapshotSent` with the same number. */
export interface SendSnapshot {
  readonly to: NodeId;
  /** Never used twice: a transfer that a newer one has replaced ends too, and must not be taken for that one. */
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
  /** For the log, at its lowest level. */
  readonly notes: string[];
  /** Who there is to be connected with, when that has changed. */
  peers: Configuration | null;
  /** Something waits for a follower from now on: answered by `deferralOver` after `deferralMs`. */
  beginsDeferral: boolean;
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
    beginsDeferral: false,
  };
}
