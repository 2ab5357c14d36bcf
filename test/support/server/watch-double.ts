/**
 * @module
 * Test doubles for watches: a history that grows on demand and is read in small steps, and connections that accept
 * bytes on demand.
 */

import { crc32 } from "node:zlib";
import { type ChunkRow, encodeChunk } from "../../../src/kv/rows/history.ts";
import { afterRevision } from "../../../src/kv/rows/keys.ts";
import { encodeDeleted, encodeValue, type KeyRecord } from "../../../src/kv/rows/record.ts";
import {
  type ChangesQuery,
  type ChangesRead,
  type KeyChange,
  type ReadView,
  ReadViewClosedError,
  type StateView,
} from "../../../src/kv/state-view.ts";
import { isInRange } from "../../../src/kv/transaction.ts";
import type { EventSink } from "../../../src/server/http/watch/event.ts";
import type { Backend } from "../../../src/server/service/backend.ts";
import { isAbove } from "../../../src/server/service/watch/watcher.ts";

/** The size of one change, as counted against a read's `bytesMax`. */
const changeBytes = 32 * 1024;

export class HistoryDouble {
  readonly changes: KeyChange[] = [];
  revision = 0;
  compactedRevision = 0;
  /** Set while compacted history is still stored. */
  historyFrom: number | null = null;
  /** Reads so far. */
  reads = 0;
  readonly failures: unknown[] = [];
  /** Delays reads while set. */
  gate: Promise<void> | null = null;
  #generation = 1;
  readonly #records = new Map<string, KeyRecord>();

  /** One command: puts of these keys, a deletion where the value is null. */
  command(...pairs: readonly (readonly [key: string, value: string | null])[]): void {
    this.revision++;
    const { revision } = this;
    for (const [ordinal, [name, text]] of pairs.entries()) {
      const previous = this.#records.get(name) ?? null;
      const record: KeyRecord | null =
        text === null
          ? null
          : {
              value: Buffer.from(text),
              createRevision: previous?.createRevision ?? revision,
              modRevision: revision,
              version: (previous?.version ?? 0) + 1,
              leaseId: 0,
            };
      if (record === null) this.#records.delete(name);
      else this.#records.set(name, record);
      this.changes.push({ revision, ordinal, key: Buffer.from(name), record, previous });
    }
  }

  /** What the store sends for a batch with the commands above this revision. */
  reportAfter(after: number): ChunkRow {
    const changes = this.changes
      .filter(({ revision }) => revision > after)
      .map(({ revision, key, record, previous }) => ({
        key,
        after: (record === null ? encodeDeleted(key, revision, crc32) : encodeValue(key, record, crc32)).row,
        before: previous && encodeValue(key, previous, crc32).row,
      }));
    const { key, value } = encodeChunk({ revision: after + 1, ordinal: 0 }, changes, 0, crc32);
    return [key, value];
  }

  /** Replaces the state. Reads in flight find theirs closed. */
  replace(): void {
    this.#generation++;
  }

  /** A backend with only the members that watches use. */
  get backend(): Backend {
    const double = { view: () => this.#view(), fail: (cause: unknown) => void this.failures.push(cause) };
    return double as Partial<Backend> as Backend;
  }

  #view(): StateView {
    const view = { revision: () => this.revision, readView: () => this.#readView() };
    return view as Partial<StateView> as StateView;
  }

  #readView(): ReadView {
    const { revision, compactedRevision } = this;
    const generation = this.#generation;
    const view = {
      revision,
      compactedRevision,
      historyFrom: this.historyFrom ?? compactedRevision,
      changes: async (request: ChangesQuery): Promise<ChangesRead> => {
        this.reads++;
        await this.gate;
        if (generation !== this.#generation) throw new ReadViewClosedError();
        return this.#read(request, revision);
      },
      // It has only a history, so a scrape of the metrics counts no keys.
      count: async () => 0,
      close: async () => undefined,
    };
    return view as Partial<ReadView> as ReadView;
  }

  #read({ after, ranges, isWanted, bytesMax }: ChangesQuery, revision: number): ChangesRead {
    const above = this.changes.filter((change) => isAbove(change, after) && change.revision <= revision);
    const isRequested = ({ key, revision: changed }: KeyChange): boolean =>
      (ranges?.some((range) => isInRange(key, range)) ?? true) && (isWanted?.(key, changed) ?? true);
    const count = Math.max(1, Math.floor(bytesMax / changeBytes));
    const [next, last] = [above[count], above[count - 1]];
    if (next === undefined || last === undefined)
      return { changes: above.filter(isRequested), through: afterRevision(revision), more: false };
    const whole = next.revision > last.revision ? last.revision : last.revision - 1;
    const taken = above.slice(0, count);
    const ended = taken.filter((change) => change.revision <= whole);
    if (ended.length > 0) return { changes: ended.filter(isRequested), through: afterRevision(whole), more: true };
    return { changes: taken.filter(isRequested), through: last, more: true };
  }
}

/** A connection that accepts all writes at once, until the test stalls it. */
export class SinkDouble implements EventSink {
  text = "";
  stalled = false;
  ended = false;
  destroyed = false;
  writableLength = 0;
  /** The idle timeout of the connection. 0: none. */
  timeoutMs = 0;
  readonly socket = {
    cork: (): void => undefined,
    uncork: (): void => undefined,
    setTimeout: (milliseconds: number): void => {
      this.timeoutMs = milliseconds;
    },
  };
  #onTaken: (() => void)[] = [];

  write(bytes: Uint8Array, onTaken: () => void = () => undefined): void {
    if (this.ended) throw new Error("written after its end");
    this.text += Buffer.from(bytes).toString();
    if (this.stalled) {
      this.writableLength += bytes.length;
      this.#onTaken.push(onTaken);
    } else {
      process.nextTick(onTaken);
    }
  }

  /** The client reads everything written so far, and all later writes. */
  drain(): void {
    this.stalled = false;
    this.writableLength = 0;
    for (const onTaken of this.#onTaken.splice(0)) onTaken();
  }

  end(): void {
    this.ended = true;
  }

  destroy(): void {
    this.destroyed = true;
  }

  /** `<id> <event> <key>` for each event in order, without progress events. */
  get events(): readonly string[] {
    return this.text
      .split("\n\n")
      .filter((block) => block.includes("data: ") && !block.includes("event: progress"))
      .map((block) => {
        const field = (name: string): string => new RegExp(`^${name}: (.*)$`, "m").exec(block)?.[1] ?? "";
        const { key, resume } = JSON.parse(field("data")) as { key?: string; resume?: number };
        return `${field("id")} ${field("event")} ${key ?? resume}`;
      });
  }
}
