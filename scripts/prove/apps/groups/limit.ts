/**
 * @module
 * The limits that one group can have. An add sets the planned one, and `updateGroup` the changed one.
 */

import { changedLimitOf, limitOf, type UpdateMark } from "./plan.ts";

export class Limit {
  /** Whether `updateGroup` has been called for the group. */
  wasUpdated = false;
  readonly #planned: number;
  readonly #changed: number;
  #possible: readonly number[];
  /** The call that has not resolved. It has the last word, unless the group got an item or was idle meanwhile. */
  #call: { isLast: boolean } | undefined;

  constructor(group: number) {
    this.#planned = limitOf(group);
    this.#changed = changedLimitOf(group);
    this.#possible = [this.#planned];
  }

  get min(): number {
    return Math.min(...this.#possible);
  }

  get max(): number {
    return Math.max(...this.#possible);
  }

  mark({ kind }: UpdateMark): void {
    if (kind === "updating") {
      this.wasUpdated = true;
      this.#call = { isLast: true };
      this.#possible = [...this.#possible, this.#changed];
      return;
    }
    if (kind === "updated" && this.#call?.isLast) this.#possible = [this.#changed];
    this.#call = undefined;
  }

  /** For an add after which the group is not idle. */
  onAdd(): void {
    if (this.#call === undefined) this.#possible = [this.#planned];
    else this.onIdle();
  }

  /** The group's next item may bring either limit. */
  onIdle(): void {
    if (this.#call !== undefined) this.#call.isLast = false;
    if (this.wasUpdated) this.#possible = [this.#planned, this.#changed];
  }
}
