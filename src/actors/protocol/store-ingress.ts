/**
 * @module
 * Messages between store and ingress: applied batches, and which generation of the state to read.
 *
 * Limit: results are sent only for commands that this node's ingress proposed, so at most `proposalsInFlightMax`.
 * Changes are sent only within `reportedBytesMaxOf`.
 *
 * The store publishes its progress in shared counters, and sends a message only if an actor waits.
 */

import type { ChunkRow } from "../../kv/rows/history.ts";
import type { MetadataSpace } from "../../kv/rows/keys.ts";
import type { LogIndex, Term } from "../../raft/types.ts";

/** The state is readable at this real path. Sent as the first message, and after each snapshot installation. */
export interface GenerationReady {
  readonly kind: "generationReady";
  readonly generation: number;
  readonly path: string;
  /**
   * Above 0 if an installed snapshot skipped commands. Proposals from terms up to this one then have an unknown
   * outcome.
   */
  readonly overtakenTerm: Term;
}

/** The result of a command that this process proposed, by its sequence number. `result` comes from `resultToWire`. */
export type WireResult = readonly [sequence: number, revision: number, result: readonly unknown[]];

/**
 * A batch is applied and readable. Sent in order of `appliedIndex`. A batch with neither results nor a new term is
 * reported only while ingress signals in the shared counters that it waits for the state (`stateAwaited`).
 */
export interface BatchApplied {
  readonly kind: "batchApplied";
  readonly appliedIndex: LogIndex;
  /** The term of the last applied entry. A proposal accepted in an earlier term that has no result by now is lost. */
  readonly appliedTerm: Term;
  readonly revision: number;
  readonly results: readonly WireResult[];
  /** All changes of the batch, as one complete chunk. It spares watches a read, and may always be left out. */
  readonly changes?: ChunkRow | undefined;
}

/** A token or cache group: its new document, or null if deleted. `index` is the log index of the change. */
export type WireMetadataItem = readonly [
  space: MetadataSpace,
  name: Uint8Array,
  value: Uint8Array | null,
  index: number,
];

/**
 * Changed cluster metadata. Always sent, and before the results of the same batch. The complete metadata is sent when a
 * generation becomes readable.
 */
export interface MetadataChanged {
  readonly kind: "metadataChanged";
  /** Whether `items` is the complete metadata. */
  readonly isComplete: boolean;
  readonly items: readonly WireMetadataItem[];
  /** The index as of which the items are current. */
  readonly appliedIndex: LogIndex;
}

export type StoreToIngress = GenerationReady | BatchApplied | MetadataChanged;

/** Ingress now reads the new generation, and has released all older ones. */
export interface GenerationEntered {
  readonly kind: "generationEntered";
  readonly generation: number;
}

export type IngressToStore = GenerationEntered;
