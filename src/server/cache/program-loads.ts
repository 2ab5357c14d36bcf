/**
 * @module
 * The cache source that calls a function of the embedding program, on the program's thread.
 */

import { isUtf8 } from "node:buffer";
import type { LoadResult, LoadValue } from "../../actors/protocol/main-ingress.ts";
import { withTimeout } from "../../base/cache/loads.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { keyBytes } from "./key.ts";
import { type CacheLoader, loadedOf, sourceFailed, sourceTooSlow } from "./source.ts";

interface PendingLoad {
  resolve(value: Uint8Array | null): void;
  reject(cause: Error): void;
}

export class ProgramLoads {
  readonly #send: (message: LoadValue) => void;
  readonly #waiting = new Map<number, PendingLoad>();
  #lastLoadId = 0;

  constructor(send: (message: LoadValue) => void) {
    this.#send = send;
  }

  /** The number of loads that have neither finished nor timed out. */
  get size(): number {
    return this.#waiting.size;
  }

  /** Null when there is no such key. Rejects when the function failed, and with TIMEOUT when it is late. */
  load(group: string, key: string, timeoutMs: number): Promise<Uint8Array | null> {
    const loadId = ++this.#lastLoadId;
    const loading = new Promise<Uint8Array | null>((resolve, reject) => {
      this.#waiting.set(loadId, { resolve, reject });
      this.#send({ kind: "loadValue", loadId, group, key });
    });
    // The function may never return.
    return withTimeout(loading, timeoutMs).finally(() => this.#waiting.delete(loadId));
  }

  close(): void {
    for (const waiting of this.#waiting.values()) waiting.reject(new Error("this node is shutting down"));
  }

  onMessage(message: LoadResult): void {
    const waiting = this.#waiting.get(message.loadId);
    if (message.kind === "valueFailed") return waiting?.reject(new Error("the function failed"));
    // Copy the value: a view would retain its entire frame.
    waiting?.resolve(message.value && new Uint8Array(message.value));
  }
}

/** Null when there is no such key. Rejects when the function threw, and with TIMEOUT when it is late. */
export type LoadFromProgram = (group: string, key: string, timeoutMs: number) => Promise<Uint8Array | null>;

/** The function takes a string, so a key that is not UTF-8 counts as missing. */
export function programSource(group: string, timeoutMs: number, loadFromProgram: LoadFromProgram): CacheLoader {
  return async (key) => {
    const bytes = Buffer.from(keyBytes(key));
    if (!isUtf8(bytes)) return loadedOf(null);
    try {
      return loadedOf(await loadFromProgram(group, bytes.toString(), timeoutMs));
    } catch (error) {
      if (error instanceof BalsaError) throw sourceTooSlow(timeoutMs);
      throw sourceFailed("the function of this group failed; the program's log says why");
    }
  };
}
