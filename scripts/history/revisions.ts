/**
 * @module
 * Checks the store revisions in a history, across all keys. An operation never sees a lower revision than one that
 * completed before it started. Each write raises the revision, and each value has exactly one.
 */

import type { Recorded } from "./json-lines.ts";

/** One message per violation. Skips operations without a revision. */
export function revisionViolations(recorded: readonly Recorded[]): readonly string[] {
  const completed = recorded.filter(({ outcome, revision }) => outcome === "ok" && revision !== undefined);
  return [...backward(completed), ...ambiguous(completed)];
}

/** Finds operations whose revision is below that of an operation which completed before they started. */
function backward(completed: readonly Recorded[]): readonly string[] {
  const violations: string[] = [];
  const byEnd = [...completed].sort((a, b) => endOf(a) - endOf(b));
  let ended = 0;
  let revisionMin = 0;
  for (const operation of [...completed].sort((a, b) => a.from - b.from)) {
    for (let next = byEnd[ended]; next !== undefined && endOf(next) < operation.from; next = byEnd[ended]) {
      revisionMin = Math.max(revisionMin, next.revision ?? 0);
      ended += 1;
    }
    const revision = operation.revision ?? 0;
    if (revision < revisionMin || (isWrite(operation) && (operation.modRevision ?? revision) <= revisionMin)) {
      violations.push(`${nameOf(operation)} is at revision ${revision}, after ${revisionMin} was answered`);
    }
  }
  return violations;
}

/** Every value is written once, so all operations must report the same revision for it. */
function ambiguous(completed: readonly Recorded[]): readonly string[] {
  const violations: string[] = [];
  const known = new Map<string, number>();
  for (const operation of completed) {
    const { key, value, modRevision } = operation;
    if (modRevision === undefined || value === undefined || value === null || operation.answer === false) continue;
    const name = `${key} ${value}`;
    const first = known.get(name) ?? modRevision;
    known.set(name, first);
    if (first !== modRevision)
      violations.push(`${nameOf(operation)} gives the value revision ${modRevision}, others ${first}`);
  }
  return violations;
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
