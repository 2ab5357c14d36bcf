/**
 * @module
 * This node's cache groups: those of the cluster, and those that the embedding program loads.
 */

import type { SettingsView } from "../../actors/ingress/settings.ts";
import type { ProgramCache } from "../../actors/protocol/config.ts";
import type { StateView } from "../../kv/state-view.ts";
import { emptyTally, type Group, type GroupCounts, type GroupTally } from "./group.ts";
import { type GroupSettings, groupDefaults, groupObject, readGroup, spanMs } from "./group-settings.ts";
import type { HttpCaller } from "./http-call.ts";
import { OriginSource } from "./origin-source.ts";
import { OwnedGroup } from "./owned-group.ts";
import type { Peers } from "./peers.ts";
import { type LoadFromProgram, ProgramSource } from "./program-loads.ts";
import { StoreGroup } from "./store-group.ts";

export interface GroupParts {
  readonly documents: SettingsView;
  readonly programCaches: readonly ProgramCache[];
  readonly loadFromProgram: LoadFromProgram;
  /** Throws TOO_STALE while the state is not open. */
  readonly view: () => StateView;
  readonly peers: Peers;
  readonly caller: HttpCaller;
  /** Normalised by `originUrl`. */
  readonly cacheOrigins: readonly string[];
  readonly keyBytesMax: number;
  readonly valueBytesMax: number;
}

export interface Entry {
  readonly group: Group;
  /** The settings as `GET /cache/<group>` returns them. */
  readonly settings: object;
  /** The store's prefix, for a group over the store. */
  readonly prefix: Uint8Array | null;
  readonly tally: GroupTally;
  /** The log index of the group's settings; 0 for a group of the embedding program. */
  readonly index: number;
}

export interface NamedCounts extends GroupCounts {
  readonly name: string;
}

export class CacheGroups {
  readonly #parts: GroupParts;
  readonly #entries = new Map<string, Entry>();
  readonly #endListening: () => void;

  constructor(parts: GroupParts) {
    this.#parts = parts;
    for (const cache of parts.programCaches) this.#entries.set(cache.name, this.#ofProgram(cache));
    this.#endListening = parts.documents.onChange("caches", () => this.#follow());
    this.#follow();
  }

  get(name: string): Entry | undefined {
    return this.#entries.get(name);
  }

  get counts(): readonly NamedCounts[] {
    return this.#sorted().map(([name, { group }]) => ({ name, ...group.counts }));
  }

  /** Each group's settings and counters, sorted by name. */
  get shown(): readonly object[] {
    return this.#sorted().map(([name, entry]) => show(name, entry));
  }

  show(name: string): object | undefined {
    const entry = this.#entries.get(name);
    return entry && show(name, entry);
  }

  isOfProgram(name: string): boolean {
    return this.#entries.get(name)?.index === 0;
  }

  close(): void {
    this.#endListening();
  }

  knows(index: number): boolean {
    return this.#parts.documents.appliedIndex >= index;
  }

  #sorted(): readonly (readonly [string, Entry])[] {
    return [...this.#entries].sort(([one], [other]) => (one < other ? -1 : 1));
  }

  /** Updates the groups from the cluster metadata. A changed group starts empty, but keeps its counters. */
  #follow(): void {
    const documents = this.#parts.documents.list("caches");
    for (const [name, { index }] of this.#entries) if (index > 0 && !documents.has(name)) this.#entries.delete(name);
    for (const [name, { value, index }] of documents) {
      const before = this.#entries.get(name);
      if (before?.index === index || before?.index === 0) continue;
      const settings = readGroup(value);
      if (settings === undefined) this.#entries.delete(name);
      else this.#entries.set(name, this.#ofCluster(name, settings, index, before?.tally ?? emptyTally()));
    }
  }

  #ofCluster(name: string, settings: GroupSettings, index: number, tally: GroupTally): Entry {
    const { view, peers, caller, cacheOrigins: allowed, keyBytesMax, valueBytesMax } = this.#parts;
    const { source, bytesMax } = settings;
    const shared: Omit<Entry, "group" | "prefix"> = { settings: groupObject(settings), tally, index };
    if (source.kind === "store") {
      const { prefix } = source;
      return { ...shared, group: new StoreGroup({ bytesMax, prefix, keyBytesMax }, view, tally), prefix };
    }
    const timeoutMs = spanMs(settings.timeout ?? groupDefaults.timeout, 0);
    const ttlMs = spanMs(settings.ttl, Number.POSITIVE_INFINITY);
    const staleMs = spanMs(settings.staleWhileRevalidate, 0);
    const { followCacheControl = false, passContentType = false } = settings;
    const defaultLifetimeMs = settings.ttl === undefined ? undefined : ttlMs;
    const headerOptions = { followCacheControl, passContentType, defaultLifetimeMs };
    const origin = new OriginSource({ url: source.url, allowed, timeoutMs, valueBytesMax, ...headerOptions }, caller);
    const options = { name, index, bytesMax, ttlMs, staleMs, timeoutMs, followCacheControl };
    const group = new OwnedGroup(options, origin, peers, tally);
    return { ...shared, group, prefix: null };
  }

  #ofProgram({ name, ...bounds }: ProgramCache): Entry {
    const { peers, loadFromProgram } = this.#parts;
    const tally = emptyTally();
    const ttlMs = bounds.ttlMs ?? Number.POSITIVE_INFINITY;
    const source = new ProgramSource(name, bounds.timeoutMs, loadFromProgram);
    const group = new OwnedGroup({ name, index: 0, ...bounds, ttlMs }, source, peers, tally);
    // Uses the option names that the program uses.
    const { staleMs: staleWhileRevalidateMs, ...others } = bounds;
    const settings = { ...others, staleWhileRevalidateMs, source: { function: {} } };
    return { group, settings, prefix: null, tally, index: 0 };
  }
}

function show(name: string, { settings, group }: Entry): object {
  return { name, ...settings, ...group.counts };
}
