/**
 * @module
 * Streams. Each write is one key, named by the index of its first chunk. It commits only directly behind the last one,
 * so all readers see one order without gaps. Closing is a write without chunks.
 */

import type { GetChunksOptions, StreamChunksResponse, StreamInfoResponse } from "@workflow/world";
import { LRUCache } from "lru-cache";
import { bytesOf } from "../base/bytes.ts";
import { decode, encode } from "../base/cbor/codec.ts";
import type { Item } from "../client/api/item.ts";
import { itemIn, type Operation } from "../client/api/transaction.ts";
import { hasCode } from "../client/support/thrown.ts";
import { endOf, padded } from "./keys.ts";
import { type Packed, pack, unpack } from "./payloads.ts";
import { rowsPerPage } from "./reads/events.ts";
import { asWorldError, goneError, isAt, itemsIn, nameOf, type Store, worldError } from "./store.ts";
import { Turns } from "./turns.ts";

/** A key's value. */
interface Write {
  readonly count: number;
  /** Undefined closes the stream. */
  readonly chunks?: Packed | undefined;
}

/** A write at its position: its chunks have the indexes `[start, end)`. */
interface Placed {
  readonly start: number;
  readonly end: number;
  readonly isClose: boolean;
  readonly modRevision: number;
}

interface Snapshot {
  /** The first may start before the index that was asked for. */
  readonly items: readonly Item[];
  readonly last: Placed;
  readonly revision: number;
}

const noWrite: Placed = { start: 0, end: 0, isClose: false, modRevision: 0 };

function placed(start: number, { count, chunks }: Write, modRevision: number): Placed {
  return { start, end: start + count, isClose: chunks === undefined, modRevision };
}

function placedIn(item: Item | undefined): Placed {
  return item === undefined ? noWrite : placed(Number(nameOf(item)), decode(item.value) as Write, item.modRevision);
}

export class Streams {
  readonly #store: Store;
  /** The last write of each stream, as this process has last seen it. */
  readonly #lasts = new LRUCache<string, Placed>({ max: 1_000 });
  readonly #turns = new Turns<() => Promise<void>, void>((_, [append]) => Promise.allSettled([append?.()]));

  constructor(store: Store) {
    this.#store = store;
  }

  async write(runId: string, name: string, given: readonly (string | Uint8Array)[]): Promise<void> {
    if (given.length === 0) return;
    await this.#turns.submit(name, async () => {
      const chunks = await pack(this.#store, runId, given.map(bytesOf));
      await this.#append(runId, name, { count: given.length, chunks });
    });
  }

  close(runId: string, name: string): Promise<void> {
    return this.#turns.submit(name, () => this.#append(runId, name, { count: 0 }));
  }

  /** A write to a closed stream, or for a run that is gone, is dropped. */
  async #append(runId: string, name: string, write: Write): Promise<void> {
    const { keys } = this.#store;
    const folder = keys.stream(name);
    // The SDK's health check writes under an id that never becomes a run, so no retention would delete its stream.
    const expires = runId.startsWith("wrun_hc_") ? "1h" : undefined;
    const value = encode(write);
    for (let last = this.#lasts.get(name) ?? noWrite; !last.isClose;) {
      const key = folder + padded(last.end);
      const isNext = [isAt(folder + padded(last.start), last.modRevision), isAt(key, 0), isAt(keys.gone(runId), 0)];
      const puts: Operation[] = [{ put: { key, value, expires } }];
      if (last.end === 0) puts.push({ put: { key: keys.ownStream(runId, name), value: "", expires } });
      const { succeeded, revision } = await this.#store.txn({ if: isNext, then: puts });
      if (succeeded) return void this.#lasts.set(name, placed(last.end, write, revision));
      const [gone, tail] = await this.#store.read(this.#tailReads(runId, name));
      if (itemIn(gone) !== undefined) return;
      last = placedIn(itemsIn(tail)[0]);
    }
  }

  #tailReads(runId: string, name: string): Operation[] {
    const { keys } = this.#store;
    return [{ get: { key: keys.gone(runId) } }, { range: { prefix: keys.stream(name), order: "desc", limit: 1 } }];
  }

  /** A stream of a run that is gone counts as closed, so that a reader that has got all of it ends. */
  async info(runId: string, name: string): Promise<StreamInfoResponse> {
    const [gone, tail] = await this.#store.read(this.#tailReads(runId, name));
    const { end, isClose } = placedIn(itemsIn(tail)[0]);
    return { tailIndex: end - 1, done: isClose || itemIn(gone) !== undefined };
  }

  async names(runId: string): Promise<string[]> {
    return (await this.#store.list({ prefix: this.#store.keys.data(runId, "streams") })).map(nameOf);
  }

  async page(
    runId: string,
    name: string,
    { limit = 100, cursor }: GetChunksOptions = {},
  ): Promise<StreamChunksResponse> {
    const from = Number(cursor ?? 0);
    if (!Number.isSafeInteger(from) || from < 0) throw worldError(`The cursor ${cursor} is not one of a stream`, 400);
    const data: StreamChunksResponse["data"] = [];
    for (;;) {
      const { items, last } = await this.#snapshot(runId, name, from + data.length);
      for (const item of items) {
        const chunks = data.length < limit ? await this.#chunksIn(runId, item, from + data.length) : [];
        for (const chunk of chunks.slice(0, limit - data.length)) data.push({ index: from + data.length, data: chunk });
      }
      const hasMore = from + data.length < last.end;
      if (!hasMore || data.length >= limit)
        return { data, cursor: hasMore ? String(from + data.length) : null, hasMore, done: last.isClose };
    }
  }

  /** A negative `startIndex` counts from the stream's present end. */
  async open(runId: string, name: string, startIndex = 0): Promise<ReadableStream<Uint8Array>> {
    const from = startIndex < 0 ? Math.max(0, (await this.info(runId, name)).tailIndex + 1 + startIndex) : startIndex;
    const cancellation = new AbortController();
    const chunks = this.#follow(runId, name, from, cancellation.signal);
    return new ReadableStream({
      async pull(controller) {
        const { done, value } = await chunks.next();
        if (cancellation.signal.aborted) return;
        if (done) controller.close();
        else controller.enqueue(value);
      },
      cancel: () => cancellation.abort(),
    });
  }

  /** Reads pages until it has caught up, and then takes the writes from a watch. */
  async *#follow(runId: string, name: string, from: number, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    for (let next = from; !signal.aborted;) {
      const { items, last, revision } = await this.#snapshot(runId, name, next);
      for await (const item of this.#writesFrom(name, { items, last, revision }, signal)) {
        const chunks = await this.#chunksIn(runId, item, next);
        next += chunks.length;
        yield* chunks;
        if (placedIn(item).isClose) return;
      }
    }
  }

  /** Ends when its reader needs a new snapshot. */
  async *#writesFrom(name: string, { items, last, revision }: Snapshot, signal: AbortSignal): AsyncGenerator<Item> {
    yield* items;
    if (placedIn(items.at(-1)).start < last.start) return;
    const client = await this.#store.connect();
    try {
      for await (const change of client.watch({ prefix: this.#store.keys.stream(name) }, { since: revision, signal })) {
        if (change.kind !== "put") return;
        yield change.item;
      }
    } catch (cause) {
      if (!signal.aborted && !hasCode(cause, "COMPACTED")) throw asWorldError(cause);
    }
  }

  /** Reads a page of writes from the one that has the chunk `from`. Throws RunExpiredError if the run is gone. */
  async #snapshot(runId: string, name: string, from: number): Promise<Snapshot> {
    const folder = this.#store.keys.stream(name);
    const bound = folder + padded(from + 1);
    const reads: Operation[] = [
      ...this.#tailReads(runId, name),
      { range: { start: folder, end: bound, order: "desc", limit: 1 } },
      { range: { start: bound, end: endOf(folder), limit: rowsPerPage } },
    ];
    const { results, revision } = await this.#store.txn({ then: reads });
    const [gone, tail, ...pages] = results ?? [];
    if (itemIn(gone) !== undefined) throw goneError(runId);
    return { items: pages.flatMap(itemsIn), last: placedIn(itemsIn(tail)[0]), revision };
  }

  /** Those from the index `from` on. Each has its own memory, since a reader may transfer it. */
  async #chunksIn(runId: string, item: Item, from: number): Promise<Uint8Array[]> {
    const { count, chunks } = decode(item.value) as Write;
    const skipped = from - Number(nameOf(item));
    if (chunks === undefined || skipped >= count) return [];
    const all = (await unpack(this.#store, runId, chunks)) as Uint8Array[];
    return all.slice(skipped).map((chunk) => new Uint8Array(chunk));
  }
}
