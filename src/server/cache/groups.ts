/**
 * @module
 * This node's cache groups: those of the cluster, and those that the embedding program loads.
 */

import type { MetadataView } from "../../actors/ingress/metadata.ts";
import type { ProgramCache } from "../../actors/protocol/config.ts";
import type { StateView } from "../../kv/state-view.ts";
import type { HttpCaller } from "../peers/http-call.ts";
import { type CacheGroup, emptyCounters, type GroupCounters, type GroupCounts } from "./group.ts";
import { durationMs, type GroupSettings, groupDefaults, groupObject, readGroup } from "./group-settings.ts";
import { originSource } from "./origin-source.ts";
import { OwnedGroup } from "./owned-group.ts";
import type { Peers } from "./peers.ts";
import { type LoadFromProgram, programSource } from "./program-loads.ts";
import { StoreGroup } from "./store-group.ts";

export interface GroupDependencies {
  readonly metadata: MetadataView;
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

export interface GroupEntry {
  readonly group: CacheGroup;
  /** The settings as `GET /cache/<group>` returns them. */
  readonly settings: object;
  /** The store's prefix, for a group over the store. */
  readonly prefix: Uint8Array | null;
  readonly counters: GroupCounters;
  /** The log index of the group's settings; 0 for a group of the embedding program. */
  readonly index: number;
}

export interface NamedCounts extends GroupCounts {
  readonly name: string;
}

export class CacheGroups {
  readonly #dependencies: GroupDependencies;
  readonly #entries = new Map<string, GroupEntry>();
  readonly #unsubscribe: () => void;

  constructor(dependencies: GroupDependencies) {
    this.#dependencies = dependencies;
    for (const cache of dependencies.programCaches) this.#entries.set(cache.name, this.#createProgramGroup(cache));
    this.#unsubscribe = dependencies.metadata.onChange("caches", () => this.#syncWithMetadata());
    this.#syncWithMetadata();
  }

  get(name: string): GroupEntry | undefined {
    return this.#entries.get(name);
  }

  get counts(): readonly NamedCounts[] {
    return this.#sorted().map(([name, { group }]) => ({ name, ...group.counts }));
  }

  /** Each group's settings and counters, sorted by name. */
  get descriptions(): readonly object[] {
    return this.#sorted().map(([name, entry]) => describe(name, entry));
  }

  describe(name: string): object | undefined {
    const entry = this.#entries.get(name);
    return entry && describe(name, entry);
  }

  isProgramGroup(name: string): boolean {
    return this.#entries.get(name)?.index === 0;
  }

  close(): void {
    this.#unsubscribe();
  }

  hasApplied(index: number): boolean {
    return this.#dependencies.metadata.appliedIndex >= index;
  }

  #sorted(): readonly (readonly [string, GroupEntry])[] {
    return [...this.#entries].sort(([one], [other]) => (one < other ? -1 : 1));
  }

  /** Updates the groups from the cluster metadata. A changed group starts empty, but keeps its counters. */
  #syncWithMetadata(): void {
    const documents = this.#dependencies.metadata.list("caches");
    for (const [name, { index }] of this.#entries) if (index > 0 && !documents.has(name)) this.#entries.delete(name);
    for (const [name, { value, index }] of documents) {
      const before = this.#entries.get(name);
      if (before?.index === index || before?.index === 0) continue;
      const settings = readGroup(value);
      if (settings === undefined) this.#entries.delete(name);
      else
        this.#entries.set(name, this.#createClusterGroup(name, settings, index, before?.counters ?? emptyCounters()));
    }
  }

  #createClusterGroup(name: string, settings: GroupSettings, index: number, counters: GroupCounters): GroupEntry {
    const { view, peers, caller, cacheOrigins: allowed, keyBytesMax, valueBytesMax } = this.#dependencies;
    const { source, bytesMax } = settings;
    const shared: Omit<GroupEntry, "group" | "prefix"> = { settings: groupObject(settings), counters, index };
    if (source.kind === "store") {
      const { prefix } = source;
      return { ...shared, group: new StoreGroup({ bytesMax, prefix, keyBytesMax }, view, counters), prefix };
    }
    const timeoutMs = durationMs(settings.timeout ?? groupDefaults.timeout, 0);
    const ttlMs = durationMs(settings.ttl, Number.POSITIVE_INFINITY);
    const staleMs = durationMs(settings.staleWhileRevalidate, 0);
    const { followCacheControl = false, passContentType = false } = settings;
    const defaultLifetimeMs = settings.ttl === undefined ? undefined : ttlMs;
    const headerOptions = { followCacheControl, passContentType, defaultLifetimeMs };
    const origin = originSource({ url: source.url, allowed, timeoutMs, valueBytesMax, ...headerOptions }, caller);
    const options = { name, index, bytesMax, ttlMs, staleMs, timeoutMs, followCacheControl };
    const group = new OwnedGroup(options, origin, peers, counters);
    return { ...shared, group, prefix: null };
  }

  #createProgramGroup({ name, ...bounds }: ProgramCache): GroupEntry {
    const { peers, loadFromProgram } = this.#dependencies;
    const counters = emptyCounters();
    const ttlMs = bounds.ttlMs ?? Number.POSITIVE_INFINITY;
    const source = programSource(name, bounds.timeoutMs, loadFromProgram);
    const group = new OwnedGroup({ name, index: 0, ...bounds, ttlMs }, source, peers, counters);
    // Uses the option names that the program uses.
    const { staleMs: staleWhileRevalidateMs, ...others } = bounds;
    const settings = { ...others, staleWhileRevalidateMs, source: { function: {} } };
    return { group, settings, prefix: null, counters, index: 0 };
  }
}

function describe(name: string, { settings, group }: GroupEntry): object {
  return { name, ...settings, ...group.counts };
}
