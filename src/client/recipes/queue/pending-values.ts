/**
 * @module
 * Pending values, which `replace` has left for running items. A take acknowledges an item without looking for one, so
 * workers apply them beside their takes.
 *
 * If an item has a pending value, an unsuccessful attempt deletes the old value instead of recording the failure.
 * However the attempt ends, any worker then turns the pending value into a waiting item, in a further transaction.
 */

import { textOf } from "../../../base/bytes.ts";
import type { KeyHead } from "../../api/item.ts";
import type { ReadOptions } from "../../call/range.ts";
import { findSettled } from "./find.ts";
import { parseRunning } from "./layout.ts";
import type { Orphan, QueueContext } from "./orphans.ts";

/** The pending values that a worker applies at a time. */
const valuesInFlightMax = 16;

/** By the item's id, the revision at which its pending value was written. */
export async function listPending(
  { client, layout }: QueueContext,
  options: Pick<ReadOptions, "revision" | "signal">,
): Promise<Map<string, number>> {
  const pending = new Map<string, number>();
  for await (const { key, modRevision } of client.list({ prefix: layout.plans }, options))
    pending.set(textOf(key).slice(layout.plans.length), modRevision);
  return pending;
}

/** The recovery of an orphan that has a pending value leaves only that value. */
export async function withoutPending(
  context: QueueContext,
  orphans: readonly Orphan[],
  revision: number,
): Promise<Orphan[]> {
  if (orphans.length === 0) return [];
  const pending = await listPending(context, { revision });
  return orphans.filter(({ running }) => !pending.has(running.id));
}

/**
 * Applies the pending values whose attempt has ended. Returns the ids of the others. Any number of processes may try.
 * `plans` spares the listing.
 */
export async function applyPending(
  context: QueueContext,
  signal: AbortSignal,
  plans?: readonly KeyHead[],
): Promise<ReadonlySet<string>> {
  const { client, runtime, layout } = context;
  const stillRunning = new Set<string>();
  const pending = plans
    ? new Map(plans.map(({ key, modRevision }) => [textOf(key).slice(layout.plans.length), modRevision]))
    : await runtime.limit(() => listPending(context, { signal }), signal);
  if (pending.size === 0) return stillRunning;
  await runtime.limit(async () => {
    for await (const { value, modRevision } of client.list({ prefix: layout.running }, { signal })) {
      const id = parseRunning(value)?.id;
      if (id !== undefined && (pending.get(id) ?? 0) > modRevision) stillRunning.add(id);
    }
  }, signal);

  const apply = async (id: string): Promise<void> => {
    const found = await findSettled(context, id);
    if (found?.state === "running" && found.pending !== undefined) stillRunning.add(id);
  };
  const ended = [...pending.keys()].filter((id) => !stillRunning.has(id));
  while (ended.length > 0 && !signal.aborted) await Promise.all(ended.splice(0, valuesInFlightMax).map(apply));
  return stillRunning;
}
