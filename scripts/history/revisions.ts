/**
 * @module
 * Checks the store revisions in a history, across all keys. An operation never sees a lower revision than one that
 * completed before it started. Each write raises the revision, and each value has exactly one.
 */

import type { Recorded } from "./json-lines.ts";

/** One message per violation. Skips operations without a revision. */
export function revisionBreaches(recorded: readonly Recorded[]): readonly string[] {
  const answered = recorded.filter(({ outcome, revision }) => outcome === "ok" && revision !== undefined);
  return [...backward(answered), ...ambiguous(answered)];
}

/** Finds operations whose revision is below that of an operation which completed before they started. */
function backward(answered: readonly Recorded[]): readonly string[] {
  const breaches: string[] = [];
  const byEnd = [...answered].sort((a, b) => endOf(a) - endOf(b));
  let ended = 0;
  let floor = 0;
  for (const operation of [...answered].sort((a, b) => a.from - b.from)) {
    for (let next = byEnd[ended]; next !== undefined && endOf(next) < operation.from; next = byEnd[ended]) {
      floor = Math.max(floor, next.revision ?? 0);
      ended += 1;
    }
    const revision = operation.revision ?? 0;
    if (revision < floor || (isWrite(operation) && (operation.modRevision ?? revision) <= floor)) {
      breaches.push(`${nameOf(operation)} is at revision ${revision}, after ${floor} was answered`);
    }
  }
  return breaches;
}

/** Every value is written once, so all operations must report the same revision for it. */
function ambiguous(answered: readonly Recorded[]): readonly string[] {
  const breaches: string[] = [];
  const known = new Map<string, number>();
  for (const operation of answered) {
    const { key, value, modRevision } = operation;
    if (modRevision === undefined || value === undefined || value === null || operation.answer === false) continue;
    const name = `${key} ${value}`;
    const first = known.get(name) ?? modRevision;
    known.set(name, first);
    if (first !== modRevision)
      breaches.push(`${nameOf(operation)} gives the value revision ${modRevision}, others ${first}`);
  }
  return breaches;
}

function isWrite(operation: Recorded): boolean {
  return operation.do === "put" || (operation.do !== "get" && operation.answer === true);
}

function endOf({ to }: Recorded): number {
  return to ?? Number.POSITIVE_INFINITY;
}

function nameOf(operation: Recorded): string {
  return `${operation.do} of ${operation.key} by ${operation.process} on ${operation.node ?? "some node"}`;
}
