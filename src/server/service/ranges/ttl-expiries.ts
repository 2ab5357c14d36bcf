/**
 * @module
 * Turns each listed key's own `ttl` into an expiry, for an export. A listing otherwise shows only the lease's id, which
 * an import cannot use.
 */

import { isKeyTtl } from "../../../kv/machine/lease-time.ts";
import type { KeyItem } from "../../../kv/rows/record.ts";
import type { ReadView } from "../../../kv/state-view.ts";

/** Any other lease stays, as does a `ttl` that was renewed. `viewWallMs` is the wall-clock time of `view.time`. */
export async function* withTtlsAsExpiries(
  view: ReadView,
  batches: AsyncIterable<readonly KeyItem[]>,
  viewWallMs: number,
): AsyncGenerator<readonly KeyItem[]> {
  for await (const items of batches) yield await Array.fromAsync(items, (item) => convert(view, item, viewWallMs));
}

/**
 * A resumed stream lists a past revision, and the history has no leases. So a key whose lease was replaced since then
 * has its newer state, and a deleted one keeps its lease.
 */
async function convert(view: ReadView, item: KeyItem, viewWallMs: number): Promise<KeyItem> {
  if (item.leaseId === 0) return item;
  const lease = await view.lease(item.leaseId);
  if (lease !== undefined)
    return isKeyTtl(lease)
      ? { ...item, leaseId: 0, expiresAt: Math.round(viewWallMs + lease.dueTime - view.time) }
      : item;
  const newer = await view.getAt(item.key, view.revision, () => true);
  if (newer === undefined || newer.leaseId === item.leaseId) return item;
  return await convert(view, { ...newer, key: item.key, value: item.value && newer.value }, viewWallMs);
}
