/**
 * @module
 * Tracks which directed links between the nodes of an in-process cluster are cut.
 */

import type { LinkCuts } from "../actors/runtime/context.ts";

export class NodeLinks {
  /** The group of each id. Unlisted ids form one more group. Null without a partition. */
  #groups: ReadonlyMap<string, number> | null = null;
  /** One-way cuts, as `[from, to]`. */
  #oneWay: (readonly [string, string])[] = [];

  /** Replaces an earlier partition. Throws a RangeError when an id is in two groups. */
  partition(groups: readonly (readonly string[])[]): void {
    const groupOf = new Map<string, number>();
    for (const [group, ids] of groups.entries()) {
      for (const id of ids) {
        if (groupOf.has(id)) throw new RangeError(`${id} cannot be in two groups of a partition`);
        groupOf.set(id, group);
      }
    }
    this.#groups = groupOf;
  }

  cut(from: string, to: string): void {
    this.#oneWay.push([from, to]);
  }

  heal(): void {
    this.#groups = null;
    this.#oneWay = [];
  }

  cutsOf(id: string, others: readonly string[]): LinkCuts {
    const partitioned = others.filter((other) => this.#arePartitioned(id, other));
    return {
      to: [...partitioned, ...this.#oneWay.filter(([from]) => from === id).map(([, to]) => to)],
      from: [...partitioned, ...this.#oneWay.filter(([, to]) => to === id).map(([from]) => from)],
    };
  }

  #arePartitioned(one: string, other: string): boolean {
    if (this.#groups === null || one === other) return false;
    return this.#groups.get(one) !== this.#groups.get(other);
  }
}
