/**
 * @module
 * What the hosts of one run share.
 */

import type { Random } from "../../../scripts/stage/random.ts";
import { expiredBackups } from "../../../src/cluster/auto/backups/retention.ts";
import { decide, statusOf } from "../../../src/cluster/auto/decide/decide.ts";
import type { Expect } from "../../../src/cluster/auto/decide/instance.ts";
import { markersAtStart, restorePlan, shownBackups } from "../../../src/cluster/auto/decide/restore.ts";
import type { Checker } from "./checker.ts";
import type { Nodes } from "./nodes.ts";
import type { Store } from "./store.ts";

/** The product's decisions, in which a bug may be planted. */
export interface Logic {
  readonly decide: typeof decide;
  readonly statusOf: typeof statusOf;
  readonly restorePlan: typeof restorePlan;
  readonly shownBackups: typeof shownBackups;
  readonly expiredBackups: typeof expiredBackups;
  readonly markersAtStart: typeof markersAtStart;
}

export const realLogic: Logic = { decide, statusOf, restorePlan, shownBackups, expiredBackups, markersAtStart };

export interface World {
  nowMs: number;
  readonly logic: Logic;
  readonly random: Random;
  readonly expect: Expect;
  /** Whether a list may be used at once. Safety must not depend on the wait for a stable list. */
  readonly hasFixedLists: boolean;
  readonly checker: Checker;
  readonly nodes: Nodes;
  /** Null in a run without backups. */
  readonly store: Store | null;
  readonly log: (line: string) => void;
  /** Called with a host's index after each durable step, so that a fault can strike between two of them. */
  readonly afterStep: (host: number) => void;
}
