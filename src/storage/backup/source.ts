/**
 * @module
 * The bytes of a backup, read in order from a file or a stream, with a checksum of all that was consumed.
 */

import { createHash, type Hash } from "node:crypto";
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";

/** Several blocks, since each read is a round trip through the thread pool. */
const readBytes = 256 * 1024;

/** A backup that has no path, such as one in a pipe. */
export interface BackupStream {
  /** For messages. */
  readonly name: string;
  /** In bytes; undefined if it is not known in advance. */
  readonly size?: number | undefined;
  /** Starts at the first byte. A restore calls it several times. */
  readonly read: () => AsyncIterable<Uint8Array>;
}

/** A path, or a stream. */
export type BackupInput = string | BackupStream;

/**
 * Thrown for a file that is not a complete, undamaged backup in a supported format. The message says what is wrong, and
 * where.
 */
export class BackupFormatError extends Error {
  constructor(input: BackupInput, what: string) {
    super(`${nameOfBackup(input)} ${what}`);
    this.name = "BackupFormatError";
  }
}

/** The file has a format version that only a later release reads. */
export class UnknownVersionError extends BackupFormatError {}

export function nameOfBackup(input: BackupInput): string {
  return typeof input === "string" ? input : input.name;
}

export class BackupBytes {
  readonly size: number | undefined;
  offset = 0;
  readonly #name: string;
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #fileHash: Hash = createHash("sha256");
  /** Bytes that were read but not yet consumed. */
  #buffered: Buffer = Buffer.alloc(0);

  private constructor({ name, size, read }: BackupStream) {
    this.#name = name;
    this.#chunks = read()[Symbol.asyncIterator]();
    this.size = size;
  }

  static async open(input: BackupInput): Promise<BackupBytes> {
    if (typeof input !== "string") return new BackupBytes(input);
    const read = (): AsyncIterable<Uint8Array> => createReadStream(input, { highWaterMark: readBytes });
    return new BackupBytes({ name: input, size: (await stat(input)).size, read });
  }

  formatError(what: string): BackupFormatError {
    return new BackupFormatError(this.#name, what);
  }

  versionError(kind: string, version: string, versionMax: number): UnknownVersionError {
    return new UnknownVersionError(
      this.#name,
      `is ${kind} of format ${version}, and this version of Balsa reads formats up to ${versionMax}: use the version that made it, or a later one`,
    );
  }

  digest(): Buffer {
    return this.#fileHash.copy().digest();
  }

  /** `start` is the offset of the block or line that the bytes belong to. */
  async take(bytes: number, start: number = this.offset): Promise<Buffer> {
    const taken = await this.peek(bytes);
    if (taken.byteLength < bytes) throw this.truncationError(start);
    this.#buffered = this.#buffered.subarray(bytes);
    this.offset += bytes;
    this.#fileHash.update(taken);
    return taken;
  }

  /** Returns the next bytes without consuming them; fewer only at the end. */
  async peek(bytes: number): Promise<Buffer> {
    const parts: Uint8Array[] = [this.#buffered];
    for (let filled = this.#buffered.byteLength; filled < bytes;) {
      const next = await this.#chunks.next();
      if (next.done === true) break;
      parts.push(next.value);
      filled += next.value.byteLength;
    }
    if (parts.length > 1) this.#buffered = Buffer.concat(parts);
    return this.#buffered.subarray(0, bytes);
  }

  /** Valid once `peek` has reached the end. */
  truncationError(start: number): BackupFormatError {
    const end = this.offset + this.#buffered.byteLength;
    const where = start < end ? `, within what begins at byte ${start}` : "";
    return this.formatError(
      `is incomplete: it ends at byte ${end}${where}. It was cut off, as by a full disk or a broken connection`,
    );
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }
}
