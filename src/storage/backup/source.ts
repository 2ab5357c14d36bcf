/**
 * @module
 * The bytes of a backup, read in order from a file or a stream, with a checksum of all that was consumed.
 */

import { createHash, type Hash } from "node:crypto";
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";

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

export function nameOfBackup(input: BackupInput): string {
  return typeof input === "string" ? input : input.name;
}

export class Source {
  readonly size: number | undefined;
  offset = 0;
  readonly #name: string;
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #whole: Hash = createHash("sha256");
  /** Bytes that were read but not yet consumed. */
  #ahead: Buffer = Buffer.alloc(0);

  private constructor({ name, size, read }: BackupStream) {
    this.#name = name;
    this.#chunks = read()[Symbol.asyncIterator]();
    this.size = size;
  }

  static async open(input: BackupInput): Promise<Source> {
    if (typeof input !== "string") return new Source(input);
    return new Source({ name: input, size: (await stat(input)).size, read: () => createReadStream(input) });
  }

  refusal(what: string): BackupFormatError {
    return new BackupFormatError(this.#name, what);
  }

  digest(): Buffer {
    return this.#whole.copy().digest();
  }

  /** `start` is the offset of the block or line that the bytes belong to. */
  async take(bytes: number, begun: number = this.offset): Promise<Buffer> {
    const taken = await this.peek(bytes);
    if (taken.byteLength < bytes) throw this.cutOff(begun);
    this.#ahead = this.#ahead.subarray(bytes);
    this.offset += bytes;
    this.#whole.update(taken);
    return taken;
  }

  /** Returns the next bytes without consuming them; fewer only at the end. */
  async peek(bytes: number): Promise<Buffer> {
    const parts: Uint8Array[] = [this.#ahead];
    for (let filled = this.#ahead.byteLength; filled < bytes; ) {
      const next = await this.#chunks.next();
      if (next.done === true) break;
      parts.push(next.value);
      filled += next.value.byteLength;
    }
    if (parts.length > 1) this.#ahead = Buffer.concat(parts);
    return this.#ahead.subarray(0, bytes);
  }

  /** Valid once `peek` has reached the end. */
  cutOff(begun: number): BackupFormatError {
    const end = this.offset + this.#ahead.byteLength;
    const where = begun < end ? `, within what begins at byte ${begun}` : "";
    return this.refusal(
      `is incomplete: it ends at byte ${end}${where}. It was cut off, as by a full disk or a broken connection`,
    );
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }
}
