/**
 * @module
 * Restores the keys of a repeat that a running cluster already has. The repeat keeps its definition, and gets the later
 * last tick. A queue's rate starts a new window.
 */

import { queueKeyKindOf, queuePrefixIn } from "../../base/recipe-keys.ts";
import type { Item, KeyHead } from "../../client/api/item.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { exists } from "../../client/recipes/queue/layout.ts";
import { mergeProgress, RepeatKeys } from "../../client/recipes/queue/repeats/records.ts";
import type { LoadedKey } from "../import/key-loader.ts";

/** The put that merges a backup's progress with the existing one. Undefined if the existing one stays. */
export function resolveProgress(current: Item, saved: LoadedKey): LoadedKey | undefined {
  const { modRevision } = current;
  // `unrepeat` has left only the last tick, so the backup's repeat returns, and its progress must not expire.
  if (isTemporary(current) && saved.expires === undefined && saved.ttlMs === undefined) {
    const merged = mergeProgress(saved.value, current.value);
    return { ...saved, value: merged === undefined ? saved.value : Buffer.from(merged), modRevision };
  }
  const merged = mergeProgress(current.value, saved.value);
  if (merged === undefined) return undefined;
  const base = isTemporary(current) ? saved : { key: saved.key };
  return { ...base, value: Buffer.from(merged), modRevision };
}

function isTemporary({ lease, expires }: KeyHead): boolean {
  return lease !== null || expires !== undefined;
}

/** Ends the windows of the queues that a restore loads, and wakes the workers that wait for that. */
export class RateWindows {
  /** By a queue's prefix, whether the backup has its window. Loading that key empties it. */
  readonly #queues = new Map<string, boolean>();

  /** Call it for each loaded key. */
  note(key: Uint8Array): void {
    const name = Buffer.from(key).toString("latin1");
    const prefix = queuePrefixIn(name);
    if (prefix !== undefined)
      this.#queues.set(prefix, this.#queues.get(prefix) || queueKeyKindOf(name) === "rateWindow");
  }

  /** Call it once all keys are stored. It writes nothing for a queue without a window. */
  async end(client: BalsaClient): Promise<void> {
    for (const [prefix, isEmptied] of this.#queues) {
      const window = `${prefix}rate`;
      const keys = [...(isEmptied ? [] : [window]), new RepeatKeys(prefix).changed];
      await client.txn({ if: [exists(window)], then: keys.map((key) => ({ put: { key, value: "" } })) });
    }
  }
}
