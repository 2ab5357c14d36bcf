/**
 * @module
 * A fast key hash for in-memory tables, the same in every process. It does not resist deliberate collisions, which make
 * these tables slow but never wrong.
 */

/** A signed 32-bit hash: FNV-1a, followed by an avalanche step. */
export function hashOfKey(key: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ (key[at] ?? 0), 0x01000193);
  return mixHash(hash);
}

/** Derives another hash from a hash (the finalizer of MurmurHash3). */
export function mixHash(hash: number): number {
  let bits = hash;
  bits = Math.imul(bits ^ (bits >>> 16), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return bits ^ (bits >>> 16);
}
