/**
 * @module
 * Compares what `get`, `list` and `group` show with the reference. No commit may happen meanwhile.
 */

import { parseDurationMs } from "../../../../src/base/json/duration.ts";
import type { Queue } from "../../../../src/client/index.ts";
import { collect } from "../../../support/streams.ts";
import { check, checkEqual, type Value } from "./guarantees.ts";
import { type Item, isDue } from "./item.ts";
import { pauseLagMs } from "./pause-reference.ts";
import { perMsOf } from "./rate-reference.ts";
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

export async function checkGroup(
  queue: Queue<Value>,
  { groups, pauses }: Reference,
  id: string,
  now: number,
): Promise<void> {
  const status = await queue.group(id);
  const { concurrency, rate, isPaused = false, heldUntil } = status ?? {};
  const [rates, { min = 0, max = 0 } = {}] = [groups.rateOf(id), groups.limitsOf(id)];
  const detail = `${id} has ${JSON.stringify(status)} at ${new Date(now).toISOString()}`;
  const hasRecord = concurrency !== undefined;
  check("group shows the limits", hasRecord === (groups.hasRecord(id, now) ?? hasRecord), detail);
  const hasRate = rates.possibleRates.some(
    (each) => each?.max === rate?.max && (each && perMsOf(each)) === (rate && parseDurationMs(rate.per)),
  );
  check("group shows the limits", !hasRecord || (concurrency >= min && concurrency <= max && hasRate), detail);

  const guarantee = "group shows what holds it";
  check(guarantee, (status !== undefined) === (hasRecord || isPaused), detail);
  check(guarantee, isPaused ? pauses.mayHold(id, now - pauseLagMs) : !pauses.mustHold(id, now), detail);
  const pause = pauses.endsOf(id);
  if (pause.max === Infinity) return;
  const until = Math.max(heldUntil?.getTime() ?? 0, now);
  // A delayed take makes the estimate of a window's end early.
  const fits = (end: number) => until >= Math.max(end - 1_000, pause.min) && until <= Math.max(end, pause.max, now);
  check(guarantee, rates.fullUntil(now).some(fits), detail);
}

/** For the waiting items that have been postponed. */
export async function checkPostponed(queue: Queue<Value>, { items, attempts }: Reference): Promise<void> {
  for (const [id, { state }] of items) {
    const expected = attempts.postponementsOf(id);
    if (state !== "waiting" || expected === 0) continue;
    const item = await queue.get(id);
    checkEqual("an item counts its postponements", item?.state === "waiting" && item.postponements, expected);
  }
}

function stateOf({ state, isLastAttempt }: Item): Item["state"] {
  if (state !== "orphan") return state;
  return isLastAttempt ? "dead" : "waiting";
}
