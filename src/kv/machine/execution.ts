/**
 * @module
 * The context in which commands execute, and their outcome.
 */

import type { ClusterTime } from "../../raft/types.ts";
import type { Principal } from "../command.ts";
import { type MachineLimits, replacementLimitClusterVersion } from "../limits.ts";
import type { MetadataTable } from "../metadata.ts";
import type { Result } from "../result.ts";
import type { Steps } from "../rows/steps.ts";
import type { ResultCodec } from "./idempotency.ts";
import type { StagedBatch } from "./staged-batch.ts";
import type { WriteSessions } from "./write-session.ts";

/** The context of one batch. The mutable fields advance with each entry. */
export interface Execution {
  readonly batch: StagedBatch;
  readonly writeSessions: WriteSessions;
  readonly metadata: MetadataTable;
  readonly codec: ResultCodec;
  readonly limits: MachineLimits;
  /** The number of keys read or changed between two yields. */
  readonly itemsPerStep: number;
  /** The log index of the current entry. */
  index: number;
  time: ClusterTime;
  /** The cluster time of the first entry in the current entry's term. */
  termStartTime: ClusterTime;
  /** The cluster version at the current command. */
  clusterVersion: number;
  /** The token that owns the leases which the command grants; undefined when they get no owner. */
  leaseOwner: Principal | undefined;
  /** The revision that the command gets if it changes keys. */
  revision: number;
  compactedRevision: number;
}

export interface ExecutionOutcome {
  readonly result: Result;
  /** Whether the command changed keys, and so uses up the revision. */
  readonly changed: boolean;
}

/** Stages the changes of a prepared command, at once or in steps. */
export type Staging = () => ExecutionOutcome | Steps<ExecutionOutcome>;

/** Runs a `Staging` to completion. */
export function* runStaging(staging: Staging): Steps<ExecutionOutcome> {
  const outcome = staging();
  return "result" in outcome ? outcome : yield* outcome;
}

export function unchanged(result: Result): Staging {
  return () => ({ result, changed: false });
}

/** Whether the command must be rejected, because its puts replace values of this total size. */
export function replacesTooMuch({ clusterVersion, limits }: Execution, replacedBytes: number): boolean {
  return clusterVersion >= replacementLimitClusterVersion && replacedBytes > limits.replacedBytesMax;
}

/** Whether enough changes were staged since the last yield to yield again. */
export function shouldYield(ordinal: number, itemsPerStep: number): boolean {
  return ordinal > 0 && ordinal % itemsPerStep === 0;
}
