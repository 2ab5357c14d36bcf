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
  readonly refusing: boolean;
  readonly short: readonly ShortOfSpace[];
}

/** One member's row in an inspect response. */
export interface InspectedRow {
  readonly id: NodeId;
  readonly matchIndex: number;
  readonly healthy: boolean;
}

export const unaskedId = 0;

const roomNumbers = { scarce: 1, none: 2 } as const;

export function rowsOfNotice({ refusing, short }: SpaceNotice): readonly InspectedRow[] {
  return short.map(({ id, room }) => ({ id, matchIndex: roomNumbers[room], healthy: !refusing }));
}

export function noticeOfRows(rows: readonly InspectedRow[]): SpaceNotice {
  const short = rows.map(({ id, matchIndex }): ShortOfSpace => {
    if (matchIndex === roomNumbers.scarce) return { id, room: "scarce" };
    if (matchIndex === roomNumbers.none) return { id, room: "none" };
    throw new CodecError("an unknown free-space code", 0);
  });
  return { kind: "spaceNotice", refusing: rows.some(({ healthy }) => !healthy), short };
}
