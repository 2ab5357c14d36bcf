/**
 * @module
 * The settings of one simulation.
 */

import type { Rate } from "./guarantees.ts";

export interface Run {
  readonly seed: number;
  readonly steps: number;
  /** Whether a client of release 0.13 replaces items. */
  readonly hasOldClient?: boolean;
  /** Whether it starts with a large backlog. */
  readonly hasBacklog?: boolean;
  /** Whether it starts by adding and cancelling batches that take several pages. */
  readonly hasLargeBatches?: boolean;
  /** Whether each worker has one slot, so that groups compete for them. */
  readonly hasFewSlots?: boolean;
  /** Whether two of the groups have rates. */
  readonly hasRates?: boolean;
  /** Whether limits change, groups are paused, and cancelled jobs are slow to stop. It needs `hasRates`. */
  readonly hasControls?: boolean;
  readonly globalConcurrency?: number;
  /** The rate of all workers. */
  readonly queueRate?: Rate;
  /** Whether the workers' clocks are hours apart. No item is then delayed, since that depends on them. */
  readonly hasSkewedClocks?: boolean;
}
