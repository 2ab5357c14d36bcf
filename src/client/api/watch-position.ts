/**
 * @module
 * How far a watch has come: the ids of changes, and which of two comes first.
 */

/** What a watch is given again, it does not hand on again. */
export class Place {
  /** As `Last-Event-ID` takes it; undefined before a node has said where the watch begins. */
  id: string | undefined;

  constructor(since: number | string | undefined) {
    this.id = since === undefined ? undefined : String(since);
  }

  begin(revision: number): void {
    this.id ??= String(revision);
  }

  /** The newest revision of which every change lies at or before this place. */
  get revision(): number {
    const { revision, ordinal } = (this.id === undefined ? undefined : positionOf(this.id)) ?? {
      revision: 0,
      ordinal: 0,
    };
    return Number.isFinite(ordinal) ? Math.max(0, revision - 1) : revision;
  }

  /** Whether this id is new, and not at or before where the watch stands. */
  advance(id: string): boolean {
    const next = positionOf(id);
    if (next === undefined) return false;
    const last = this.id === undefined ? undefined : positionOf(this.id);
    if (last !== undefined && !isAfter(next, last)) return false;
    this.id = id;
    return true;
  }
}

interface Position {
  readonly revision: number;
  /** Of a change in its command, from 1; infinite at the command's end. */
  readonly ordinal: number;
}

/** Undefined for what is no id of a change. */
export function positionOf(id: string): Position | undefined {
  const [, revision, ordinal] = /^(\d{1,16})(?:\.(\d{1,10}))?$/.exec(id) ?? [];
  if (revision === undefined) return undefined;
  return { revision: Number(revision), ordinal: ordinal === undefined ? Number.POSITIVE_INFINITY : Number(ordinal) };
}

function isAfter(one: Position, other: Position): boolean {
  return one.revision > other.revision || (one.revision === other.revision && one.ordinal > other.ordinal);
}
