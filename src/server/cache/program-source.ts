/**
 * @module
 * Values that a function of the embedding program gives. It runs on the program's thread.
 */

import { isUtf8 } from "node:buffer";
import type { Loaded } from "../../base/cache/read-through.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { keyBytes } from "./key.ts";
import { type Content, loadedOf, type Source, sourceFailed, sourceTooSlow } from "./source.ts";

/** Null when there is no such key. Rejects when the function threw, and with TIMEOUT when it is late. */
export type LoadFromProgram = (group: string, key: string, timeoutMs: number) => Promise<Uint8Array | null>;

export class ProgramSource implements Source {
  readonly #group: string;
  readonly #timeoutMs: number;
  readonly #load: LoadFromProgram;

  constructor(group: string, timeoutMs: number, load: LoadFromProgram) {
    this.#group = group;
    this.#timeoutMs = timeoutMs;
    this.#load = load;
  }

  /** The function is given text: a key that is none is not there. */
  async load(key: string): Promise<Loaded<Content>> {
    const bytes = Buffer.from(keyBytes(key));
    if (!isUtf8(bytes)) return loadedOf(null);
    try {
      return loadedOf(await this.#load(this.#group, bytes.toString(), this.#timeoutMs));
    } catch (error) {
      if (error instanceof BalsaError) throw sourceTooSlow(this.#timeoutMs);
      throw sourceFailed("the function of this group failed; the program's log says why");
    }
  }
}
