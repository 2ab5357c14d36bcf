/**
 * @module
 * Streams a backup of the whole store from a node.
 */

import { type ClusterLink, storeRevisionOf } from "../call/cluster-link.ts";
import { interruptedError } from "../call/failures.ts";
import type { ReadOptions } from "../call/range.ts";
import { warnOfCallback } from "../check/arguments.ts";
import { BackupFraming } from "../support/backup-framing.ts";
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
  return {
    revision: storeRevisionOf(response),
    close() {
      warnOfCallback(arguments, "snapshot.close()");
      response.close();
    },
    [Symbol.asyncIterator]: () => chunksOf(response, options.signal),
  };
}

async function* chunksOf(
  response: StreamingResponse,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array, void, void> {
  const framing = new BackupFraming();
  try {
    for await (const chunk of response.chunks) {
      framing.add(chunk);
      yield chunk;
    }
    if (!framing.isComplete) throw new Error("the response ended early");
  } catch (cause) {
    signal?.throwIfAborted();
    throw interruptedError("snapshot: the backup", cause);
  } finally {
    response.close();
  }
}
