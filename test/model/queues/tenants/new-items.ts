/**
 * @module
 * Draws the items that an app adds. Each group's limit and rate change now and then.
 */

/// <reference lib="es2026.collection" />

import type { Random } from "../../../../scripts/stage/random.ts";
import type { Clock } from "../../../../src/base/async/clock.ts";
import type { GroupOptions, Rate, Value } from "./guarantees.ts";
import type { Run } from "./run.ts";

export interface NewItem extends Pick<Value, "group" | "orderingKey"> {
  readonly value: Value;
  readonly attempts: number;
  readonly backoff: string;
  readonly at: Date | undefined;
}

/** Never has a rate. */
const unratedId = "tenant/a";
/** Its limit stays 1, so its items start in strict order. */
const serialId = "one at a time";

export class NewItems {
  readonly groupIds: readonly string[];
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #run: Run;
  readonly #limits: Map<string, number>;
  readonly #rates = new Map<string, Rate>();
  #serial = 0;

  constructor(clock: Clock, random: Random, run: Run) {
    this.#clock = clock;
    this.#random = random;
    this.#run = run;
    this.groupIds = [unratedId, "tenant/é", run.hasRates ? serialId : "a third tenant"];
    this.#limits = new Map(this.groupIds.map((id, at) => [id, id === serialId ? 1 : at + 1]));
  }

  nextSerial(): number {
    return ++this.#serial;
  }

  many(length: number, groupId?: string): NewItem[] {
    return Array.from({ length }, () =>
      this.one(groupId ?? this.#random.pick([...this.groupIds, undefined, undefined])),
    );
  }

  one(groupId: string | undefined): NewItem {
    const random = this.#random;
    const group = groupId === undefined ? undefined : this.#group(groupId);
    const mayWait = this.#run.hasSkewedClocks !== true;
    const at = mayWait && random.below(6) === 0 ? this.#clock.now() + random.pick([300, 4_000]) : undefined;
    const orderingKey = (group ?? at) === undefined ? random.pick([undefined, "line"]) : undefined;
    const value: Value = { serial: this.nextSerial(), group, orderingKey, at };
    const [attempts, backoff] = [random.pick([1, 2, 3]), mayWait ? random.pick(["0ms", "200ms", "3s"]) : "0ms"];
    return { value, group, orderingKey, attempts, backoff, at: at === undefined ? undefined : new Date(at) };
  }

  /** For `updateGroup`. Later adds keep their own limits. */
  otherLimits(id: string): GroupOptions {
    const random = this.#random;
    const rate = id === unratedId ? undefined : random.pick([undefined, null, this.#rate(), this.#rate()]);
    return { id, concurrency: id === serialId ? 1 : 1 + random.below(3), rate };
  }

  #group(id: string): GroupOptions {
    const random = this.#random;
    if (id !== serialId && random.below(8) === 0) this.#limits.set(id, 1 + random.below(3));
    const concurrency = this.#limits.get(id) ?? 1;
    if (!this.#run.hasRates || id === unratedId || random.below(8) === 0) return { id, concurrency };
    if (random.below(5) === 0) this.#rates.delete(id);
    if (this.#run.hasControls && random.below(10) === 0) return { id, concurrency, rate: null };
    return { id, concurrency, rate: this.#rates.getOrInsertComputed(id, () => this.#rate()) };
  }

  #rate(): Rate {
    return { max: this.#random.pick([1, 2, 4]), per: this.#random.pick(["700ms", "1500ms", "3000ms"] as const) };
  }
}
