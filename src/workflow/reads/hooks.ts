/**
 * @module
 * Reads hooks. A hook is open only until its run ends, although its keys may stay a little longer.
 */

import { HookNotFoundError } from "@workflow/errors";
import type { Hook, ListHooksParams } from "@workflow/world";
import type { Item } from "../../client/api/item.ts";
import { itemIn } from "../../client/api/transaction.ts";
import { hasEnded, hookIn, type Row, rowIn, runIn } from "../log/records.ts";
import type { Store } from "../store.ts";
import { payloadOf, type Resolve } from "./events.ts";
import { type Page, pageOfKeys } from "./pages.ts";

/** `row` is its `hook_created`. */
export function publicHook(runId: string, row: Row, metadata: unknown): Hook {
  const { correlationId: hookId, createdAt, specVersion, eventData: { token, isWebhook, isSystem } = {} } = row;
  const owner = { ownerId: "", projectId: "", environment: "" };
  return { runId, hookId, token, metadata, isWebhook, isSystem, createdAt, specVersion, ...owner } as Hook;
}

async function openHookOf(store: Store, item: Item | undefined, resolve: Resolve): Promise<Hook | undefined> {
  const hook = hookIn(item);
  if (hook === undefined) return undefined;
  const { runId, slot } = hook;
  const reads = [store.keys.run(runId), store.keys.event(runId, slot)].map((key) => ({ get: { key } }));
  const [record, creation] = (await store.read(reads)).map(itemIn);
  const run = runIn(record);
  if (run === undefined || hasEnded(run) || creation === undefined) return undefined;
  const row = rowIn(creation);
  return publicHook(runId, row, await payloadOf(store, runId, row, resolve));
}

/** `name` is the id or token that `key` stands for. */
export async function getHook(store: Store, key: string, name: string, resolve: Resolve): Promise<Hook> {
  const hook = await openHookOf(store, await store.get(key), resolve);
  if (hook === undefined) throw new HookNotFoundError(name);
  return hook;
}

export function listHooks(store: Store, { runId, pagination, resolveData }: ListHooksParams = {}): Promise<Page<Hook>> {
  const folder = runId ? store.keys.data(runId, "hooks") : store.keys.hooks;
  return pageOfKeys(store, [folder], pagination, (item) => openHookOf(store, item, resolveData));
}
