/**
 * @module
 * Counts the keys below a prefix on a node.
 */

import { BalsaError } from "../../../base/errors/balsa-error.ts";
import { numberIn } from "../../api/item.ts";
import { isTransient } from "../../call/call.ts";
import { expectJson } from "../../call/cluster-link.ts";
import { levelPairs, queryOf, type ReadOptions, rangePairs } from "../../call/range.ts";
import type { KeyClient } from "../../key-client.ts";
import type { TaskRuntime } from "../../tasks/runtime.ts";

export async function countKeys(
  { client, runtime }: { readonly client: KeyClient; readonly runtime: TaskRuntime },
  prefix: string,
  options: Pick<ReadOptions, "revision" | "signal">,
): Promise<{ readonly count: number; readonly revision: number }> {
  const { link } = runtime;
  try {
    const path = queryOf("/count", [...rangePairs({ prefix }), ...levelPairs(options)]);
    const call = { method: "GET", path, signal: options.signal, ...link.freshness(options) } as const;
    const fields = expectJson(await link.optionalRoutes.call(call, prefix, (sent) => link.sendRead(sent)));
    return { count: numberIn(fields, "count"), revision: numberIn(fields, "revision") };
  } catch (cause) {
    if (!isUnsupported(cause)) throw cause;
  }
  const { revision } = await client.listPage({ prefix }, { ...options, limit: 1 });
  let count = 0;
  for await (const _ of client.keys({ prefix }, { ...options, revision })) count += 1;
  return { count, revision };
}

/**
 * Whether a route may be unavailable: the cluster is too old for it, or a proxy blocks it. If the error has
 * another reason, the fallback fails with it too.
 */
export function isUnsupported(cause: unknown): boolean {
  return cause instanceof BalsaError && !isTransient(cause);
}
