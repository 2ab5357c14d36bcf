/**
 * @module
 * This node's in-memory copy of the cluster metadata: tokens, cache groups and the members' client URLs.
 *
 * It is current for every entry whose result has arrived here. So once a node has acknowledged a change, its clients
 * see that change there.
 */

import type { MetadataItem } from "../../kv/metadata.ts";
import { type MetadataSpace, metadataSpaces } from "../../kv/rows/keys.ts";
import type { MetadataChanged } from "../protocol/store-ingress.ts";

/** Read-only access to the metadata, for request handlers. */
export interface MetadataView {
  /** Whether the metadata has been loaded from the state. Until then it appears empty. */
  readonly isLoaded: boolean;
  /** The log index that the metadata reflects. */
  readonly appliedIndex: number;
  get(space: MetadataSpace, name: string): MetadataItem | undefined;
  /** Keyed by name, unordered. */
  list(space: MetadataSpace): ReadonlyMap<string, MetadataItem>;
  /**
   * Calls `listener` after each change in that space, and once after a full reload. Returns a function that
   * unsubscribes.
   */
  onChange(space: MetadataSpace, listener: () => void): () => void;
}

export class ClusterMetadata implements MetadataView {
  isLoaded = false;
  appliedIndex = 0;
  readonly #spaces: Readonly<Record<MetadataSpace, Map<string, MetadataItem>>> = {
    tokens: new Map(),
    caches: new Map(),
    clientUrls: new Map(),
  };
  readonly #listeners: Readonly<Record<MetadataSpace, Set<() => void>>> = {
    tokens: new Set(),
    caches: new Set(),
    clientUrls: new Set(),
  };

  get(space: MetadataSpace, name: string): MetadataItem | undefined {
    return this.#spaces[space].get(name);
  }

  list(space: MetadataSpace): ReadonlyMap<string, MetadataItem> {
    return this.#spaces[space];
  }

  onChange(space: MetadataSpace, listener: () => void): () => void {
    this.#listeners[space].add(listener);
    return () => this.#listeners[space].delete(listener);
  }

  apply({ isComplete, items, appliedIndex }: MetadataChanged): void {
    const changed = new Set<MetadataSpace>(isComplete ? metadataSpaces : []);
    if (isComplete) for (const space of changed) this.#spaces[space].clear();
    for (const [space, name, value, index] of items) {
      const text = decodeName(name);
      if (value === null) this.#spaces[space].delete(text);
      // Copy the bytes: a view would retain the frame, which may be large.
      else this.#spaces[space].set(text, { space, name: new Uint8Array(name), value: new Uint8Array(value), index });
      changed.add(space);
    }
    this.isLoaded = true;
    this.appliedIndex = appliedIndex;
    for (const space of changed) for (const listener of this.#listeners[space]) listener();
  }
}

/** Decodes an item's name. Names are UTF-8, so this is lossless. */
function decodeName(name: Uint8Array): string {
  return Buffer.from(name.buffer, name.byteOffset, name.length).toString();
}
