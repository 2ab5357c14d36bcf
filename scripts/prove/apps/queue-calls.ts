/**
 * @module
 * Calls on a queue that the workloads of lines and groups share.
 */

import { textOf } from "../../../src/base/bytes.ts";
import type { BalsaClient, Queue, QueueCounts } from "../../../src/client/index.ts";
import { hasCode } from "../../../src/client/support/thrown.ts";

export function unlessNotFound(cause: unknown): void {
  if (!hasCode(cause, "KEY_NOT_FOUND")) throw cause;
}

export async function isEmpty(queue: Queue<unknown>, states: readonly (keyof QueueCounts)[]): Promise<boolean> {
  const counts = await queue.counts();
  return states.every((state) => counts[state] === 0);
}

/** The keys below `prefix`, except those of a queue that expire. */
export async function lastingKeys(client: BalsaClient, prefix: string): Promise<string[]> {
  const { items } = await client.keysPage({ prefix });
  const names = items.map(({ key }) => textOf(key).slice(prefix.length));
  return names.filter((name) => !/^(?:cancelled|index\/stopping|index\/worker)\//.test(name));
}
