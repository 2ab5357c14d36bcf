/**
 * @module
 * Counts the keys below a prefix on a node.
 */

import { type Counted, countRange } from "../../api/count.ts";
import type { ReadOptions } from "../../call/range.ts";
import type { TaskRequests } from "../../tasks/requests.ts";

export function countQueueKeys(
  { runtime }: { readonly runtime: TaskRequests },
  prefix: string,
  options: Pick<ReadOptions, "revision" | "signal">,
): Promise<Counted> {
  return countRange(runtime.link, { prefix }, options);
}
