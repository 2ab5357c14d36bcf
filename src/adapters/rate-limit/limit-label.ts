/**
 * @module
 * Keeps the counts of limiters without a name apart. Their order may differ between instances, so their limits identify
 * them. A limit that is alone needs no label, and so keeps its counts when a deploy changes it.
 */

import { createHash } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { StoreClient } from "../../client/store-client.ts";

/** The limits that would use the same counters. */
interface Limits {
  readonly first: string;
  areSeveral: boolean;
}

const limitsByClient = new WeakMap<StoreClient, LRUCache<string, Limits>>();
/** Bounds the memory if the app creates limiters as it runs. */
const scopesMax = 1_000;

/**
 * Registers a limit for the counters that `scope` names. Returns a function for the label of its keys, which is empty
 * until the client has another limit in that scope.
 */
export function registerLimit(client: StoreClient, scope: readonly unknown[], label: string): () => string {
  const scopes = limitsByClient.get(client) ?? new LRUCache<string, Limits>({ max: scopesMax });
  limitsByClient.set(client, scopes);
  const id = JSON.stringify(scope);
  const limits = scopes.get(id) ?? { first: label, areSeveral: false };
  limits.areSeveral ||= limits.first !== label;
  scopes.set(id, limits);
  return () => (limits.areSeveral ? label : "");
}

/** A function is named by its source text, which is alike in every instance. */
export function labelOf(setting: unknown): string {
  if (typeof setting === "number") return String(setting);
  return `f${createHash("sha256").update(String(setting)).digest("hex").slice(0, 8)}`;
}
