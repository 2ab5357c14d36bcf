/**
 * @module
 * A watch's position: the ids of changes, and their order.
 */

/** The id of the last change delivered, which filters out duplicates after a reconnect. */
export class WatchPosition {
  #id: string | undefined;
  #position: Position | undefined;

  constructor(since: number | string | undefined) {
    if (since !== undefined) this.startAt(since);
  }

  /** The value for `Last-Event-ID`; undefined until a node has reported where the watch starts. */
  get id(): string | undefined {
    return this.#id;
  }

  /** Does nothing if there is a position already. */
  startAt(since: number | string): void {
    this.#id ??= String(since);
    this.#position = parseWatchPosition(this.#id);
  }

  /** The newest revision whose changes all lie at or before this position. */
  get revision(): number {
    const { revision, ordinal } = this.#position ?? { revision: 0, ordinal: 0 };
    return Number.isFinite(ordinal) ? Math.max(0, revision - 1) : revision;
  }

  /** Moves to `id` if it is after the current position, and returns whether it was. */
  advance(id: string): boolean {
    const next = parseWatchPosition(id);
    if (next === undefined) return false;
    if (this.#position !== undefined && !isAfter(next, this.#position)) return false;
    this.#id = id;
    this.#position = next;
    return true;
  }
}

interface Position {
  readonly revision: number;
  /** The change's number within its command, from 1; infinite at the end of the command. */
  readonly ordinal: number;
}

/** Parses the id of a change; undefined if it is invalid. */
export function parseWatchPosition(id: string): Position | undefined {
  const match = /^(\d{1,16})(?:\.(\d{1,10}))?$/.exec(id);
  if (match === null) return undefined;
  return { revision: Number(match[1]), ordinal: Number(match[2] ?? Number.POSITIVE_INFINITY) };
}

function isAfter(one: Position, other: Position): boolean {
  return one.revision > other.revision || (one.revision === other.revision && one.ordinal > other.ordinal);
}
