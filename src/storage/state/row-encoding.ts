/**
 * @module
 * How LevelDB stores the values of the state's rows.
 *
 * classic-level 3 never frees its copy of an empty value (`DisposeSliceBuffer` in binding.cc). That leaks 32 bytes for
 * each lease, keep-alive and leased key, whose index rows are empty. So a placeholder is stored instead. Only the keys
 * of those rows are read.
 */

/** No row has this value: the only others that are as short are row keys, which start with a table's prefix. */
const placeholder = Uint8Array.of(0xff, 0x00, 0xfe);

function encode(value: Uint8Array): Uint8Array {
  return value.length === 0 ? placeholder : value;
}

function decode(stored: Uint8Array): Uint8Array {
  const isEmpty = stored.length === placeholder.length && Buffer.compare(stored, placeholder) === 0;
  return isEmpty ? stored.subarray(0, 0) : stored;
}

interface RowEncoding {
  readonly name: string;
  readonly format: "view";
  readonly encode: typeof encode;
  readonly decode: typeof decode;
}

export const rowEncoding: RowEncoding = { name: "balsa-row", format: "view", encode, decode };
