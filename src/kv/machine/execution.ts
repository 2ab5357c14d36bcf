/**
 * @module
 * What commands are executed with, and what comes of them.
 */

import type { ClusterTime } from "../../raft/types.ts";
import type { Principal } from "../command.ts";
import type { MachineLimits } from "../limits.ts";
import type { Result } from "../result.ts";
import type { Steps } from "../rows/steps.ts";
import type { SettingTable } from "../setting.ts";
import type { ResultCodec } from "./idempotency.ts";
import type { StagedBatch } from "./staged-batch.ts";
import type { WriteSessions } from "./write-session.ts";

/** What commands are executed with. One a batch; what belongs to an entry moves on with it. */
export interface Execution {
  readonly batch: StagedBatch;
  readonly writeSessions: WriteSessions;
  readonly settings: SettingTable;
  readonly codec: ResultCodec;
  readonly limits: MachineLimits;
  /** Keys that are looked at or changed between two rests. */
  readonly itemsPerStep: number;
  /** Of the entry. */
  index: number;
  time: ClusterTime;
  /** Of the first entry of its term. */
  termStartTime: ClusterTime;
  /** The token that owns the leases which the command grants; undefined when they get no owner. */
  leaseOwner: Principal | undefined;
  /** The revision that the command takes if it changes keys. */
  revision: number;
  compactedRevision: number;
}

export interface ExecutionOutcome {
  readonly result: Result;
  /** Whether it takes the revision. */
  readonly changed: boolean;
}

/** Makes the changes of a command that has been looked at: at once, or in steps. */
export type Staging = () => ExecutionOutcome | Steps<ExecutionOutcome>;

/** Makes them to the end. */
export function* staged(staging: Staging): Steps<ExecutionOutcome> {
  const made = staging();
  return "result" in made ? made : yield* made;
}

export function unchanged(result: Result): Staging {
  return () => ({ result, changed: false });
}

/** Whether so many changes have been staged since the last rest that it is time for one. */
export function isRest(ordinal: number, itemsPerStep: number): boolean {
  return ordinal > 0 && ordinal % itemsPerStep === 0;
}
