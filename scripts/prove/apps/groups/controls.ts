/**
 * @module
 * Changes limits and pauses while the faults happen, and marks each call in the history.
 */

import { sleep } from "../../../../src/base/async/timer.ts";
import type { BalsaClient } from "../../../../src/client/index.ts";
import { changedLimitOf, groupIdOf, type PauseMark, pauseKey, rowsName, type UpdateMark, updateKey } from "./plan.ts";

/** The other groups keep their limit, so they are checked more strictly. */
const controlledGroups = 20;
const rounds = 4;
const roundPauseMs = 100;

/** The calls beside one batch. They leave two groups paused until the next batch, even across the restore. */
export async function control(client: BalsaClient, step: number): Promise<void> {
  for (const group of heldGroupsOf(step)) {
    await pause(client, group);
    // This one must not end the pause above.
    await pause(client, group, 100);
  }
  for (let round = 0; round < rounds; round++) {
    await sleep(roundPauseMs);
    await pause(client, (7 * step + 3 * round) % controlledGroups, 1_500);
    await update(client, (3 * step + 7 * round) % controlledGroups);
  }
  if (step % 3 === 1) await pause(client, undefined, 1_000);
  if (step > 0) await releaseGroups(client, step - 1);
}

/** Ends the pauses that this step has left. The groups have a backlog by now, so their new limits matter. */
export async function releaseGroups(client: BalsaClient, step: number): Promise<void> {
  for (const group of heldGroupsOf(step)) {
    await update(client, group);
    await client.putJson(pauseKey, { kind: "resuming", group } satisfies PauseMark);
    await client.queue(rowsName).resumeGroup(groupIdOf(group));
  }
}

/** Their planned limits are 1 and 4. */
function heldGroupsOf(step: number): number[] {
  return [4, 7].map((offset) => (4 * step + offset) % controlledGroups);
}

async function pause(client: BalsaClient, group: number | undefined, forMs?: number): Promise<void> {
  const rows = client.queue(rowsName);
  await client.putJson(pauseKey, { kind: "pausing", group } satisfies PauseMark);
  const [until, duration] = forMs === undefined ? [] : [performance.now() + forMs, `${forMs}ms`];
  await (group === undefined ? rows.pause({ for: duration }) : rows.pauseGroup(groupIdOf(group), { for: duration }));
  await client.putJson(pauseKey, { kind: "paused", group, until } satisfies PauseMark);
}

async function update(client: BalsaClient, group: number): Promise<void> {
  await client.putJson(updateKey, { kind: "updating", group } satisfies UpdateMark);
  const isUpdated = await client
    .queue(rowsName)
    .updateGroup({ id: groupIdOf(group), concurrency: changedLimitOf(group) });
  await client.putJson(updateKey, { kind: isUpdated ? "updated" : "unchanged", group } satisfies UpdateMark);
}
