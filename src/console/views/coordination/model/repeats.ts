/**
 * @module
 * Whether a repeat's ticks add items, and what has become of its last item.
 */

import { hasSucceeded } from "../../../../client/api/transaction.ts";
import type { RepeatRow } from "../../../../client/inspect/repeats.ts";
import type { Named, Reader } from "../../../../client/inspect/scan.ts";
import { exists, QueueLayout } from "../../../../client/recipes/queue/layout.ts";
import { itemIdOf } from "../../../../client/recipes/queue/repeats/records.ts";
import { overdueMs } from "./schedules.ts";

export interface ShownRepeat extends RepeatRow {
  /**
   * `blocked`: a tick has added nothing, since the last item still waits or runs. `overdue`: no worker has handled a
   * tick. `active`: the last item waits or runs.
   */
  readonly state: "idle" | "active" | "blocked" | "overdue" | "invalid";
  /** Whether the last item that has ended is dead. */
  readonly isFailing: boolean;
  /** The id of the last item, while it waits, runs or is dead. */
  readonly itemId: string | undefined;
}

/** For up to 40 rows. It reads no values. */
export async function addRepeatStates(
  { client, signal }: Reader,
  { prefix }: Named,
  rows: readonly RepeatRow[],
): Promise<ShownRepeat[]> {
  if (rows.length === 0) return [];
  const { items, dead, plans } = new QueueLayout(prefix);
  const ids = rows.map(({ id, addedMs = 0 }) => itemIdOf(id, addedMs));
  const then = ids.flatMap((id) => [items, dead, plans].map((folder) => ({ txn: { if: [exists(folder + id)] } })));
  const found = (await client.txn({ then }, { signal })).results?.map(hasSucceeded) ?? [];
  return rows.map((row, at) => {
    const [hasItem = false, isDead = false, isPending = false] = found.slice(3 * at);
    const isActive = isPending || (hasItem && !isDead);
    const isFailing = isDead || (isActive && row.followsDead);
    return { ...row, state: stateOf(row, isActive), isFailing, itemId: isActive || isDead ? ids[at] : undefined };
  });
}

function stateOf({ cron, lastMs = 0, addedMs = 0, nextMs }: RepeatRow, isActive: boolean): ShownRepeat["state"] {
  if (cron === undefined) return "invalid";
  if (nextMs !== undefined && nextMs < Date.now() - overdueMs) return "overdue";
  if (!isActive) return "idle";
  return lastMs > addedMs ? "blocked" : "active";
}
