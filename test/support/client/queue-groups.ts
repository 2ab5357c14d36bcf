/**
 * @module
 * Adds and inspects the items of groups on a `QueueStage`.
 */

import { textOf } from "../../../src/base/bytes.ts";
import type { AddOptions } from "../../../src/client/index.ts";
import { collect } from "../streams.ts";
import type { QueueStage } from "./queue-stage.ts";

export function inGroup(id: string, concurrency: number): AddOptions {
  return { group: { id, concurrency } };
}

/** Adds the values `<group>0`, `<group>1` and so on, and returns their ids. */
export async function addGroup(
  stage: QueueStage,
  [group, concurrency]: readonly [string, number],
  length: number,
  options?: AddOptions,
): Promise<string[]> {
  const items = Array.from({ length }, (_, at) => ({ value: group + at, ...inGroup(group, concurrency), ...options }));
  return (await stage.queue.addMany(items)).map(({ id }) => id);
}

/** The names of all keys of the stage's queue. */
export async function keysOfQueue(stage: QueueStage): Promise<string[]> {
  const prefix = "balsa/queue/q/";
  return (await collect(stage.cluster.client.keys({ prefix }))).map(({ key }) => textOf(key).slice(prefix.length));
}
