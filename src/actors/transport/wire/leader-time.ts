/**
 * @module
 * The leader's response to a clock report. On the wire it is an unsolicited inspect response with the id -3, which
 * nodes before 0.16 ignore.
 */

import { CodecError } from "../../../base/cbor/codec-error.ts";
import type { InspectedRow } from "./space-notice.ts";

/** Sent only while a majority's clocks agree with the leader's within a second. Times are in milliseconds since 1970. */
export interface LeaderTime {
  readonly kind: "leaderTime";
  readonly wallMs: number;
  /** The time in the follower's report, plus how long the leader has held it. It lags by one round trip on arrival. */
  readonly echoMs: number;
}

export const leaderTimeId = -3;

export function rowsOfLeaderTime({ wallMs, echoMs }: LeaderTime): readonly InspectedRow[] {
  return [wallMs, echoMs].map((ms) => ({ id: "time", matchIndex: Math.max(0, ms), healthy: true }));
}

export function leaderTimeOfRows([wall, echo]: readonly InspectedRow[]): LeaderTime {
  if (wall === undefined || echo === undefined) throw new CodecError("an incomplete time of the leader", 0);
  return { kind: "leaderTime", wallMs: wall.matchIndex, echoMs: echo.matchIndex };
}
