/**
 * @module
 * Streams a linearizable backup from the running node to the destination, under a name that holds its position.
 * The backups of each interval, of each minute, and before a wait for a successor all take this path.
 */

import type { BalsaClient } from "../../client/balsa-client.ts";
import { BackupFile } from "../../storage/backup/backup-file.ts";
import type { BackupHeader } from "../../storage/backup/format.ts";
import { type BackupFacts, formatBackupName, type Series } from "../decide/backup-name.ts";
import type { BackupStore } from "./options.ts";
import type { SavedBackup } from "./state.ts";

/** A running node, in this thread or over HTTP. */
export interface BackedUpNode {
  readonly client: Pick<BalsaClient, "snapshot">;
  readonly readTerm: () => Promise<number>;
}

export interface PeriodicBackup extends Pick<BackupFacts, "line" | "generation"> {
  readonly series: Series;
  readonly tokens: boolean;
  readonly signal: AbortSignal;
}

/** Null if an election has come between. */
export async function savePeriodicBackup(
  { client, readTerm }: BackedUpNode,
  store: BackupStore,
  { series, line, generation, tokens, signal }: PeriodicBackup,
): Promise<SavedBackup | null> {
  const term = await readTerm();
  const chunks = (await client.snapshot({ tokens, signal }))[Symbol.asyncIterator]();
  try {
    const { header, all } = await withHeader(chunks);
    // The request may have waited for a leader. The backup holds no write from after this time.
    const timeMs = Date.now();
    // A linearizable backup ends in its leader's term.
    if ((await readTerm()) !== term) return null;
    const { clusterId, appliedIndex: index, revision } = header;
    const name = formatBackupName(series, { line, generation, clusterId, term, index, timeMs, final: null });
    let bytes = 0;
    async function* counted(): AsyncGenerator<Uint8Array> {
      for await (const chunk of all) {
        bytes += chunk.byteLength;
        yield chunk;
      }
    }
    await store.write(name, counted(), signal);
    return { name, clusterId, term, index, revision, bytes };
  } finally {
    await chunks.return?.();
  }
}

/** Reads the header. `all` then yields the whole backup. */
async function withHeader(
  chunks: AsyncIterator<Uint8Array>,
): Promise<{ readonly header: BackupHeader; readonly all: AsyncIterable<Uint8Array> }> {
  const taken: Uint8Array[] = [];
  async function* rest(onChunk?: (chunk: Uint8Array) => void): AsyncGenerator<Uint8Array> {
    for (let next = await chunks.next(); next.done !== true; next = await chunks.next()) {
      onChunk?.(next.value);
      yield next.value;
    }
  }
  const file = await BackupFile.open({ name: "the backup", read: () => rest((chunk) => taken.push(chunk)) });
  await file.close();
  async function* all(): AsyncGenerator<Uint8Array> {
    yield* taken;
    yield* rest();
  }
  return { header: file.header, all: all() };
}
