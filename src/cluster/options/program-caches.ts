/**
 * @module
 * Cache groups whose values the embedding program loads: validates their options, and calls their load functions.
 */

import type { ProgramCache } from "../../actors/protocol/config.ts";
import type { LoadResult, LoadValue } from "../../actors/protocol/main-ingress.ts";
import { realClock } from "../../base/async/clock.ts";
import { isGroupName } from "../../base/cache/group-rules.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { loggerOf } from "../../base/logger.ts";
import {
  aFunction,
  aNumber,
  anInteger,
  checkValues,
  describeValue,
  isRecord,
  rejectOption,
  withNumbers,
} from "./expectation.ts";
import { requireKnown } from "./option-names.ts";
import type { CacheOptions, LoadCached, NodeOptions, ProgramCaches } from "./options.ts";

const cacheExpectations = {
  load: aFunction,
  bytesMax: anInteger(1, Number.MAX_SAFE_INTEGER),
  ttlMs: aNumber(1, Number.MAX_SAFE_INTEGER),
  staleWhileRevalidateMs: aNumber(0, Number.MAX_SAFE_INTEGER),
  timeoutMs: aNumber(1, 60_000),
} satisfies Record<keyof CacheOptions, unknown>;

/** Throws a StartError that names the group and its field. */
export function checkCaches(caches: ProgramCaches): void {
  for (const [name, cache] of Object.entries(caches)) {
    if (!isGroupName(name))
      throw new StartError(`caches has ${describeValue(name)}, which is no name of a cache group`);
    if (typeof cache === "function") continue;
    const option = `caches.${name}`;
    if (!isRecord(cache)) rejectOption(option, cache, "a function, or { load, ttlMs: 60_000 }");
    requireKnown(option, cache, Object.keys(cacheExpectations));
    if (typeof cache.load !== "function") rejectOption(`${option}.load`, cache.load, "a function");
    checkValues(`${option}.`, limitsOf(cache), cacheExpectations);
  }
}

/** The copy is not for calling `load`, which may be a method. */
function limitsOf(cache: CacheOptions): Omit<CacheOptions, "load"> {
  return withNumbers(cache, ["bytesMax", "ttlMs", "staleWhileRevalidateMs", "timeoutMs"]);
}

export function programCachesOf(caches: ProgramCaches): readonly ProgramCache[] {
  return Object.entries(caches).map(([name, cache]) => {
    const limits = typeof cache === "function" ? {} : limitsOf(cache);
    const { bytesMax = 64 * 1024 * 1024, ttlMs, staleWhileRevalidateMs: staleMs = 0, timeoutMs = 5_000 } = limits;
    return { name, bytesMax, ...(ttlMs === undefined ? {} : { ttlMs }), staleMs, timeoutMs };
  });
}

/** Each group logs at most one failure per interval. */
const failureLogIntervalMs = 1_000;

/** Calls the program's load functions for ingress. */
export class ProgramLoader {
  readonly #caches: ProgramCaches;
  readonly #options: Pick<NodeOptions, "valueBytesMax" | "log">;
  readonly #loggedAtMs = new Map<string, number>();

  constructor(caches: ProgramCaches, options: Pick<NodeOptions, "valueBytesMax" | "log">) {
    this.#caches = caches;
    this.#options = options;
  }

  /** Never rejects. A failed load is logged and returned as `valueFailed`. */
  async handleLoad({ loadId, group, key }: LoadValue): Promise<LoadResult> {
    try {
      const value = await load(this.#caches[group], key);
      const bytes = value?.length ?? 0;
      const bytesMax = this.#options.valueBytesMax;
      if (bytes <= bytesMax) return { kind: "valueLoaded", loadId, value };
      throw new RangeError(`the value has ${bytes} bytes, and valueBytesMax is ${bytesMax}`);
    } catch (cause) {
      this.#logFailure(group, messageOf(cause));
      return { kind: "valueFailed", loadId };
    }
  }

  #logFailure(group: string, failure: string): void {
    const nowMs = realClock.monotonic();
    if (nowMs - (this.#loggedAtMs.get(group) ?? Number.NEGATIVE_INFINITY) < failureLogIntervalMs) return;
    this.#loggedAtMs.set(group, nowMs);
    loggerOf(this.#options.log).warn(`cache group ${group}: ${failure}`, { group });
  }
}

async function load(cache: LoadCached | CacheOptions | undefined, key: string): Promise<Uint8Array | null> {
  const value = await (typeof cache === "function" ? cache(key) : cache?.load(key));
  if (value === undefined || value === null) return null;
  if (typeof value === "string") return Buffer.from(value);
  // Accepts views from any realm: test runners such as Jest have their own Uint8Array.
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  throw new TypeError(`load gave ${typeof value}, and has to give a string, a Uint8Array, or null`);
}
