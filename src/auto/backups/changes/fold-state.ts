/**
 * @module
 * What an instance remembers about its folds. It is a part of `BackupsState`.
 */

import type { Assessment } from "../history/assess.ts";
import type { Chain } from "./chain.ts";
import type { LackedChanges } from "./fold-plan.ts";

export interface FoldingState {
  /** The fold in flight. */
  running: Chain | null;
  /** The last fold, if it may succeed on another attempt. `count` failures have followed one another. */
  failed: { readonly chain: Chain; readonly failure: string; readonly atMs: number; readonly count: number } | null;
  /** The files that are damaged, or whose fold had a wrong hash. */
  readonly unusable: Set<string>;
  /** Whether the instance has a cluster. Its destination then blocks no founding. */
  isSettled: boolean;
  /** The change files that an error has named, because no backup leads to them. */
  readonly reported: Set<string>;
  readonly plans: { founding?: CachedPlan<Chain | null>; lacked?: CachedPlan<readonly LackedChanges[]> };
}

/** A plan, and what it was made from. */
export interface CachedPlan<Plan> {
  readonly assessment: Assessment;
  readonly nameCount: number;
  readonly unusableCount: number;
  readonly plan: Plan;
}

export function initialFolding(): FoldingState {
  return { running: null, failed: null, unusable: new Set(), isSettled: false, reported: new Set(), plans: {} };
}
