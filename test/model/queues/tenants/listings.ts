/**
 * @module
 * Compares what `get` and `list` show with the reference. No commit may happen meanwhile.
 */

import type { Queue } from "../../../../src/client/index.ts";
import { collect } from "../../../support/streams.ts";
import { check, checkEqual, type Value } from "./guarantees.ts";
import { type Item, isDue } from "./item.ts";
import type { Reference } from "./reference.ts";

export async function checkBatchListing(
  queue: Queue<Value>,
  { items, events }: Reference,
  batch: string,
): Promise<void> {
  const members = [...items].filter(([, { value }]) => value.batch?.id === batch);
  for (const state of ["waiting", "running", "dead"] as const) {
    // A client of 0.13 leaves the item that it replaces in its batch, which the new value does not name.
    const listed = (await collect(queue.list(state, { batch }))).filter(
      ({ id }) => !items.get(id)?.value.isReplacement,
    );
    const expected = members.flatMap(([id, item]) => (stateOf(item) === state ? [id] : []));
    checkEqual("a listing has the items of its batch", listed.map(({ id }) => id).sort(), expected.sort());
    const [first] = listed;
    if (first === undefined) continue;
    for (const item of [...listed, await queue.get(first.id)])
      checkEqual("a job shows its group and batch", item?.batchId, batch);
    events.add(`listed ${state} item of a batch`);
  }
}

/** Of a group's due items, at most one shows as delayed. */
export async function checkDelayed(queue: Queue<Value>, { items }: Reference, now: number): Promise<void> {
  const due = (await collect(queue.list("delayed"))).filter(({ id }) => {
    const item = items.get(id);
    return item !== undefined && isDue(item, now);
  });
  for (const [group, { length }] of Map.groupBy(due, (item) => item.group))
    check("a wait for a rate costs others nothing", length <= 1, `${length} due items of ${group} show as delayed`);
}

function stateOf({ state, isLastAttempt }: Item): Item["state"] {
  if (state !== "orphan") return state;
  return isLastAttempt ? "dead" : "waiting";
}
