/**
 * @module
 * A local copy of a key or prefix: listed once, then kept current by the shared watch, one whole revision at a time.
 * While it has no watch, it is listed again and again.
 */

import { joinSignals, onAbort } from "../../base/async/abort.ts";
import { sleep } from "../../base/async/timer.ts";
import { decodeUtf8 } from "../../base/bytes.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import { formatValue } from "../../base/errors/format-value.ts";
import { warnOnce } from "../../base/warn.ts";
import type { Change } from "../api/change.ts";
import { arrayIn, type Item, numberIn } from "../api/item.ts";
import { expectJson } from "../call/cluster-link.ts";
import type { KnownCluster } from "../call/known-cluster.ts";
import { formatQuery } from "../call/range.ts";
import { isSame } from "../inspect/key-bytes.ts";
import { queryPair } from "../support/bytes.ts";
import { retryPauseMs, type TaskRequests } from "./requests.ts";
import type { SharedWatch } from "./shared-watch.ts";
import { parseListedItem, TextItem } from "./text-item.ts";
import { shortageError } from "./watch-shortage.ts";
import type { KeyOrPrefix } from "./watch-stream.ts";

/** The most that nodes allow, because each page costs a linearizable read. A node also limits a page's bytes. */
const pageItems = 10_000;

export interface MirrorListener {
  /** Called after each listing and each revision with changes, with the keys whose value differs from before. */
  readonly onUpdate?: ((keys: readonly string[]) => void) | undefined;
  readonly onConnection?: (isConnected: boolean) => void;
  /** Called for a key that is not UTF-8, and so counts as absent. Default: a warning. */
  readonly onBinaryKey?: (key: Uint8Array) => void;
  /** The mirror has no watch, or a later listing has failed. It keeps trying. */
  readonly onError: (cause: unknown) => void;
}

interface Listing {
  readonly revision: number;
  readonly cluster: KnownCluster;
  readonly items: Map<string, Item>;
}

export class Mirror {
  revision = 0;
  connected = false;
  readonly #requests: TaskRequests;
  readonly #watch: SharedWatch;
  readonly #target: KeyOrPrefix;
  readonly #signal: AbortSignal;
  readonly #listener: MirrorListener;
  readonly #waiters = new Set<() => void>();
  #items = new Map<string, Item>();
  /** The cluster that `revision` refers to. */
  #cluster: KnownCluster | undefined;
  #unsubscribe: () => void = () => undefined;

  /** The mirror ends when `signal` fires, or the client closes. */
  constructor(
    requests: TaskRequests,
    watch: SharedWatch,
    target: KeyOrPrefix,
    signal: AbortSignal,
    on: MirrorListener,
  ) {
    this.#requests = requests;
    this.#watch = watch;
    this.#target = target;
    this.#listener = on;
    this.#signal = joinSignals([signal, requests.link.closing]).signal;
    onAbort(this.#signal, () => {
      this.#unsubscribe();
      this.#setConnected(false);
    });
  }

  /** The items by their full keys. */
  get items(): ReadonlyMap<string, Item> {
    return this.#items;
  }

  /** Resolves after the first listing, and rejects if that fails. */
  async load(): Promise<void> {
    this.#resumeFrom(await this.#list(false));
  }

  /** Resolves once `test` is true, which is checked now and after every revision. Rejects with the signal's reason. */
  async until(test: () => boolean, signal: AbortSignal): Promise<void> {
    const ended = joinSignals([signal, this.#signal]);
    let check = (): void => undefined;
    try {
      await new Promise<void>((resolve, reject) => {
        onAbort(ended.signal, () => reject(ended.signal.reason));
        check = () => (test() ? resolve() : undefined);
        this.#waiters.add(check);
        check();
      });
    } finally {
      this.#waiters.delete(check);
      ended.release();
    }
  }

  /** The listing is linearizable, so it is not older than what the mirror showed at its start. */
  async #list(isBackground: boolean): Promise<Listing> {
    const requests = this.#requests;
    const signal = this.#signal;
    const items = new Map<string, Item>();
    let cluster: KnownCluster | undefined;
    let cursorPairs: string[] = [];
    for (;;) {
      const path = formatQuery("/keys", [
        ...rangePairsOf(this.#target),
        "values=true",
        `limit=${pageItems}`,
        ...cursorPairs,
      ]);
      const request = { method: "GET", path, signal, cluster } as const;
      const response = await (isBackground
        ? requests.sendInBackground(request, "read")
        : requests.limit(() => requests.send(request, "read"), signal));
      cluster ??= requests.link.clusterOf(response);
      const page = expectJson(response);
      for (const item of arrayIn(page, "items").map(parseListedItem)) {
        const key = item instanceof TextItem ? item.keyText : keyTextOf(item.key, this.#listener);
        if (key !== undefined) items.set(key, item);
      }
      const { cursor } = page;
      if (typeof cursor !== "string") return { revision: numberIn(page, "revision"), cluster, items };
      cursorPairs = [`cursor=${encodeURIComponent(cursor)}`];
    }
  }

  #resumeFrom(first: Listing): void {
    const { revision, cluster } = first;
    this.#signal.throwIfAborted();
    cluster.replaced.throwIfAborted();
    this.#unsubscribe = this.#watch.subscribe(this.#target, revision, {
      onRevision: (next, changes) => {
        // A poll may have been faster.
        if (next > this.revision) this.#apply(next, updatesOf(changes, this.#listener));
      },
      onConnection: (isConnected) => this.#setConnected(isConnected),
      onShortage: this.#listener.onError,
      poll: async () => {
        const listing = await this.#list(true);
        if (!this.#signal.aborted && listing.cluster === this.#cluster && listing.revision > this.revision)
          this.#show(listing);
      },
      onEnd: (cause) => void this.#recover(cause),
    });
    if (cluster !== this.#cluster || revision >= this.revision) this.#show(first);
    this.#cluster = cluster;
  }

  #show({ revision, items }: Listing): void {
    const keys = [...this.#items.keys()].filter((key) => !items.has(key));
    items.forEach((item, key) => {
      if (!isSameValue(this.#items.get(key), item)) keys.push(key);
    });
    this.#items = items;
    this.#advanceTo(revision, keys);
  }

  async #recover(cause: unknown): Promise<void> {
    this.#setConnected(false);
    const signal = this.#signal;
    let isAtOnce = cause instanceof BalsaError && cause.code === "COMPACTED";
    if (!isAtOnce && !signal.aborted) this.#listener.onError(shortageError(cause));
    for (; !signal.aborted; isAtOnce = false) {
      if (!isAtOnce) await sleep(retryPauseMs, signal, { clock: this.#requests.link.clock, background: true });
      try {
        return this.#resumeFrom(await this.#list(true));
      } catch (error) {
        if (!signal.aborted) this.#listener.onError(error);
      }
    }
  }

  #apply(revision: number, updates: readonly Update[]): void {
    const keys: string[] = [];
    for (const [key, item] of updates) {
      if (!isSameValue(this.#items.get(key), item)) keys.push(key);
      if (item === undefined) this.#items.delete(key);
      else this.#items.set(key, item);
    }
    this.#advanceTo(revision, updates.length > 0 ? keys : undefined);
  }

  /** `keys` is undefined for mere progress. */
  #advanceTo(revision: number, keys: readonly string[] | undefined): void {
    this.revision = revision;
    if (keys !== undefined) this.#listener.onUpdate?.(keys);
    for (const check of this.#waiters) check();
  }

  #setConnected(isConnected: boolean): void {
    if (isConnected === this.connected) return;
    this.connected = isConnected;
    this.#listener.onConnection?.(isConnected);
    for (const check of this.#waiters) check();
  }
}

type Update = readonly [key: string, item: Item | undefined];

function updatesOf(changes: readonly Change[], listener: MirrorListener): Update[] {
  return changes.flatMap((change): Update[] => {
    const key = keyTextOf(change.key, listener);
    return key === undefined ? [] : [[key, change.kind === "put" ? change.item : undefined]];
  });
}

function rangePairsOf(target: KeyOrPrefix): string[] {
  if ("prefix" in target) return [queryPair("prefix", target.prefix)];
  return [queryPair("start", target.key), queryPair("end", `${target.key}\0`)];
}

function keyTextOf(key: Uint8Array, { onBinaryKey = warnOfBinaryKey }: MirrorListener): string | undefined {
  const text = decodeUtf8(key);
  if (text === undefined) onBinaryKey(key);
  return text;
}

function warnOfBinaryKey(key: Uint8Array): void {
  warnOnce(`the key ${formatValue(key)} is not UTF-8, and counts as absent`);
}

function isSameValue(one: Item | undefined, other: Item | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  if (one instanceof TextItem && other instanceof TextItem) return one.valueText === other.valueText;
  return isSame(one.value, other.value);
}
