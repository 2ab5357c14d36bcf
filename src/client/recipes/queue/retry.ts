/**
 * @module
 * A queue's `retry`: starts a dead item again, or ends the delay or backoff of a waiting one.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { isObject } from "../../../base/json/object.ts";
import type { Item } from "../../api/item.ts";
import { checkOptions } from "../../check/options.ts";
import { findSettled } from "./find.ts";
import type { Found } from "./found.ts";
import { listRunning, type QueueContext, recoverOrphans } from "./orphans.ts";
import * as transitions from "./transitions.ts";

/** As a callback, `retry` may get an index or a job in place of its options. */
export function isRetryOptions(second: unknown): second is { readonly now: boolean } {
  return isObject(second) && typeof second["now"] === "boolean";
}

export function retryItem(context: QueueContext, id: string, second: unknown): Promise<void> {
  if (!isRetryOptions(second)) return retryDead(context, id);
  checkOptions("retry", second, { known: ["now"] });
  return second.now ? retryNow(context, id) : retryDead(context, id);
}

/** `check` gets the dead key that is about to be deleted, and throws to keep it. */
export async function retryDead(context: QueueContext, id: string, check?: (dead: Item) => void): Promise<void> {
  const { client, layout } = context;
  const key = layout.dead + id;
  const reviveIfDead = async (): Promise<boolean> => {
    for (let dead = await client.getItem(key); dead !== undefined; dead = await client.getItem(key)) {
      check?.(dead);
      if (await revive(context, id, dead)) return true;
    }
    return false;
  };
  if (await reviveIfDead()) return;
  // The item may have died with its worker while no other worker was there to record it. Other orphans are left to
  // the workers, which report their deaths.
  const { orphans } = await listRunning(context);
  const orphan = orphans.find(({ running }) => running.id === id);
  if (orphan !== undefined) await recoverOrphans(context, [orphan]);
  if (!(await reviveIfDead())) throw new BalsaError("KEY_NOT_FOUND", "the queue has no dead item with this id");
}

async function retryNow(context: QueueContext, id: string): Promise<void> {
  for (;;) {
    const found = await findSettled(context, id);
    if (found?.state === "dead") {
      if (await revive(context, id, found.record)) return;
    } else if (found?.state === "waiting" && (found.waiting.attempts > 0 || hasDelay(context, found.key))) {
      if (await makeItemDue(context, found)) return;
    } else {
      throw new BalsaError(
        "KEY_NOT_FOUND",
        "the queue has no item with this id that is dead, is delayed, or waits after a failure",
      );
    }
  }
}

function hasDelay({ layout }: QueueContext, waitingKey: string): boolean {
  return layout.delayEndOf(waitingKey) !== Number.NEGATIVE_INFINITY;
}

/** False if the dead key has changed. */
async function revive({ client, clock, layout }: QueueContext, id: string, dead: Item): Promise<boolean> {
  return (await client.txn(transitions.retry(layout, id, dead, clock.now()))).succeeded;
}

/** False if the item has changed. */
export async function makeItemDue(
  context: QueueContext,
  found: Extract<Found, { state: "waiting" }>,
): Promise<boolean> {
  const { client, clock, layout } = context;
  if (!hasDelay(context, found.key)) return true;
  return (await client.txn(transitions.makeDue(layout, found, clock.now()))).succeeded;
}
