/**
 * @module
 * Receives a backup, and rejects one that is incomplete. A proxy can end a broken response as if it were complete, so
 * the end is found by the file's own framing (storage/backup/format.ts).
 */

import { joinSignals } from "../../../../base/async/abort.ts";
import { type Api, errorOf } from "../../../api/api.ts";

const magic = "balsa backup ";
const lineFeed = 0x0a;
const blockHeadBytes = 9;
const endKind = 0x65;
/** A response that delivers nothing for this long is given up. */
const stallMsDefault = 60_000;

/** Follows the two header lines and the blocks of a backup, without keeping them. */
export class BackupFraming {
  #bytes = 0;
  #lines = 0;
  #head: number[] = [];
  /** The bytes that remain of the current block's payload. */
  #remaining = 0;
  #isLastBlock = false;

  get bytes(): number {
    return this.#bytes;
  }

  get isComplete(): boolean {
    return this.#isLastBlock && this.#remaining === 0;
  }

  /** Throws if the bytes cannot belong to a backup. */
  add(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length; ) {
      const skipped = Math.min(this.#remaining, chunk.length - at);
      if (skipped === 0) this.#addByte(chunk[at] ?? 0, this.#bytes + at);
      else this.#remaining -= skipped;
      at += Math.max(skipped, 1);
    }
    this.#bytes += chunk.length;
  }

  #addByte(byte: number, offset: number): void {
    if (this.#isLastBlock || (offset < magic.length && byte !== magic.charCodeAt(offset)))
      throw new Error("The response is not a backup.");
    if (this.#lines < 2) this.#lines += byte === lineFeed ? 1 : 0;
    else if (this.#head.push(byte) === blockHeadBytes) {
      this.#isLastBlock = this.#head[0] === endKind;
      this.#remaining = this.#head.slice(1, 5).reduce((length, each) => length * 256 + each, 0);
      this.#head = [];
    }
  }
}

export interface DownloadOptions {
  readonly withTokens: boolean;
  /** Takes the node's own state, which needs no leader. */
  readonly isStale: boolean;
  readonly signal: AbortSignal;
  readonly onProgress: (bytes: number) => void;
  readonly stallMs?: number;
}

export interface BackupFile {
  readonly name: string;
  readonly content: Blob;
}

/** Resolves only with a complete backup. */
export async function downloadBackup(api: Pick<Api, "send">, options: DownloadOptions): Promise<BackupFile> {
  const { withTokens, isStale, onProgress, stallMs = stallMsDefault } = options;
  const query = new URLSearchParams({ ...(withTokens && { tokens: "true" }), ...(isStale && { level: "stale" }) });
  const failure = new AbortController();
  const { signal } = joinSignals([options.signal, failure.signal]);
  const onStall = (): void => failure.abort(new Error("The node has stopped sending."));
  let timer = setTimeout(onStall, stallMs);
  try {
    const response = await api.send("GET", `/snapshot?${query}`, { signal, timeoutMs: Number.POSITIVE_INFINITY });
    if (!response.ok || response.body === null) throw await errorOf(response);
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
