/**
 * @module
 * One case of the `steady` experiment: a heavy operation, its sizes and its limits.
 */

import type { StagedNode } from "../../stage/stage.ts";
import type { Check } from "../experiment.ts";

export interface SteadyCase {
  readonly name: string;
  /** The larger one is the most that is allowed, where there is a limit. */
  readonly sizes: readonly [usual: number, tenfold: number];
  /** The longest wait of a small write beside the larger size; and so of a linearizable read, which reflects what is committed. */
  readonly writeMsMax: number;
  /** What a node may keep of its own memory half a minute later, in MiB; left out: not looked at. */
  readonly keptMiBMax?: number;
  /** What this machine allows, where that may be less than the sizes. */
  readonly most?: () => Most;
  /** Brings the cluster to where the heavy part begins; not measured. Gives that part, which may say how late something was. */
  readonly prepare: (nodes: readonly StagedNode[], size: number) => Promise<() => Promise<Heavy>>;
}

export interface Most {
  readonly size: number;
  /** What is in the way. */
  readonly because: string;
}

/** What the heavy part says of itself. */
export interface Heavy {
  /** How much later than promised something happened. */
  readonly lateMs?: number;
  /** The longest waits of others that it may hold up. */
  readonly waits?: readonly HeavyWait[];
  /** What else it is held to. */
  readonly checks?: readonly Check[];
}

export interface HeavyWait {
  readonly name: string;
  readonly longestMs: number;
  readonly msMax: number;
}
