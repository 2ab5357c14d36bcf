/**
 * @module
 * The entry of a pool thread. Its jobs are the functions exported here.
 */

import { collectYoung } from "../src/actors/runtime/buffer-collection.ts";
import { inflateBlock as inflate } from "../src/storage/snapshot/job.ts";

export { inspectSnapshot } from "../src/storage/snapshot/job.ts";
export { inspectTable } from "../src/storage/state/verify/table-file.ts";

export const inflateBlock: typeof inflate = (block) => {
  // Frees this block's buffers once the result is sent.
  setImmediate(collectYoung);
  return inflate(block);
};
