/**
 * @module
 * A watch's position: the ids of changes, and their order.
 */

/** The id of the last change delivered, which filters out duplicates after a reconnect. */
export class WatchPosition {
  /** The value for `Last-Event-ID`; undefined until a node has reported where the watch starts. */
  id: string | undefined;

  constructor(since: number | string | undefined) {
    this.id = since === undefined ? undefined : String(since);
  }

  startAt(revision: number): void {
    this.id ??= String(revision);
  }

  /** The newest revision whose changes all lie at or before this position. */
  get revision(): number {
    const { revision, ordinal } = positionOf(this.id ?? "") ?? { revision: 0, ordinal: 0 };
    return Number.isFinite(ordinal) ? Math.max(0, revision - 1) : revision;
  }

  /** Moves to `id` if it is after the current position, and returns whether it was. */
  advance(id: string): boolean {
    const next = positionOf(id);
    if (next === undefined) return false;
    const last = positionOf(this.id ?? "");
    if (last !== undefined && !isAfter(next, last)) return false;
    this.id = id;
    return true;
  }
}

interface Position {
  readonly revision: number;
  /** The change's number within its command, from 1; infinite at the end of the command. */
  readonly ordinal: number;
}

/** Parses the id of a change; undefined if it is invalid. */
export function positionOf(id: string): Position | undefined {
  const [, revision, ordinal] = /^(\d{1,16})(?:\.(\d{1,10}))?$/.exec(id) ?? [];
  if (revision === undefined) return undefined;
  return { revision: Number(revision), ordinal: ordinal === undefined ? Number.POSITIVE_INFINITY : Number(ordinal) };
}

function isAfter(one: Position, other: Position): boolean {
  return one.revision > other.revision || (one.revision === other.revision && one.ordinal > other.ordinal);
}
