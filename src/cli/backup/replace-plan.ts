/**
 * @module
 * What `--replace` would change, counted per first segment of the keys, and the text that shows it.
 */

import { cronPrefix, reservedPrefix } from "../../base/recipe-keys.ts";
import type { BackupHeader } from "../../storage/backup/format.ts";
import { cellOfBytes } from "../io/print.ts";
import type { PlannedChange } from "../io/print-change.ts";
import { TerminalTable } from "../io/table.ts";
import { escapeLine } from "../io/terminal.ts";
import { type BackupComparison, type ComparisonScope } from "./comparison.ts";

/** Bounds the table and its memory: without slashes, every key is a segment. */
const segmentsMax = 40;
const slash = 0x2f;

export interface ChangeCounts {
  create: number;
  update: number;
  delete: number;
}

export interface ReplacePlan {
  readonly backup: BackupHeader;
  readonly present: BackupHeader;
  /** The segments with the most changes, in the order of their keys. */
  readonly segments: readonly ({ readonly segment: string } & ChangeCounts)[];
  /** The changes in all other segments. */
  readonly others: ChangeCounts;
  readonly total: ChangeCounts;
  /** The number of keys that need no change. */
  readonly equal: number;
  readonly skipped: { readonly leased: number; readonly expiring: number };
  /** How many of the skipped keys are not as in the backup. */
  readonly skippedDiffering: number;
}

/** Reads the comparison to its end. Waits for `onChange`, so a slow reader costs no memory. */
export async function readReplacePlan(
  comparison: BackupComparison,
  onChange?: (change: PlannedChange) => Promise<void>,
): Promise<ReplacePlan> {
  const segments = new LargestSegments();
  const total = noChanges();
  const unchanged = { equal: 0, leased: 0, expiring: 0 };
  let skippedDiffering = 0;
  for await (const { kind, key, differs, presentValue, wanted } of comparison.keys()) {
    if (differs && (kind === "leased" || kind === "expiring")) skippedDiffering += 1;
    if (kind === "equal" || kind === "leased" || kind === "expiring") unchanged[kind] += 1;
    else {
      total[kind] += 1;
      segments.rowOf(key)[kind] += 1;
      if (onChange !== undefined) await onChange({ action: kind, key, before: presentValue, after: wanted?.value });
    }
  }
  const { equal, ...skipped } = unchanged;
  const { backup, present } = comparison;
  return {
    backup: backup.header,
    present: present.header,
    ...segments.finish(),
    total,
    equal,
    skipped,
    skippedDiffering,
  };
}

export function countChanges(changes: ChangeCounts): number {
  return changes.create + changes.update + changes.delete;
}

function noChanges(): ChangeCounts {
  return { create: 0, update: 0, delete: 0 };
}

/** Takes keys in ascending order. A segment's keys then follow each other, so its row is complete when the next begins. */
class LargestSegments {
  readonly #rows: { readonly segment: Uint8Array; readonly changes: ChangeCounts }[] = [];
  readonly #others = noChanges();

  /** A segment ends with the first slash, or else with the key. */
  rowOf(key: Uint8Array): ChangeCounts {
    const segment = key.subarray(0, key.indexOf(slash) + 1 || key.byteLength);
    const last = this.#rows.at(-1);
    if (last !== undefined && Buffer.compare(last.segment, segment) === 0) return last.changes;
    this.#trim();
    const changes = noChanges();
    // A view would keep its whole block in memory.
    this.#rows.push({ segment: new Uint8Array(segment), changes });
    return changes;
  }

  finish(): Pick<ReplacePlan, "segments" | "others"> {
    this.#trim();
    const segments = this.#rows.map(({ segment, changes }) => ({ segment: cellOfBytes(segment), ...changes }));
    return { segments, others: this.#others };
  }

  #trim(): void {
    if (this.#rows.length <= segmentsMax) return;
    const smallest = this.#rows.reduce((least, row) =>
      countChanges(row.changes) <= countChanges(least.changes) ? row : least,
    );
    this.#rows.splice(this.#rows.indexOf(smallest), 1);
    for (const kind of ["create", "update", "delete"] as const) this.#others[kind] += smallest.changes[kind];
  }
}

export interface PlanSubject extends ComparisonScope {
  /** The backup's name and time, and the cluster's URL. */
  readonly file: string;
  readonly time: string;
  readonly url: string;
}

/** Whole lines, which are safe for a terminal. */
export function planText(plan: ReplacePlan, subject: PlanSubject): string {
  const { backup, present, equal, skipped } = plan;
  const linesOf = (lines: readonly string[]): string => lines.map((line) => `${escapeLine(line)}\n`).join("");
  const head = [
    `Backup:  ${subject.file}`,
    `         saved at ${subject.time}, revision ${backup.revision} of cluster ${backup.clusterId}`,
    `Cluster: ${subject.url}`,
    `         now at revision ${present.revision} of cluster ${present.clusterId}`,
    ...(subject.only.length === 0 ? [] : [`Only:    ${subject.only.map((one) => JSON.stringify(one)).join(", ")}`]),
  ];
  const advice = skipped.expiring > 0 ? " (--with-expiring includes these)" : "";
  const notes = [
    `Keys that are equal: ${equal}. Skipped: ${skipped.leased} with a lease, ${skipped.expiring} with an expiry${advice}.`,
    ...(plan.skippedDiffering === 0 ? [] : [skippedNote(plan, subject)]),
    `Never changed: ${reservedPrefix}, the ticks under ${cronPrefix}, tokens and members.`,
    "Queues stay as they are, so finished items will not write their results again.",
  ];
  const nothing =
    subject.withExpiring && plan.skippedDiffering > 0
      ? "No key can be changed: all keys that differ are skipped.\n"
      : "There is nothing to change.\n";
  return [linesOf(head), countChanges(plan.total) === 0 ? nothing : tableOf(plan), linesOf(notes)].join("\n");
}

function skippedNote({ backup, present, skippedDiffering }: ReplacePlan, { withExpiring }: ComparisonScope): string {
  const count = `Skipped keys that differ from the backup: ${skippedDiffering}.`;
  if (backup.keepsTtls === true && present.keepsTtls === true)
    return withExpiring
      ? `${count} Their leases were granted or have been renewed, so they may be locks.`
      : `${count} --with-expiring also includes keys with their own ttl.`;
  const earlier = present.keepsTtls === true ? "The backup is from before" : "The cluster is below";
  return withExpiring ? `${count} ${earlier} cluster version 12, so a ttl cannot be told from a lock.` : count;
}

function tableOf({ segments, others, total }: ReplacePlan): string {
  const rowOf = (name: string, changes: ChangeCounts): string[] => [
    name,
    ...[changes.create, changes.update, changes.delete].map(String),
  ];
  return new TerminalTable(["keys", "create", "update", "delete"]).render([
    ...segments.map((row) => rowOf(row.segment, row)),
    ...(countChanges(others) === 0 ? [] : [rowOf("(others)", others)]),
    rowOf("(total)", total),
  ]);
}
