/**
 * @module
 * A directory of files, as far as the log needs it: on a disk, in memory, or on a simulated disk.
 */

/**
 * Called by one owner, one write at a time. Whatever rejects ends the node: what the disk then holds is unknown.
 *
 * Reads are synchronous: the log has a thread of its own, and what it reads is mostly in the system's cache.
 */
export interface LogFiles {
  /** Names the directory to an operator. */
  readonly place: string;

  /** Makes the directory when it is missing. Gives the names of its files, which are durable. */
  open(): Promise<readonly string[]>;

  /** Bytes of the file. */
  size(name: string): number;

  /** Fills `into` from `position` on. Gives how many bytes there were: fewer only at the file's end. */
  read(name: string, position: number, into: Buffer): number;

  /** Makes a file of so many zeros, in place of one of that name; durable but for its name. Beside writes to other files. */
  create(name: string, bytes: number): Promise<void>;

  /** Durable when it resolves. Within the file's size. */
  write(name: string, position: number, bytes: Buffer): Promise<void>;

  /** Durable when it resolves. */
  rename(from: string, to: string): Promise<void>;

  /** Durable when it resolves. */
  remove(name: string): Promise<void>;

  close(): void;
}

/** Reads files in chunks of a fixed size, and returns views of them. */
export class FileWindow {
  readonly #files: LogFiles;
  readonly #bytesPerRead: number;
  /** Whether the next piece may overwrite the one before: then views last until the next call. */
  readonly #isReused: boolean;
  #piece: Buffer = Buffer.alloc(0);
  #name = "";
  #from = 0;

  constructor(files: LogFiles, { bytesPerRead, isReused }: { bytesPerRead: number; isReused: boolean }) {
    this.#files = files;
    this.#bytesPerRead = bytesPerRead;
    this.#isReused = isReused;
  }

  /** Fewer bytes only at the file's end. */
  view(name: string, position: number, bytes: number): Buffer {
    const offset = position - this.#from;
    if (name !== this.#name || offset < 0 || offset + bytes > this.#piece.byteLength) this.#load(name, position, bytes);
    return this.#piece.subarray(position - this.#from, position - this.#from + bytes);
  }

  #load(name: string, position: number, bytes: number): void {
    const wanted = Math.max(bytes, this.#bytesPerRead);
    const whole = this.#piece.buffer;
    const isFitting = this.#isReused && whole.byteLength >= wanted;
    const piece = isFitting ? Buffer.from(whole, 0, wanted) : Buffer.allocUnsafeSlow(wanted);
    this.#piece = piece.subarray(0, this.#files.read(name, position, piece));
    this.#name = name;
    this.#from = position;
  }
}
