/**
 * @module
 * Finds the end of a backup by the file's own framing (storage/backup/format.ts), because a proxy can end a broken
 * response as if it were complete.
 */

const magic = "balsa backup ";
const lineFeed = 0x0a;
const blockHeadBytes = 9;
const endKind = 0x65;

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
    for (let at = 0; at < chunk.length;) {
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
