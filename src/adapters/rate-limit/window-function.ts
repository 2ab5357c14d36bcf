/**
 * @module
 * Interprets a new result of a limiter's `timeWindow` function: the window varies, or it belongs to another limiter of
 * the same name. Closures of one source text have the same name, and only their results tell them apart.
 */

import { LRUCache } from "lru-cache";
import type { StoreClient } from "../../client/store-client.ts";
import type { Sharing } from "./join-window.ts";

/** The functions of the limiters with one name. */
interface Namesakes {
  readonly first: unknown;
  areSeveral: boolean;
}

const namesByClient = new WeakMap<StoreClient, LRUCache<string, Namesakes>>();
/** Bounds the memory if the app creates limiters as it runs. */
const namesMax = 1_000;

export class WindowFunction {
  readonly #namesakes: Namesakes;
  /** A function without parameters does not see the request, so all its results are one limit. */
  readonly #isOneLimit: boolean;
  #last: { readonly key: string; readonly windowMs: number } | undefined;
  #hasVaried = false;

  constructor(client: StoreClient, name: string, timeWindow: { readonly length: number }) {
    this.#isOneLimit = timeWindow.length === 0;
    const names = namesByClient.get(client) ?? new LRUCache<string, Namesakes>({ max: namesMax });
    namesByClient.set(client, names);
    this.#namesakes = names.get(name) ?? { first: timeWindow, areSeveral: false };
    this.#namesakes.areSeveral ||= this.#namesakes.first !== timeWindow;
    names.set(name, this.#namesakes);
  }

  /** Records a result. Returns which of the key's windows of other lengths are this limiter's too. */
  sharingOf(key: string, windowMs: number): Sharing {
    this.#hasVaried ||= this.#last?.key === key && this.#last.windowMs !== windowMs;
    this.#last = { key, windowMs };
    if (this.#namesakes.areSeveral && !this.#hasVaried) return "none";
    return this.#isOneLimit ? "all" : "related";
  }
}
