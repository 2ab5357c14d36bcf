/**
 * @module
 * Which members are short of disk space: a member tells its leader of itself, and the leader all others.
 *
 * On the wire it is an answer to an inspection that nobody asked for. So nodes of version 0.1 pass over it, and it
 * needs no level of its own: ids of inspections begin at 1.
 */

import { CodecError } from "../../../base/cbor/codec-error.ts";
import type { NodeId, ShortOfSpace } from "../../../raft/types.ts";

export interface SpaceNotice {
  readonly kind: "spaceNotice";
  /** Of a leader: new data is refused in its cluster. */
  readonly refusing: boolean;
  readonly short: readonly ShortOfSpace[];
}

/** What an inspection's answer says of each member. */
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
    throw new CodecError("an unknown kind of room", 0);
  });
  return { kind: "spaceNotice", refusing: rows.some(({ healthy }) => !healthy), short };
}
