/**
 * @module
 * Decides what changes a target into its source, name by name. It does no I/O.
 */

import { keyBytesMax } from "../../client/api/listing.ts";
import { quoteKey } from "../import/key-loader.ts";
import type { PlannedChange } from "../io/print-change.ts";
import { FolderError, rejectKeys } from "./folder-error.ts";
import { dotSkipOf, type FolderEntry, folderSkipOf, type Skip, skipOf } from "./skip.ts";

export const keysMax = 10_000;
export const bytesMax: number = 64 * 1024 * 1024;

/** One name on both sides. */
export interface Pair {
  /** The target's key. */
  readonly key: Uint8Array;
  readonly source?: FolderEntry | undefined;
  readonly target?: FolderEntry | undefined;
}

export interface Rules {
  /** Whether a key that the source lacks is deleted. */
  readonly deletes: boolean;
  /** Whether the source's keys are deleted. */
  readonly moves?: boolean;
  /** Whether the plan is never written, so that it may update a key with a lease or an expiry. */
  readonly onlyCompares?: boolean;
  /** The target, if the source is a directory. */
  readonly folderOfFiles?: Uint8Array;
}

/** The changes of one name, which share a transaction. */
export interface FolderStep {
  readonly changes: readonly PlannedChange[];
  /** The keys that must be as the plan found them. `modRevision` is 0 for an absent key. */
  readonly conditions: readonly { readonly key: Uint8Array; readonly modRevision: number }[];
}

export interface FolderPlan {
  /** In the order in which to write them: those that only delete come last. */
  readonly steps: readonly FolderStep[];
  /** Sorted by key. */
  readonly changes: readonly PlannedChange[];
  /** The number of the source's names that are not skipped. */
  readonly sources: number;
  readonly equal: number;
  readonly skipped: number;
}

/** Keeps only the names that change, so a folder may be larger than the limits of a plan. */
export class Planner {
  readonly #rules: Rules;
  readonly #writes: FolderStep[] = [];
  readonly #deletions: FolderStep[] = [];
  /** The keys that would change, but have a lease or an expiry. */
  readonly #blocked: Uint8Array[] = [];
  readonly #counts = { sources: 0, equal: 0, skipped: 0 };
  readonly #bytes = { before: 0, after: 0 };

  constructor(rules: Rules) {
    this.#rules = rules;
  }

  /** Takes the pairs in ascending order. Returns why one is skipped. Throws a FolderError beyond a limit. */
  add(pair: Pair): Skip | undefined {
    const skip = skipOfPair(pair, this.#rules);
    if (skip !== undefined) {
      if (!isBlocked(pair, skip, this.#rules)) {
        this.#counts.skipped += 1;
        return skip;
      }
      if (this.#rules.onlyCompares !== true) this.#blocked.push(pair.key);
    }
    const { key, source, target } = pair;
    if (source !== undefined) this.#counts.sources += 1;
    const step = stepOf(pair, this.#rules);
    if (step === undefined) {
      if (source !== undefined) this.#counts.equal += 1;
      return undefined;
    }
    (source === undefined ? this.#deletions : this.#writes).push(step);
    if (target !== undefined) this.#bytes.before += key.length + target.value.length;
    if (source !== undefined) this.#bytes.after += key.length + source.value.length;
    if (key.length > keyBytesMax) throw new FolderError(`the key ${quoteKey(key)} is longer than ${keyBytesMax} bytes`);
    const { before, after } = this.#bytes;
    checkSize("the plan", this.#writes.length + this.#deletions.length, Math.max(before, after));
    return undefined;
  }

  /** Throws a FolderError if a key with a lease or an expiry would change. */
  finish(): FolderPlan {
    const problem = "would change, but has a lease or an expiry: delete the key first, or wait until it ends";
    const problems = this.#blocked.map((key) => `${quoteKey(key)} ${problem}`);
    rejectKeys(problems, "changed", "changed");
    const steps = [...this.#writes, ...this.#deletions];
    const changes = steps.flatMap((step) => step.changes).sort((one, other) => Buffer.compare(one.key, other.key));
    return { steps, changes, ...this.#counts };
  }
}

/** Throws a FolderError. */
export function checkSize(subject: string, keys: number, bytes: number): void {
  if (keys <= keysMax && bytes <= bytesMax) return;
  const limit = keys > keysMax ? "10 000 keys" : "64 MiB";
  throw new FolderError(`${subject} has more than ${limit}: take its subfolders one at a time`);
}

function skipOfPair({ key, source, target }: Pair, { folderOfFiles }: Rules): Skip | undefined {
  const fileSkip = folderOfFiles && (dotSkipOf(key, folderOfFiles) ?? folderSkipOf(target));
  // The last case is a copy that would become a reserved key.
  return fileSkip ?? skipOf(source) ?? skipOf(target) ?? skipOf(source && { key, value: source.value });
}

/** Whether only the target's lease or expiry keeps it from getting another value. */
function isBlocked({ key, source, target }: Pair, { reason }: Skip, rules: Rules): boolean {
  if (source === undefined || target === undefined || (reason !== "lease" && reason !== "expiry")) return false;
  return skipOfPair({ key, source }, rules) === undefined && Buffer.compare(source.value, target.value) !== 0;
}

function stepOf({ key, source, target }: Pair, { deletes, moves }: Rules): FolderStep | undefined {
  const [before, after] = [target?.value, source?.value];
  const changes: PlannedChange[] = [];
  const conditions = [{ key, modRevision: target?.modRevision ?? 0 }];
  if (after === undefined) {
    if (deletes && before !== undefined) changes.push({ action: "delete", key, before });
  } else if (before === undefined) changes.push({ action: "create", key, after });
  else if (Buffer.compare(before, after) !== 0) changes.push({ action: "update", key, before, after });
  // An equal target keeps its condition: the value would be lost if that key changed before the original is deleted.
  if (moves === true && source !== undefined) {
    changes.push({ action: "delete", key: source.key, before: after });
    conditions.push({ key: source.key, modRevision: source.modRevision ?? 0 });
  }
  return changes.length === 0 ? undefined : { changes, conditions };
}
