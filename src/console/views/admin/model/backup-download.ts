/**
 * @module
 * Receives a backup, and rejects one that is incomplete.
 */

import { joinSignals } from "../../../../base/async/abort.ts";
import { BackupFraming } from "../../../../client/support/backup-framing.ts";
import { type Api, readResponseError } from "../../../api/api.ts";

/** A response that delivers nothing for this long is given up. */
const stallMsDefault = 60_000;

export interface DownloadOptions {
  readonly withTokens: boolean;
  /** Takes the node's own state, which needs no leader. */
  readonly isStale: boolean;
  readonly signal: AbortSignal;
  readonly onProgress: (bytes: number) => void;
  readonly stallMs?: number;
}

export interface DownloadedBackup {
  readonly name: string;
  readonly content: Blob;
}

/** Resolves only with a complete backup. */
export async function downloadBackup(api: Pick<Api, "send">, options: DownloadOptions): Promise<DownloadedBackup> {
  const { withTokens, isStale, onProgress, stallMs = stallMsDefault } = options;
  const query = new URLSearchParams({ ...(withTokens && { tokens: "true" }), ...(isStale && { level: "stale" }) });
  const failure = new AbortController();
  const { signal } = joinSignals([options.signal, failure.signal]);
  const onStall = (): void => failure.abort(new Error("The node has stopped sending."));
  let timer = setTimeout(onStall, stallMs);
  try {
    const response = await api.send("GET", `/snapshot?${query}`, { signal, timeoutMs: Number.POSITIVE_INFINITY });
    if (!response.ok || response.body === null) throw await readResponseError(response);
    const framing = new BackupFraming();
    const transform = (chunk: Uint8Array, output: TransformStreamDefaultController<Uint8Array>): void => {
      clearTimeout(timer);
      timer = setTimeout(onStall, stallMs);
      try {
        framing.add(chunk);
      } catch (error) {
        return failure.abort(error);
      }
      onProgress(framing.bytes);
      output.enqueue(chunk);
    };
    // A browser can move a Blob that it fills from a stream to the disk. It replaces the stream's error with its own.
    const stream = response.body.pipeThrough(new TransformStream({ transform }), { signal });
    const content = await new Response(stream).blob().catch(() => undefined);
    signal.throwIfAborted();
    if (content?.size !== framing.bytes) throw new Error("The connection broke, or the browser ran out of space.");
    if (!framing.isComplete) throw new Error("The response ended before the backup was complete.");
    return { name: `backup-${response.headers.get("balsa-revision") ?? "latest"}.balsa`, content };
  } finally {
    clearTimeout(timer);
    // Releases the connection if the response is unfinished.
    failure.abort();
  }
}
