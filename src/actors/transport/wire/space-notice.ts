/**
 * @module
 * Reports which members are short of disk space. Each member notifies its leader, and the leader notifies all others.
 *
 * A follower also reports a small disk before it is short.
 *
 * On the wire both are unsolicited inspect responses, with the ids 0 and -1; real ids start at 1.
 */

import { CodecError } from "../../../base/cbor/codec-error.ts";
import type { NodeId, ShortOfSpace } from "../../../raft/types.ts";

export interface SpaceNotice {
  readonly kind: "spaceNotice";
  /** Set by a leader whose cluster rejects new data. */
  readonly rejecting: boolean;
  readonly short: readonly ShortOfSpace[];
}

/** The sender's disk space beyond its reserve. */
export interface SpareReport {
  readonly kind: "spareReport";
  readonly id: NodeId;
  readonly spareBytes: number;
}

/** One member's row in an inspect response. */
export interface InspectedRow {
  readonly id: NodeId;
  readonly matchIndex: number;
  readonly healthy: boolean;
}

export const unsolicitedId = 0;
export const spareReportId = -1;

const freeSpaceCodes = { scarce: 1, none: 2 } as const;

export function rowsOfNotice({ rejecting, short }: SpaceNotice): readonly InspectedRow[] {
  return short.map(({ id, freeSpace }) => ({ id, matchIndex: freeSpaceCodes[freeSpace], healthy: !rejecting }));
}

export function noticeOfRows(rows: readonly InspectedRow[]): SpaceNotice {
  const short = rows.map(({ id, matchIndex }): ShortOfSpace => {
    if (matchIndex === freeSpaceCodes.scarce) return { id, freeSpace: "scarce" };
    if (matchIndex === freeSpaceCodes.none) return { id, freeSpace: "none" };
    throw new CodecError("an unknown free-space code", 0);
  });
  return { kind: "spaceNotice", rejecting: rows.some(({ healthy }) => !healthy), short };
}

export function rowsOfSpareReport({ id, spareBytes }: SpareReport): readonly InspectedRow[] {
  return [{ id, matchIndex: spareBytes, healthy: true }];
}

export function spareReportOfRows([row]: readonly InspectedRow[]): SpareReport {
  if (row === undefined) throw new CodecError("an empty report of spare space", 0);
  return { kind: "spareReport", id: row.id, spareBytes: row.matchIndex };
}
