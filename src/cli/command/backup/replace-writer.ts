/**
 * @module
 * Writes the differences of a comparison to the cluster. Each write holds only while its key is as the plan found it.
 * So no write overwrites a value that the backup of the present state lacks.
 */

import type { BalsaClient } from "../../../client/balsa-client.ts";
import { internalsOf } from "../../../client/internals.ts";
import { type KeyChange, KeyLoader, quoteKey } from "../import/key-loader.ts";
import { printNotice } from "../io/open-client.ts";
import type { ComparedKey } from "./comparison.ts";
import { readExisting } from "./existing-keys.ts";

export interface WriteCounts {
  readonly written: number;
  readonly deleted: number;
  /** The keys that have changed since the plan. */
  readonly left: number;
}

export class ReplaceWriter {
  readonly #client: BalsaClient;
  readonly #loader: KeyLoader<KeyChange>;
  readonly #replaced: AbortSignal;
  #changed = 0;

  /** The client's last response has to be from the cluster of the plan. */
  constructor(client: BalsaClient) {
    this.#client = client;
    this.#loader = new KeyLoader<KeyChange>(client, (changes) => this.#withoutChanged(changes));
    this.#replaced = internalsOf(client).link.cluster.replaced;
  }

  /** Counts only what the cluster has acknowledged. */
  get counts(): WriteCounts {
    const { loaded, deleted, contended } = this.#loader;
    return { written: loaded, deleted, left: this.#changed + contended.length };
  }

  /** Throws `COMPACTED` if another cluster has taken over the address, as it may have during the question. */
  async checkCluster(): Promise<void> {
    await this.#client.keysPage({ prefix: "" }, { limit: 1 });
    this.#replaced.throwIfAborted();
  }

  /** `signal` stops it between requests, so the counts are exact. Names each key that it leaves. */
  async write(keys: AsyncIterable<ComparedKey>, signal: AbortSignal): Promise<void> {
    for await (const compared of keys) {
      signal.throwIfAborted();
      this.#replaced.throwIfAborted();
      if (["create", "update", "delete"].includes(compared.kind)) await this.#loader.add(changeOf(compared));
    }
    await this.#loader.flush();
    this.#replaced.throwIfAborted();
    for (const key of this.#loader.contended) reportLeft(key);
  }

  async #withoutChanged(changes: readonly KeyChange[]): Promise<readonly KeyChange[]> {
    const existing = await readExisting(this.#client, changes);
    this.#replaced.throwIfAborted();
    const unchanged: KeyChange[] = [];
    for (const [at, change] of changes.entries()) {
      if ((existing[at]?.modRevision ?? 0) === change.modRevision) unchanged.push(change);
      else reportLeft(change.key);
    }
    this.#changed += changes.length - unchanged.length;
    return unchanged;
  }
}

/** Copies the bytes. A batch of views could keep a hundred blocks in memory, each with a large value of another key. */
function changeOf({ key, wanted, modRevision }: ComparedKey): KeyChange {
  return {
    key: Buffer.from(key),
    value: wanted === undefined ? null : Buffer.from(wanted.value),
    expires: wanted?.expiresAt === undefined ? undefined : new Date(wanted.expiresAt),
    modRevision,
  };
}

function reportLeft(key: Uint8Array): void {
  printNotice(`${quoteKey(key)} was left as it is: it has changed since the plan was made`);
}
