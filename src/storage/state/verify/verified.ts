/**
 * @module
 * Converts the decoding error of a damaged row into a `StorageError`.
 */

import { StorageError } from "../../../base/errors/balsa-error.ts";
import { RecordFormatError } from "../../../kv/rows/record.ts";

/** Calls `decode`, and reports a damaged row as a disk failure. */
export function verifiedSync<Decoded>(decode: () => Decoded): Decoded {
  try {
    return decode();
  } catch (cause) {
    throw asStorageError(cause);
  }
}

/** The asynchronous form of `verifiedSync`. */
export async function verified<Decoded>(decode: () => Decoded | Promise<Decoded>): Promise<Decoded> {
  try {
    return await decode();
  } catch (cause) {
    throw asStorageError(cause);
  }
}

function asStorageError(cause: unknown): unknown {
  return cause instanceof RecordFormatError ? new StorageError("the state holds a damaged row", { cause }) : cause;
}
