/**
 * @module
 * A backup of the whole store, as it comes from a node.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isError } from "../../base/errors/caught.ts";
import { type ClusterLink, expectStatus, storeRevisionOf } from "../call/cluster-link.ts";
import type { ReadOptions } from "../call/range.ts";
import type { OpenAnswer } from "../transport/exchange.ts";

export interface SnapshotOptions extends Omit<ReadOptions, "revision"> {
  /** Whether it holds the cluster's tokens too: names, rights and hashes, no secrets. Default false. */
  readonly tokens?: boolean;
}

/**
 * The bytes of a backup file, to be read once: `await pipeline(snapshot, createWriteStream(path))`. Reading throws
 * `CONNECTION_LOST` when they do not come whole.
 */
export interface Snapshot extends AsyncIterable<Uint8Array> {
  /** Of the store, as the backup has it. */
  readonly revision: number;
  /** Ends it, when it is not read to its end. */
  close(): void;
}

export async function openSnapshot(link: ClusterLink, options: SnapshotOptions): Promise<Snapshot> {
  const answer = await link.open("/snapshot", options.tokens === true ? ["tokens=true"] : [], options);
  if (!("chunks" in answer)) {
    expectStatus(answer, 200);
    throw new BalsaError("INTERNAL", "the node answered with nothing");
  }
  return {
    revision: storeRevisionOf(answer),
    close: () => answer.close(),
    [Symbol.asyncIterator]: () => chunksOf(answer, options.signal),
  };
}

async function* chunksOf(answer: OpenAnswer, signal: AbortSignal | undefined): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* answer.chunks;
  } catch (cause) {
    signal?.throwIfAborted();
    if (cause instanceof BalsaError || !isError(cause)) throw cause;
    throw new BalsaError("CONNECTION_LOST", `snapshot: the backup broke off: ${cause.message}`);
  } finally {
    answer.close();
  }
}
