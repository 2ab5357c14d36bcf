/**
 * @module
 * The leader's wall clock, as ingress knows it from raft's counters (`src/actors/raft/step/wall-clock.ts`).
 */

import { monotonicMs } from "../../actors/runtime/clock.ts";
import type { SharedCounters } from "../../actors/runtime/shared-counters.ts";
import { clockToleranceMs } from "../../base/async/clock.ts";
import { type ServerClock, systemServerClock } from "../../base/async/server-clock.ts";

/** A follower gets a confirmation every second. */
const confirmedForMs = 3_000;

export interface LeaderClock extends ServerClock {
  /** This node's wall time, unless that is over a second from the leader's clock as last confirmed. */
  now(): number;
  /** The leader's time, for `Balsa-Time`. Undefined unless a majority's clocks agree with it. */
  confirmedNow(): number | undefined;
}

export function createLeaderClock(counters: Pick<SharedCounters, "get">): LeaderClock {
  const leaderNow = (): number => Math.round(monotonicMs() + counters.get("leaderEpochMs"));
  return {
    ...systemServerClock,
    now() {
      const ownMs = Date.now();
      if (counters.get("clockConfirmedAtMs") === 0) return ownMs;
      const leaderMs = leaderNow();
      return Math.abs(leaderMs - ownMs) > clockToleranceMs ? leaderMs : ownMs;
    },
    // The age is by the wall clock, because the monotonic one stops while the machine is suspended.
    confirmedNow: () =>
      Math.abs(Date.now() - counters.get("clockConfirmedAtMs")) < confirmedForMs ? leaderNow() : undefined,
  };
}
