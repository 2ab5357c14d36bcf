/**
 * @module
 * A group over the store. Each node reads its own replica, so keys have no owners.
 *
 * A cached value is exact at the revision at which it was read. If the store has advanced since, the key's record shows
 * whether the value is still current. So a stale value is never returned, neither after a write was acknowledged here
 * nor after a snapshot was installed, and no invalidation is needed.
 */

import { KeptValues } from "../../base/cache/kept-values.ts";
import type { StateView } from "../../kv/state-view.ts";
import { checkedKey } from "../parse/fields.ts";
import type { CacheAnswer, CacheAsk, Group, GroupCounts, GroupTally } from "./group.ts";
import { keyBytes } from "./key.ts";

export interface StoreGroupOptions {
  readonly bytesMax: number;
  readonly prefix: Uint8Array;
  readonly keyBytesMax: number;
}

interface KeptRecord {
  readonly value: Uint8Array;
  readonly modRevision: number;
  /** The latest revision at which the value is known to be current. */
  revision: number;
}

export class StoreGroup implements Group {
  readonly #options: StoreGroupOptions;
  readonly #view: () => StateView;
  readonly #tally: GroupTally;
  readonly #kept: KeptValues<KeptRecord>;

  constructor(options: StoreGroupOptions, view: () => StateView, tally: GroupTally) {
    this.#options = options;
    this.#view = view;
    this.#tally = tally;
    this.#kept = new KeptValues(options.bytesMax, () => tally.evictions++);
  }

  get counts(): GroupCounts {
    const { bytes, entries } = this.#kept;
    return { ...this.#tally, bytes, entries };
  }

  read({ key }: CacheAsk): CacheAnswer {
    const view = this.#view();
    const kept = this.#kept.get(key);
    if (kept !== undefined && kept.revision === view.revision()) return this.#hit(kept);
    const { prefix, keyBytesMax } = this.#options;
    const { revision, record } = view.read(checkedKey(Buffer.concat([prefix, keyBytes(key)]), keyBytesMax));
    if (kept !== undefined && record?.modRevision === kept.modRevision) {
      kept.revision = revision;
      return this.#hit(kept);
    }
    this.#tally.misses++;
    this.#tally.loads++;
    if (record === undefined) {
      this.#kept.delete(key);
      return { value: null, revision, freshMs: 0 };
    }
    const { modRevision } = record;
    // Copy the value: the store may return a view of a larger buffer.
    const value = new Uint8Array(record.value);
    this.#kept.set(key, { value, modRevision, revision }, key.length + value.length);
    return { value, revision, freshMs: 0 };
  }

  forget(key: string): void {
    this.#kept.delete(key);
  }

  forgetAll(): void {
    this.#kept.clear();
  }

  #hit({ value, revision }: KeptRecord): CacheAnswer {
    this.#tally.hits++;
    return { value, revision, freshMs: 0 };
  }
}
