/**
 * @module
 * What `import … from "balsa/cache"` gives: a cache in the memory of a program, in front of the store.
 */

export { StoreCache, type StoreCacheCounts, type StoreCacheOptions } from "./store-cache.ts";
