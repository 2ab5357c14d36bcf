/**
 * @module
 * Streams a backup of the whole store from a node.
 */

import { BalsaError } from "../../base/errors/balsa-error.ts";
import { isError } from "../../base/errors/caught.ts";
import { type ClusterLink, expectStatus, storeRevisionOf } from "../call/cluster-link.ts";
import type { ReadOptions } from "../call/range.ts";
import type { StreamingResponse } from "../transport/exchange.ts";

export interface SnapshotOptions extends Omit<ReadOptions, "revision"> {
  /** Whether to include the cluster's tokens: names, permissions and hashes, but no secrets. Default false. */
  readonly tokens?: boolean;
}

/**
 * The bytes of a backup file, readable once: `await pipeline(snapshot, createWriteStream(path))`. Reading throws
 * `CONNECTION_LOST` if the stream is incomplete.
 */
export interface Snapshot extends AsyncIterable<Uint8Array> {
  /** The store revision of the backup. */
  readonly revision: number;
  /**
   * Closes a backup that is not read to its end.
   *
   * @example
   * const snapshot = await client.snapshot();
   * if (snapshot.revision === lastBackupRevision) snapshot.close();
   */
  close(): void;
}

export async function openSnapshot(link: ClusterLink, options: SnapshotOptions): Promise<Snapshot> {
  const response = await link.open("/snapshot", options.tokens === true ? ["tokens=true"] : [], options);
  if (!("chunks" in response)) {
    expectStatus(response, 200);
    throw new BalsaError("INTERNAL", "the node's response has no stream");
  }
  return {
    revision: storeRevisionOf(response),
    close: () => response.close(),
    [Symbol.asyncIterator]: () => chunksOf(response, options.signal),
  };
}

async function* chunksOf(
  response: StreamingResponse,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* response.chunks;
  } catch (cause) {
    signal?.throwIfAborted();
    if (cause instanceof BalsaError || !isError(cause)) throw cause;
    throw new BalsaError("CONNECTION_LOST", `snapshot: the backup was interrupted: ${cause.message}`);
  } finally {
    response.close();
  }
}
