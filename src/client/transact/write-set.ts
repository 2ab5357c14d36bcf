/**
 * @module
 * The writes of one attempt of `transact`, which are kept until its commit.
 */

import type { Item } from "../api/item.ts";
import type { Operation, PutOperation } from "../api/transaction.ts";
import type { Bounds } from "../call/range.ts";
import { keyPath } from "../support/bytes.ts";

/** When a key ends. `stored` stands for the lease or expiry that the key has in the store. */
export type WriteLifetime = Pick<PutOperation, "expires" | "lease"> | "stored";

export interface BufferedWrite {
  readonly key: Uint8Array;
  /** Undefined for a deletion. */
  readonly value: Uint8Array | undefined;
  readonly lifetime: WriteLifetime;
}

export class WriteSet {
  /** The last write of each key, by the key's path. */
  readonly #writes = new Map<string, BufferedWrite>();
  /** By the item's key, or by the operation itself if the item's id is generated. */
  readonly #additions = new Map<string | Operation, Operation>();

  get keys(): Uint8Array[] {
    return [...this.#writes.values()].map(({ key }) => key);
  }

  get(key: Uint8Array): BufferedWrite | undefined {
    return this.#writes.get(keyPath(key));
  }

  within(bounds: Bounds): BufferedWrite[] {
    return [...this.#writes.values()].filter(({ key }) => bounds.has(key));
  }

  set(write: BufferedWrite): void {
    this.#writes.set(keyPath(write.key), write);
  }

  /** Ignores a second addition of an item: a transaction cannot change a key twice. */
  add(operation: Operation, itemKey: string | undefined): void {
    const name = itemKey ?? operation;
    if (!this.#additions.has(name)) this.#additions.set(name, operation);
  }

  adds(itemKey: string): boolean {
    return this.#additions.has(itemKey);
  }

  /** Calls `read` for the keys that keep their stored lifetime. */
  async operations(read: (key: Uint8Array) => Promise<Item | undefined>): Promise<Operation[]> {
    const writes = [...this.#writes.values()].map(async ({ key, value, lifetime }): Promise<Operation> => {
      if (value === undefined) return { delete: { key } };
      const source = lifetime === "stored" ? await read(key) : lifetime;
      return { put: { key, value, expires: source?.expires, lease: source?.lease ?? undefined } };
    });
    return [...(await Promise.all(writes)), ...this.#additions.values()];
  }
}
