/**
 * @module
 * Random requests of etcd's API, over few keys and leases so that they collide. Some are invalid.
 */

import type {
  ICompare,
  IDeleteRangeRequest,
  ILeaseGrantRequest,
  IPutRequest,
  IRangeRequest,
  IRequestOp,
  ITxnRequest,
  IWatchCreateRequest,
} from "etcd3";
import type { Random } from "../../../scripts/stage/random.ts";
import { hasOverlookedConflict, keepsValueOrLease } from "./known-differences.ts";

const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");

/** At most 12: etcd's sort keeps equal items in key order only up to that length. */
const keys = ["\0", "a", "a\0", "a/1", "a/2", "a\xff", "b", "b/1", "c", "d", "\xff", "\xff\xff"].map(bytesOf);
const rangeEnds = [...keys, ...["\0", "\0", "\0", "a0", "z"].map(bytesOf)];
const values = ["", "\0", "1", "10", "2", "x", "\xfe\xff"].map(bytesOf);
const leaseIds = ["1", "2", "77", "9007199254740993", "9223372036854775807", "-5"];
const depthMax = 3;

export class Requests {
  /** The store's revision, and that of its last compaction. The caller updates them. */
  revision = 1;
  compacted = 0;
  /** The last revision that may have changed a key twice in etcd. No watch reads it. */
  changedTwice = 0;
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  /** Mostly recent. Sometimes compacted, in the future or negative. */
  someRevision(): number {
    if (this.chance(0.6)) return Math.max(1, this.revision - this.#random.below(12));
    const { revision, compacted } = this;
    return this.#random.pick([-1, 1, compacted - 1, compacted, compacted + 1, revision, revision + 1, revision + 2]);
  }

  leaseId(): string {
    return this.#random.pick(leaseIds);
  }

  /** No lease expires during a run. */
  grant(): ILeaseGrantRequest {
    return { ID: this.leaseId(), TTL: this.#random.pick([3_600, 3_600, 86_400, 9_000_000_001]) };
  }

  range(): IRangeRequest {
    const random = this.#random;
    const filters = ["min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"];
    return {
      ...this.#keyRange(0.8),
      ...(this.chance(0.4) && { limit: random.below(6) - 1 }),
      ...(this.chance(0.25) && { revision: this.someRevision() }),
      ...(this.chance(0.4) && { sort_order: random.pick(["Ascend", "Descend"] as const) }),
      ...(this.chance(0.4) && { sort_target: random.pick(["Version", "Create", "Mod", "Value"] as const) }),
      ...Object.fromEntries(filters.filter(() => this.chance(0.1)).map((name) => [name, this.someRevision()])),
      serializable: this.chance(0.2),
      keys_only: this.chance(0.15),
      count_only: this.chance(0.1),
    };
  }

  put(): IPutRequest {
    const [ignoresValue, ignoresLease] = [this.chance(0.1), this.chance(0.1)];
    return {
      key: this.#key(),
      ...(this.chance(ignoresValue ? 0.1 : 1) && { value: this.#random.pick(values) }),
      ...(this.chance(ignoresLease ? 0.1 : 0.25) && { lease: this.leaseId() }),
      prev_kv: this.chance(0.5),
      ignore_value: ignoresValue,
      ignore_lease: ignoresLease,
    };
  }

  deleteRange(): IDeleteRangeRequest {
    return { ...this.#keyRange(0.3), prev_kv: this.chance(0.5) };
  }

  txn(): ITxnRequest {
    const txn = this.#txn(1);
    // Rare, because each one ends the watches.
    return !hasOverlookedConflict(txn) || (!keepsValueOrLease(txn) && this.chance(0.5)) ? txn : this.txn();
  }

  #txn(depth: number): ITxnRequest {
    const list = <T>(bound: number, item: () => T): T[] => Array.from({ length: this.#random.below(bound) }, item);
    const txn = {
      compare: list(3, () => this.#compare()),
      success: list(4, () => this.#operation(depth)),
      failure: list(3, () => this.#operation(depth)),
    };
    if (!this.chance(0.02)) return txn;
    // Around the limit of 128, which a nested transaction shares with its parents.
    const length = 123 + this.#random.below(7);
    const reads = Array.from({ length }, () => ({ request_range: { key: this.#random.pick(keys) } }));
    return { ...txn, success: [...txn.success, ...reads] };
  }

  watch(): IWatchCreateRequest {
    const start = Math.max(0, this.someRevision());
    const isReadable = start > 0 && start >= this.compacted;
    return {
      ...this.#keyRange(0.7),
      ...(this.chance(0.5) && { start_revision: isReadable ? Math.max(start, this.changedTwice + 1) : start }),
      ...(this.chance(0.2) && { watch_id: 1 + this.#random.below(40) }),
      filters: (["Noput", "Nodelete"] as const).filter(() => this.chance(0.15)),
      prev_kv: this.chance(0.5),
    };
  }

  #key(): Buffer {
    return this.chance(0.01) ? Buffer.alloc(0) : this.#random.pick(keys);
  }

  /** A single key or a range, which may be inverted. */
  #keyRange(rangeProbability: number): { readonly key: Buffer; readonly range_end?: Buffer } {
    if (!this.chance(rangeProbability)) return { key: this.#key() };
    if (this.chance(0.2)) return { key: Buffer.of(0), range_end: Buffer.of(0) };
    return { key: this.#key(), range_end: this.#random.pick(rangeEnds) };
  }

  #compare(): ICompare {
    const random = this.#random;
    const revision = this.chance(0.4) ? 0 : this.someRevision();
    const targets = [
      { target: "Version", version: random.below(4) - (this.chance(0.05) ? 1 : 0) },
      { target: "Create", create_revision: revision },
      { target: "Mod", mod_revision: revision },
      { target: "Value", value: random.pick(values) },
      { target: "Lease", lease: this.chance(0.5) ? 0 : this.leaseId() },
    ] as const;
    return {
      ...this.#keyRange(0.25),
      ...random.pick(targets),
      // The operand may belong to another target.
      ...(this.chance(0.05) && { target: random.pick(targets).target }),
      result: random.pick(["Equal", "Greater", "Less", "NotEqual", "NotEqual"] as const),
    };
  }

  #operation(depth: number): IRequestOp {
    const roll = this.#random.next();
    if (roll < 0.005) return {};
    if (roll < 0.35) return { request_put: this.put() };
    if (roll < 0.5) return { request_delete_range: this.deleteRange() };
    if (roll < 0.7 && depth < depthMax) return { request_txn: this.#txn(depth + 1) };
    return { request_range: this.range() };
  }
}
