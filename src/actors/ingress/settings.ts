/**
 * @module
 * The cluster's settings as this node knows them: tokens and cache groups, all in memory.
 *
 * They are current for every entry whose result is known here. Whoever was told that one is made finds it at that node.
 */

import { type SettingSpace, settingSpaces } from "../../kv/rows/keys.ts";
import type { Setting } from "../../kv/setting.ts";
import type { SettingsChanged } from "../protocol/store-ingress.ts";

/** What the rooms see of them. */
export interface SettingsView {
  /** Whether the state has been read: before that there seem to be none. */
  readonly isKnown: boolean;
  /** They are as of this entry. */
  readonly appliedIndex: number;
  get(space: SettingSpace, name: string): Setting | undefined;
  /** By names, in no order. */
  list(space: SettingSpace): ReadonlyMap<string, Setting>;
  /** `listener` is called after each change of that kind, and once when all are known anew. Gives what ends it. */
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
      // Copies: what came with them in one frame may be large.
      else this.#spaces[space].set(text, { space, name: new Uint8Array(name), value: new Uint8Array(value), index });
      changed.add(space);
    }
    this.isKnown = true;
    this.appliedIndex = appliedIndex;
    for (const space of changed) for (const listener of this.#listeners[space]) listener();
  }
}

/** The name of a setting as text. Names are made of text, so nothing is lost. */
function settingText(name: Uint8Array): string {
  return Buffer.from(name.buffer, name.byteOffset, name.length).toString();
}
