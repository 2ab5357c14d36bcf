/**
 * @module
 * The entry of a pool thread. Its jobs are the functions exported here.
 */

export { inflateBlock, inspectSnapshot } from "../src/storage/snapshot/job.ts";
export { inspectTable } from "../src/storage/state/verify/table-file.ts";
