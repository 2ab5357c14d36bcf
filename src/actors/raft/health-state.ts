/**
 * @module
 * What the raft actor keeps to monitor the health of the members (`health.ts`).
 */

import type { NodeId } from "../../raft/types.ts";
import type { MemberHealth } from "../protocol/ingress-raft.ts";
import type { ApplyReport } from "../transport/wire/service-message.ts";
import type { Lag } from "./report/member-lag.ts";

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

export function createHealth(): Health {
  return { isStalled: false, sinceSentMs: 0, records: new Map(), published: [] };
}
