/**
 * @module
 * Seeded randomness for fuzz: a run is repeated by `BALSA_FUZZ_SEED=<seed>`.
 */

import { type Random } from "../../../scripts/stage/random.ts";
import { testSeed } from "../../support/host/seed.ts";

/** The seed of the fuzz tests. `npm run fuzz` draws its own. */
export const fuzzSeed: number = Number(process.env["BALSA_FUZZ_SEED"] ?? testSeed);

/** Heads that have hurt CBOR decoders: bignums, references, indefinite, huge and deep lists. */
const nastyHeads: readonly (readonly number[])[] = [
  [0xc2, 0x5a, 0x00, 0x01, 0x86, 0xa0],
  [0xd8, 0x1c],
  [0xd8, 0x1d, 0x00],
  [0xd9, 0xdf, 0xff],
  [0x9f],
  [0xbf],
  [0x5f],
  [0x9a, 0xff, 0xff, 0xff, 0xff],
  [0xba, 0x7f, 0xff, 0xff, 0xff],
  [0x9b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff],
  [0x5a, 0xff, 0xff, 0xff, 0xff],
  [0x7a, 0x00, 0xff, 0xff, 0xff],
  [0x1b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff],
  [0xfb, 0x7f, 0xf8, 0, 0, 0, 0, 0, 0],
  [0xf7],
  [0xff],
];

/** A mutated copy of valid bytes. */
export function mutated(bytes: Uint8Array, random: Random): Uint8Array {
  let copy: Uint8Array = Uint8Array.from(bytes); // The slice of a Buffer would be a view.
  for (let changes = 1 + random.below(4); changes > 0; changes -= 1) copy = mutatedOnce(copy, random);
  return copy;
}

function mutatedOnce(bytes: Uint8Array, random: Random): Uint8Array {
  const at = random.below(bytes.byteLength + 1);
  switch (random.below(7)) {
    case 0: {
      const copy = bytes.slice();
      copy[at] = (copy[at] ?? 0) ^ (1 << random.below(8));
      return copy;
    }
    case 1: {
      const copy = bytes.slice();
      copy[at] = random.below(256);
      return copy;
    }
    case 2:
      return bytes.slice(0, at);
    case 3:
      return new Uint8Array([...bytes.subarray(0, at), ...random.pick(nastyHeads), ...bytes.subarray(at)]);
    case 4:
      return new Uint8Array([...bytes.subarray(0, at), ...random.bytes(random.below(16)), ...bytes.subarray(at)]);
    case 5:
      return new Uint8Array([...bytes.subarray(0, at), ...bytes.subarray(random.below(bytes.byteLength + 1))]);
    default:
      return new Uint8Array([...new Uint8Array(random.below(2000)).fill(random.pick([0x81, 0xa1, 0x9f])), ...bytes]);
  }
}
