/**
 * @module
 * Checks whether a history is linearizable. Keys are independent, so each is checked separately. The searches are
 * interleaved with growing budgets, because one bad key can cost more than all good ones together.
 */

import { type Counterexample, counterexampleOf } from "./counterexample.ts";
import { byKey, type History, isUnknown, type Operation } from "./operation.ts";
import { Search } from "./search.ts";

export type Decision = "linearizable" | "not linearizable" | "undecided";

export interface Report {
  readonly verdict: Decision;
  readonly operations: number;
  readonly unknown: number;
  readonly keys: number;
  /** Configurations explored over all keys: the cost of the check. */
  readonly configurations: number;
  /** The key that has no linearization, with a counterexample. */
  readonly violation: Violation | null;
  /** Keys whose search ran out of budget. */
  readonly undecidedKeys: readonly string[];
}

export interface Violation {
  readonly key: string;
  readonly counterexample: Counterexample;
}

export interface CheckOptions {
  /** The budget per key. A configuration takes about 200 bytes of memory. Default: 3 000 000. */
  readonly configurationsMax?: number;
}

const firstBudget = 1_000;
const growth = 10;

export function checkHistory(history: History, options: CheckOptions = {}): Report {
  const configurationsMax = options.configurationsMax ?? 3_000_000;
  const keys = byKey(history.operations);
  const searches = new Map<string, Search>();
  for (const [key, operations] of keys) searches.set(key, new Search(operations, history.initial));
  let violatedKey: string | null = null;
  let configurations = 0;
  for (let budget = firstBudget; searches.size > 0 && violatedKey === null; budget *= growth) {
    for (const [key, search] of searches) {
      const before = search.configurations;
      const finding = search.advance(Math.min(budget, configurationsMax));
      configurations += search.configurations - before;
      if (finding === "order") searches.delete(key);
      if (finding !== "no order") continue;
      violatedKey = key;
      break;
    }
    if (budget >= configurationsMax) break;
  }
  const undecidedKeys = violatedKey === null ? [...searches.keys()] : [];
  return {
    verdict: decisionOf(violatedKey, undecidedKeys),
    operations: history.operations.length,
    unknown: history.operations.filter(isUnknown).length,
    keys: keys.size,
    configurations,
    violation: violatedKey === null ? null : violationOf(violatedKey, keys.get(violatedKey) ?? [], history),
    undecidedKeys,
  };
}

function decisionOf(violatedKey: string | null, undecidedKeys: readonly string[]): Decision {
  if (violatedKey !== null) return "not linearizable";
  return undecidedKeys.length === 0 ? "linearizable" : "undecided";
}

function violationOf(key: string, operations: readonly Operation[], { initial }: History): Violation {
  return { key, counterexample: counterexampleOf(operations, initial) };
}
