/**
 * @module
 * Changes an item only if it is still as the user saw it. Each write compares the keys that were checked.
 */

import { type ItemVersion, versionOf } from "../../../../client/inspect/item.ts";
import { find } from "../../../../client/recipes/queue/find.ts";
import type { Reading } from "../../../../client/recipes/queue/found.ts";
import { parseFinishedAt } from "../../../../client/recipes/queue/layout.ts";
import type { QueueContext } from "../../../../client/recipes/queue/orphans.ts";
import { cancelItem } from "../../../../client/recipes/queue/removal.ts";
import { makeItemDue, retryDead } from "../../../../client/recipes/queue/retry.ts";

/** What a row or a dialog has shown of an item. */
export interface Seen extends ItemVersion {
  readonly id: string;
}

const deadAgain = "The item has run again meanwhile, and is dead again.";

/** How the item differs from what was seen, as a sentence. Undefined if it does not. */
export function describeItemChange(seen: Seen, now: ItemVersion | undefined): string | undefined {
  if (now === undefined) return "The queue no longer has this item. It may have finished.";
  if (now.state !== seen.state) return `The item is ${now.state} now.`;
  if (now.revision > seen.revision) return "The item has a new value.";
  if (seen.attempts !== undefined && now.attempts !== seen.attempts) return "The item has had another attempt.";
  return hasDiedAgain(seen, now.diedAt) ? deadAgain : undefined;
}

function hasDiedAgain(seen: Seen, diedAt: Date | undefined): boolean {
  return seen.diedAt !== undefined && seen.diedAt.getTime() !== diedAt?.getTime();
}

function checkUnchanged(seen: Seen, reading: Reading): void {
  const change = describeItemChange(seen, versionOf(reading));
  if (change !== undefined) throw changeError(change);
}

function changeError(change: string): Error {
  return new Error(`${change} Nothing was changed.`);
}

/** Removes the item, or cancels it if it was seen running. */
export async function removeSeen(context: QueueContext, seen: Seen): Promise<void> {
  const isRemoved = await cancelItem(context, seen.id, (reading) => checkUnchanged(seen, reading));
  if (!isRemoved) throw changeError("The queue no longer has this item. It may have finished.");
}

/** Retries an item that was seen dead, and ends the delay of one that was seen waiting. */
export async function startSeen(context: QueueContext, seen: Seen): Promise<void> {
  if (seen.state === "dead")
    return await retryDead(context, seen.id, ({ value }) => {
      if (hasDiedAgain(seen, parseFinishedAt("dead", value))) throw changeError(deadAgain);
    });
  for (;;) {
    const reading = await find(context, seen.id);
    checkUnchanged(seen, reading);
    if (reading.found?.state !== "waiting") throw changeError("The item no longer has a delay.");
    if (await makeItemDue(context, reading.found)) return;
  }
}
