/**
 * @module
 * This node's in-memory copy of the cluster metadata: tokens and cache groups.
 *
 * It is current for every entry whose result has arrived here. So once a node has acknowledged a change, its clients
 * see that change there.
 */

import { type SettingSpace, settingSpaces } from "../../kv/rows/keys.ts";
import type { Setting } from "../../kv/setting.ts";
import type { SettingsChanged } from "../protocol/store-ingress.ts";

/** Read-only access to the metadata, for request handlers. */
export interface SettingsView {
  /** Whether the metadata has been loaded from the state. Until then it appears empty. */
  readonly isKnown: boolean;
  /** The log index that the metadata reflects. */
  readonly appliedIndex: number;
  get(space: SettingSpace, name: string): Setting | undefined;
  /** Keyed by name, unordered. */
  list(space: SettingSpace): ReadonlyMap<string, Setting>;
  /**
   * Calls `listener` after each change in that space, and once after a full reload. Returns a function that
   * unsubscribes.
   */
  onChange(space: SettingSpace, listener: () => void): () => void;
}

export class Settings implements SettingsView {
  isKnown = false;
  appliedIndex = 0;
  readonly #spaces: Readonly<Record<SettingSpace, Map<string, Setting>>> = { tokens: new Map(), caches: new Map() };
  readonly #listeners: Readonly<Record<SettingSpace, Set<() => void>>> = { tokens: new Set(), caches: new Set() };

  get(space: SettingSpace, name: string): Setting | undefined {
    return this.#spaces[space].get(name);
  }

  list(space: SettingSpace): ReadonlyMap<string, Setting> {
    return this.#spaces[space];
  }

  onChange(space: SettingSpace, listener: () => void): () => void {
    this.#listeners[space].add(listener);
    return () => this.#listeners[space].delete(listener);
  }

  take({ whole, settings, appliedIndex }: SettingsChanged): void {
    const changed = new Set<SettingSpace>(whole ? settingSpaces : []);
    if (whole) for (const space of changed) this.#spaces[space].clear();
    for (const [space, name, value, index] of settings) {
      const text = settingText(name);
      if (value === null) this.#spaces[space].delete(text);
      // Copy the bytes: a view would retain the frame, which may be large.
      else this.#spaces[space].set(text, { space, name: new Uint8Array(name), value: new Uint8Array(value), index });
      changed.add(space);
    }
    this.isKnown = true;
    this.appliedIndex = appliedIndex;
    for (const space of changed) for (const listener of this.#listeners[space]) listener();
  }
}

/** Decodes an item's name. Names are UTF-8, so this is lossless. */
function settingText(name: Uint8Array): string {
  return Buffer.from(name.buffer, name.byteOffset, name.length).toString();
}
