/**
 * @module
 * Finds the overdue keys of the whole state, so that a count can subtract them and a transaction can have them deleted.
 *
 * The index of expiring keys starts with the deleted rows of all earlier expiries, which LevelDB has to skip. So the keys
 * that are due within the next second are cached, and the history keeps them current.
 *
 * While more than 2048 keys are overdue, each count reads its range instead.
 */

import { keyName } from "../../../kv/rows/keys.ts";
import { expiresAtOfRow } from "../../../kv/rows/record.ts";
import type { ReadView } from "../../../kv/state-view.ts";
import type { Backend } from "../backend.ts";

/** More overdue keys than this are a backlog. */
export const dueKeysBacklog = 2048;
const aheadMs = 1000;
/** Beyond these, reading the index again usually costs less than following the history. */
const revisionsMax = 256;
const historyRowsMax = 1024;
const lookUpsMax = 16;

interface Due {
  readonly key: Uint8Array;
  readonly expiresAt: number;
}

/** All keys at `revision` that expire by `horizon`. Never mutated, because concurrent reads share it. */
interface Window {
  readonly revision: number;
  readonly horizon: number;
  readonly keys: ReadonlyMap<string, Due>;
}

/**
 * The time by which keys are overdue for a read that has its read index; 0 if none is.
 *
 * `arrivedAt` is this node's wall time from before it requested that index. With a later time, the read could miss a key
 * that was renewed in time, at a revision which this node has not applied yet.
 */
export function overdueTimeOf(backend: Pick<Backend, "counter">, arrivedAt: number): number {
  return Math.max(0, Math.min(Math.floor(arrivedAt), backend.counter("leaderWallMs")));
}

export class DueKeys {
  #window = emptyWindow(0);
  /** The time for which a backlog was last found. It is assumed to last for `aheadMs`. */
  #backlogAt = Number.NEGATIVE_INFINITY;

  /** The keys at the view's revision that expire by `time`. Undefined if they are a backlog. */
  async expiredBy(view: ReadView, time: number): Promise<readonly Uint8Array[] | undefined> {
    if (time >= this.#backlogAt && time < this.#backlogAt + aheadMs) return undefined;
    let window = this.#window;
    if (window.revision !== view.revision) window = (await updated(window, view)) ?? emptyWindow(view.revision);
    if (window.horizon < time) window = await extended(window, view, time + aheadMs);
    if (window.revision >= this.#window.revision) this.#window = window;
    if (window.horizon < time) {
      this.#backlogAt = time;
      return undefined;
    }
    const expired: Uint8Array[] = [];
    for (const { key, expiresAt } of window.keys.values()) if (expiresAt <= time) expired.push(key);
    return expired;
  }
}

function emptyWindow(revision: number): Window {
  return { revision, horizon: -1, keys: new Map() };
}

/** The window at the view's revision. Undefined if the history is gone, or costs too much. */
async function updated(window: Window, view: ReadView): Promise<Window | undefined> {
  const { revision: after, horizon } = window;
  const { revision } = view;
  if (horizon < 0 || after > revision || after < Math.max(view.historyFrom, revision - revisionsMax)) return undefined;
  const keys = new Map(window.keys);
  const setExpiry = (key: Uint8Array, expiresAt = Number.POSITIVE_INFINITY): void => {
    // The key is copied, because a view would retain its chunk of the history.
    if (expiresAt <= horizon) keys.set(keyName(key), { key: new Uint8Array(key), expiresAt });
    else if (keys.size > 0) keys.delete(keyName(key));
  };
  const omitted: Uint8Array[] = [];
  const isComplete = await view.visitChanges(
    { after, through: revision, rowsMax: historyRowsMax },
    (key, _, __, row) => (row === null ? void omitted.push(key) : setExpiry(key, expiresAtOfRow(row))),
  );
  if (!isComplete || omitted.length > lookUpsMax) return undefined;
  for (const key of omitted) setExpiry(key, (await view.getAt(key, revision, () => true))?.expiresAt);
  return keys.size > dueKeysBacklog ? undefined : { revision, horizon, keys };
}

/** Moves the horizon to `wanted`, or as far as `dueKeysBacklog` allows. The window must have the view's revision. */
async function extended(window: Window, view: ReadView, wanted: number): Promise<Window> {
  const capacity = dueKeysBacklog - window.keys.size;
  const found = await view.expiringKeys({ after: window.horizon, through: wanted, limit: capacity + 1 });
  const horizon = (found[capacity]?.expiresAt ?? wanted + 1) - 1;
  const keys = new Map(window.keys);
  for (const due of found) if (due.expiresAt <= horizon) keys.set(keyName(due.key), due);
  return { revision: window.revision, horizon, keys };
}
