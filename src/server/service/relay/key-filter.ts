/**
 * @module
 * The keys that may have had relayed messages, as a Bloom filter with one hash (FNV-1a). With it, the subscribers of a
 * channel that is only used durably get no gap for the losses of other channels.
 */

const filterBytes = 512;

export class KeyFilter {
  /** Empty until the first key is added. */
  bytes: Uint8Array = new Uint8Array(0);

  add(key: string): void {
    const bit = bitOf(key);
    this.#set(bit >> 3, 1 << (bit & 7));
  }

  /** Adds the keys of another filter. */
  merge(bytes: Uint8Array): void {
    for (let at = 0; at < Math.min(bytes.length, filterBytes); at++) this.#set(at, bytes[at] ?? 0);
  }

  mayHave(key: string): boolean {
    const bit = bitOf(key);
    return ((this.bytes[bit >> 3] ?? 0) & (1 << (bit & 7))) !== 0;
  }

  #set(at: number, mask: number): void {
    if (mask === 0) return;
    if (this.bytes.length === 0) this.bytes = new Uint8Array(filterBytes);
    this.bytes[at] = (this.bytes[at] ?? 0) | mask;
  }
}

function bitOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return ((hash >>> 16) ^ (hash & 0xffff)) % (filterBytes * 8);
}
