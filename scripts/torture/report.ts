/**
 * @module
 * The report of a torture run: one row per kind of damage, and the details of each failure.
 */

import { formatCount, formatMs, median, renderTable } from "../stage/table.ts";
import type { Control } from "./control.ts";
import type { Coverage, Outcome } from "./torture.ts";

export interface Findings {
  readonly outcomes: readonly Outcome[];
  /** Damages that this machine cannot do, with the reason. */
  readonly skipped: readonly string[];
  readonly coverage: Coverage;
  /** Writes that were missing in the final read of all rounds. */
  readonly lostInTheEnd: number;
  /** Null when no power was cut, or syncs cannot be switched off. */
  readonly control: Control | null;
  /** Why the run ended early; null if it did not. */
  readonly end: string | null;
}

/** A node that cannot recover must name a command, a flag, or a file that needs another owner. */
const advice = /balsa (member replace|snapshot restore|recover)|--join|--data|chown|move it away/i;
/** Log lines which show that a node noticed the damage: warnings and errors, except for slow requests. */
const notices = /"level":"(?:warn|error)"(?!.*"totalMs")|^balsa:/;
const linesShownMax = 12;

export function isNoticed({ lines }: Outcome): boolean {
  return lines.some((line) => notices.test(line));
}

/** Why the outcome is a bug in Balsa; null if it is not. */
export function faultOf(outcome: Outcome): string | null {
  const { damage, failure, lost, acknowledged, lastLogLine, example } = outcome;
  if (failure !== null) return failure;
  if (lost > 0 && damage.isUndetectable !== true)
    return `${lost} of ${acknowledged} acknowledged writes lost: ${example}`;
  if (lastLogLine !== "" && !advice.test(lastLogLine)) return `a node ended without saying what to do: ${lastLogLine}`;
  return null;
}

export function isSound({ outcomes, lostInTheEnd, control, end }: Findings): boolean {
  return end === null && lostInTheEnd === 0 && control?.lost !== 0 && outcomes.every((one) => faultOf(one) === null);
}

export function renderFindings({ outcomes, skipped, coverage, lostInTheEnd, control, end }: Findings): string {
  const lines = [...describeCoverage(coverage, outcomes), ...skipped.map((what) => `skipped: ${what}`)];
  if (end === null) lines.push(`read once more at the end: ${lostInTheEnd} lost`);
  else lines.push(`ended early: ${end}`);
  if (control !== null) {
    const warning = control.lost === 0 ? ": so the power cuts were none" : ", as it has to be";
    lines.push(`control, a power cut without syncs: ${control.lost} of ${control.acknowledged} lost${warning}`);
  }
  return `${renderReport(outcomes)}${lines.map((line) => `${line}\n`).join("")}`;
}

export function describeCoverage({ values, stateKinds }: Coverage, outcomes: readonly Outcome[]): readonly string[] {
  const sum = (of: (one: Coverage["values"][number]) => number): string =>
    formatCount(values.reduce((total, one) => total + of(one), 0));
  const hit = outcomes.flatMap(({ fileKind }) => fileKind ?? []).sort();
  const times = [...new Set(hit)].map((kind) => `${kind} (${hit.filter((one) => one === kind).length})`);
  return [
    `mixed sizes: ${sum((one) => one.overwrittenBytes / 1e6)} MB written over ${sum((one) => one.liveBytes / 1e6)} MB`,
    `compared whole: ${sum((one) => one.checked.current)} current values, ${sum((one) => one.checked.past)} past ones, ` +
      `${sum((one) => one.checked.listings)} listings`,
    `kinds of files hit: ${times.join(", ") || "none"}`,
    `kinds of the state's files not hit: ${stateKinds.filter((kind) => !hit.includes(kind)).join(", ") || "none"}`,
    ...outcomes.flatMap(({ damage, what }) =>
      damage.target === "space" && what !== "" ? `${damage.name}: ${what}` : [],
    ),
  ];
}

export function renderReport(outcomes: readonly Outcome[]): string {
  const names = [...new Set(outcomes.map(({ damage }) => damage.name))];
  const heading = ["damage", "times", "noticed", "unaided", "votes again", "longest", "acknowledged", "lost"];
  const rowOf = (name: string): readonly string[] => {
    const those = outcomes.filter(({ damage }) => damage.name === name);
    const count = (holds: (outcome: Outcome) => boolean): string => `${those.filter(holds).length}`;
    const sum = (of: (outcome: Outcome) => number): number => those.reduce((total, one) => total + of(one), 0);
    const times = those.map(({ votesMs }) => votesMs);
    const lost = sum((one) => one.lost);
    const unread = those.filter(({ failure }) => failure !== null).length;
    const note = those[0]?.damage.isUndetectable === true ? ", which is undetectable" : "";
    return [
      name,
      `${those.length}`,
      count(isNoticed),
      count(({ lastLogLine, failure }) => lastLogLine === "" && failure === null),
      formatMs(median(times)),
      formatMs(Math.max(...times)),
      formatCount(sum((one) => one.acknowledged)),
      `${lost}${note}${unread === 0 ? "" : `; not known of ${unread}`}`,
    ];
  };
  const faults = outcomes.flatMap((outcome, at) => {
    const fault = faultOf(outcome);
    return fault === null ? [] : [describeFault(outcome, at + 1, fault)];
  });
  const helped = outcomes.filter((outcome) => outcome.lastLogLine !== "" && faultOf(outcome) === null);
  const words = helped.map(
    ({ damage, what, lastLogLine }) => `\n${damage.name}: ${what}\n  needed an operator, and logged: ${lastLogLine}\n`,
  );
  return `${renderTable([heading, ...names.map(rowOf)])}${[...words, ...faults].join("")}\n`;
}

function describeFault({ damage, what, node, lines }: Outcome, round: number, fault: string): string {
  const notable = lines.filter((line) => notices.test(line));
  const shown = notable.slice(-linesShownMax).map((line) => `    ${line}\n`);
  return `\nround ${round}: ${damage.name}, ${node}: ${what}\n  ${fault}\n${shown.join("")}`;
}
