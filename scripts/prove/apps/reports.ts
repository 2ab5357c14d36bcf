/**
 * @module
 * What the app's processes report, and the checks of those reports.
 */

import { type Check, noneOf } from "../experiment.ts";

/** `at` is the time at which a turn or job began, or at which a request was sent. */
export type Report =
  | { readonly kind: "turn"; readonly fence: number; readonly at: number }
  | { readonly kind: "stop"; readonly at: number }
  /** A write under `turn.held`. `revision` is null if it was rejected. */
  | { readonly kind: "write"; readonly fence: number; readonly at: number; readonly revision: number | null }
  | { readonly kind: "tick"; readonly schedule: string; readonly tickMs: number; readonly wallMs: number }
  | { readonly kind: "incrementing"; readonly key: string }
  | { readonly kind: "incremented"; readonly key: string; readonly value: number }
  | { readonly kind: "job"; readonly id: string; readonly fence: number; readonly at: number }
  | {
      readonly kind: "done";
      readonly id: string;
      readonly fence: number;
      readonly at: number;
      readonly committed: boolean;
    };

/** What the cluster holds at the end. */
export interface Outcome {
  readonly counters: ReadonlyMap<string, number>;
  /** For each item that was added, how often the operations of `done` were applied. */
  readonly commits: ReadonlyMap<string, number>;
}

/** Milliseconds on a monotonic clock that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

export function ofKind<R extends Report, Kind extends Report["kind"]>(
  reports: readonly R[],
  kind: Kind,
): (R & { readonly kind: Kind })[] {
  return reports.filter((report): report is R & { readonly kind: Kind } => report.kind === kind);
}

/** A check also fails if the run had no case of what it checks. */
export function checksOf(reports: readonly Report[], outcome: Outcome): readonly Check[] {
  return [
    ...tickChecks(reports),
    ...singletonChecks(reports),
    ...[...outcome.counters].flatMap(([key, total]) => counterChecks(reports, key, total)),
    ...queueChecks(reports, outcome.commits),
  ];
}

function tickChecks(reports: readonly Report[]): readonly Check[] {
  const ticks = ofKind(reports, "tick");
  const distinct = new Set(ticks.map(({ schedule, tickMs }) => `${schedule} ${tickMs}`));
  return [
    noneOf("ticks that ran twice", ticks.length - distinct.size, ticks.length),
    noneOf("ticks that ran early", ticks.filter(({ tickMs, wallMs }) => wallMs < tickMs).length, ticks.length),
  ];
}

function singletonChecks(reports: readonly Report[]): readonly Check[] {
  const [turns, writes] = [ofKind(reports, "turn"), ofKind(reports, "write")];
  const late = writes.filter((write) => turns.some(({ fence, at }) => fence > write.fence && at < write.at));
  const applied = writes.flatMap(({ revision, fence }) => (revision === null ? [] : [{ revision, fence }]));
  applied.sort((one, other) => one.revision - other.revision);
  const descents = applied.filter(({ fence }, index) => fence < (applied[index - 1]?.fence ?? 0));
  const accepted = late.filter(({ revision }) => revision !== null);
  return [
    noneOf("guarded writes of a former holder that were applied", accepted.length, late.length),
    noneOf("guarded writes applied after one with a higher fence", descents.length, applied.length),
  ];
}

/** An increment without a response, as of a killed process, may have been applied or not. */
function counterChecks(reports: readonly Report[], key: string, total: number): readonly Check[] {
  const sent = ofKind(reports, "incrementing").filter((report) => report.key === key).length;
  const values = ofKind(reports, "incremented").flatMap((report) => (report.key === key ? [report.value] : []));
  const kept = new Set(values.filter((value) => value <= total));
  return [
    noneOf(`${key}: increments lost`, values.length - kept.size, values.length),
    noneOf(`${key}: increments doubled`, Math.max(0, total - sent), sent, `${sent - values.length} had no response`),
  ];
}

function queueChecks(reports: readonly Report[], commits: Outcome["commits"]): readonly Check[] {
  const jobs = new Map<string, { readonly fence: number; readonly at: number }[]>();
  for (const job of ofKind(reports, "job")) jobs.set(job.id, [...(jobs.get(job.id) ?? []), job]);
  const late = ofKind(reports, "done").filter((done) =>
    jobs.get(done.id)?.some(({ fence, at }) => fence > done.fence && at < done.at),
  );
  const counts = [...commits.values()];
  return [
    noneOf("queue items lost", counts.filter((count) => count === 0).length, counts.length),
    noneOf("queue items whose done committed twice", counts.filter((count) => count > 1).length, counts.length),
    noneOf("done of a former holder that succeeded", late.filter(({ committed }) => committed).length, late.length),
  ];
}
