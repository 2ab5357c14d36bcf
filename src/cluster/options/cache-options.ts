/**
 * @module
 * What a program says of cache groups whose values it gives.
 */

/** The value of a key; null or undefined when there is none. Text is UTF-8. */
export type LoadCached = (
  key: string,
) => Uint8Array | string | null | undefined | Promise<Uint8Array | string | null | undefined>;

export interface CacheOptions {
  readonly load: LoadCached;
  /** Of keys and values in memory; default 64 MiB. */
  readonly bytesMax?: number;
  /** How long a value is fresh; default: until it is forgotten. */
  readonly ttlMs?: number;
  /** How long after that it may be served while it is loaded anew; default 0. */
  readonly staleWhileRevalidateMs?: number;
  /** How long a load may take; default 5 000. */
  readonly timeoutMs?: number;
}

/** By the names of the groups. */
export type ProgramCaches = Readonly<Record<string, LoadCached | CacheOptions>>;
