/**
 * @module
 * A watch over gRPC that resumes as etcd's clients do, and the checks of what it has received.
 */

import type { Etcd3, IWatchResponse } from "etcd3";
import { sleep } from "../../../src/base/async/timer.ts";
import type { Recorded } from "../../history/json-lines.ts";

export interface Change {
  readonly revision: number;
  readonly key: string;
  /** Null for a deletion. */
  readonly value: string | null;
  /** Null for a new key. */
  readonly previous: string | null;
}

/** An empty store is at revision 1. */
export const firstRevision = 2;
const reconnectMs = 100;
const allKeys = { key: Buffer.of(0), range_end: Buffer.of(0) };

/** Watches all keys. Whenever its stream ends, it resumes after its last event, on the next of `connections`. */
export class GrpcWatcher {
  readonly name: string;
  readonly changes: Change[] = [];
  /** The number of streams on which the watch was created. */
  streams = 0;
  readonly #eventsPerStream: number;
  #endStream: (() => void) | undefined;
  #isClosed = false;

  /** It disconnects after the response that brings a stream to `eventsPerStream` events. */
  constructor(name: string, connections: readonly Etcd3[], eventsPerStream: number = Number.POSITIVE_INFINITY) {
    this.name = name;
    this.#eventsPerStream = eventsPerStream;
    void this.#follow(connections);
  }

  get revision(): number {
    return this.changes.at(-1)?.revision ?? firstRevision - 1;
  }

  close(): void {
    this.#isClosed = true;
    this.#endStream?.();
  }

  async #follow(connections: readonly Etcd3[]): Promise<void> {
    while (!this.#isClosed) {
      for (const connection of connections) {
        if (!this.#isClosed) await this.#stream(connection);
        await sleep(reconnectMs);
      }
    }
  }

  async #stream(connection: Etcd3): Promise<void> {
    const stream = await connection.watchClient.watch();
    const endsAt = this.changes.length + this.#eventsPerStream;
    let hasEnded = false;
    await new Promise<void>((resolve) => {
      const end = (): void => {
        hasEnded = true;
        resolve();
      };
      this.#endStream = end;
      stream.on("error", end).on("end", end);
      stream.on("data", (response) => {
        if (hasEnded) return;
        this.#receive(response);
        if (response.canceled || this.changes.length >= endsAt) end();
      });
      stream.write({ create_request: { ...allKeys, start_revision: this.revision + 1, prev_kv: true } });
    });
    stream.cancel();
  }

  #receive({ created, events }: IWatchResponse): void {
    if (created) this.streams++;
    for (const { type, kv, prev_kv: previous } of events) {
      this.changes.push({
        revision: Number(kv.mod_revision),
        key: String(kv.key),
        value: type === "Delete" ? null : String(kv.value),
        previous: previous ? String(previous.value) : null,
      });
    }
  }
}

/**
 * The first fault in the changes that a watch has received, or null. Every write changed one key, so there must be one
 * change per revision up to `lastRevision`.
 */
export function faultIn(
  changes: readonly Change[],
  recorded: readonly Recorded[],
  lastRevision: number,
): string | null {
  const values = new Map<string, string | null>();
  for (const [at, { revision, key, value, previous }] of changes.entries()) {
    if (revision !== firstRevision + at) return `revision ${revision} in place of ${firstRevision + at}`;
    if (previous !== (values.get(key) ?? null)) return `a wrong previous value at revision ${revision}`;
    values.set(key, value);
  }
  const missing = firstRevision + changes.length;
  if (missing <= lastRevision) return `nothing from revision ${missing} on`;
  for (const { do: kind, outcome, answer, revision = 0, key, value = null } of recorded) {
    if (outcome !== "ok" || (kind !== "put" && answer !== true)) continue;
    const change = changes[revision - firstRevision];
    if (change?.key !== key || change.value !== value) return `not the acknowledged write at revision ${revision}`;
  }
  return null;
}
