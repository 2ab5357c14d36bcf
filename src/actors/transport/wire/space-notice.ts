/**
 * @module
 * Reports which members are short of disk space. Each member notifies its leader, and the leader notifies all others.
 *
 * On the wire it is an unsolicited inspect response with id 0; real ids start at 1. So nodes of version 0.1 ignore it,
 * and it needs no new cluster version.
 */

import { CodecError } from "../../../base/cbor/codec-error.ts";
import type { NodeId, ShortOfSpace } from "../../../raft/types.ts";

export interface SpaceNotice {
  readonly kind: "spaceNotice";
  /** Set by a leader whose cluster rejects new data. */
  readonly rejecting: boolean;
  readonly short: readonly ShortOfSpace[];
}

/** One member's row in an inspect response. */
export interface InspectedRow {
  readonly id: NodeId;
  readonly matchIndex: number;
  readonly healthy: boolean;
}

export const unsolicitedId = 0;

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
