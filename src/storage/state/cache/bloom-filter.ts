/**
 * @module
 * A Bloom filter that grows as keys are added.
 *
 * Ten bits per key and seven probes give about 1 % false positives, and there are no false negatives. It grows by
 * adding layers, each with twice the capacity of the last, so keys are never rehashed.
 */

import { mixHash } from "./key-hash.ts";

const bitsPerKey = 10;
const probes = 7;
const firstLayerBits = 2 ** 20;

interface Layer {
  readonly words: Uint32Array;
  /** The number of bits, a power of two, minus one. */
  readonly mask: number;
  freeCapacity: number;
}

export class BloomFilter {
  readonly #layers: Layer[] = [];
  #size = 0;
  #bytes = 0;

  constructor() {
    this.#grow(firstLayerBits);
  }

  /** The number of distinct keys added, without the few false positives. */
  get size(): number {
    return this.#size;
  }

  /** Its memory use. */
  get bytes(): number {
    return this.#bytes;
  }

  /** `hash` comes from `hashOfKey`. */
  add(hash: number): void {
    if (this.mayContain(hash)) return;
    const last = this.#layers.at(-1);
    const layer = last === undefined || last.freeCapacity === 0 ? this.#grow(2 * ((last?.mask ?? 0) + 1)) : last;
    layer.freeCapacity -= 1;
    this.#size += 1;
    const { words, mask } = layer;
    const stride = strideOf(hash);
    for (let probe = 0, at = hash; probe < probes; probe++, at = (at + stride) | 0) {
      const word = (at & mask) >>> 5;
      words[word] = (words[word] ?? 0) | (1 << (at & 31));
    }
  }

  /** False only for keys that were never added. */
  mayContain(hash: number): boolean {
    const stride = strideOf(hash);
    for (const layer of this.#layers) if (isSet(layer, hash, stride)) return true;
    return false;
  }

  #grow(bits: number): Layer {
    const layer = { words: new Uint32Array(bits / 32), mask: bits - 1, freeCapacity: Math.floor(bits / bitsPerKey) };
    this.#layers.push(layer);
    this.#bytes += layer.words.byteLength;
    return layer;
  }
}

/**
 * Each probe is a sum of two hashes (Kirsch and Mitzenmacher, "Less hashing, same performance"). The stride is odd, so
 * that no two probes coincide in a layer whose size is a power of two.
 */
function strideOf(hash: number): number {
  return mixHash(hash ^ 0x5bd1e995) | 1;
}

function isSet({ words, mask }: Layer, hash: number, stride: number): boolean {
  for (let probe = 0, at = hash; probe < probes; probe++, at = (at + stride) | 0) {
    if (((words[(at & mask) >>> 5] ?? 0) & (1 << (at & 31))) === 0) return false;
  }
  return true;
}
