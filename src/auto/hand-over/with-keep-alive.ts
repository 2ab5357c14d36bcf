/**
 * @module
 * Writes keep-alive files while a node waits for its removal, or saves its final backup. The loop may have no leader
 * then, or no longer run, and a founding elsewhere would take the silence for the end of the cluster.
 */

import { sleep } from "../../base/async/timer.ts";
import { readIdentity } from "../../storage/directory/data-directory.ts";
import { directoryOf, openDestination, writeMarker } from "../backups/destination.ts";
import { stoppingKeepAliveMs, stoppingKeepAliveName } from "../backups/keep-alive.ts";
import type { BackupStore } from "../backups/options.ts";
import type { Series } from "../decide/backup-name.ts";

export interface StoppingNode {
  readonly series: Series;
  /** The node's directory. */
  readonly root: string;
  readonly destination: string | BackupStore;
}

/** Settles like `work`. Writes nothing if `node` is null. The next voter that runs prunes the files. */
export async function withKeepAlive<Result>(node: StoppingNode | null, work: () => Promise<Result>): Promise<Result> {
  const end = new AbortController();
  if (node !== null) void keepAlive(node, end.signal);
  try {
    return await work();
  } finally {
    end.abort();
  }
}

/** Never rejects. A write that fails or is silent is followed by the next one. */
async function keepAlive({ series, root, destination }: StoppingNode, signal: AbortSignal): Promise<void> {
  const store = openDestination(destination);
  const write = async (): Promise<void> => {
    const identity = await readIdentity(root);
    if (identity === null || signal.aborted) return;
    await writeMarker(store, stoppingKeepAliveName(series, identity, Date.now()), signal);
  };
  for (;;) {
    await sleep(stoppingKeepAliveMs, signal, { background: true });
    if (signal.aborted) return;
    const written = write().catch(() => undefined);
    // Each call to a hung file system blocks a thread of libuv's pool, which the node and the backup need.
    if (directoryOf(destination) !== null) await written;
  }
}
