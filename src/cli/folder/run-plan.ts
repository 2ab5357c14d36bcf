/**
 * @module
 * The course of `diff`, `copy`, `move`, `apply` and `revert`: make a plan, print it, ask, and write it. The plan goes
 * to stdout, everything else to stderr.
 */

import type { Flags } from "../args/resolve.ts";
import { urlOf } from "../backup/replace-advice.ts";
import { confirmLoss } from "../io/confirm.ts";
import { openClient, outputOf, runAndClose, untilInterrupted } from "../io/open-client.ts";
import { BufferedChangePrinter } from "../io/print-change.ts";
import { type ProgressText, withProgressText } from "../io/progress.ts";
import { FolderError, notify, reportFailure } from "./folder-error.ts";
import { fitToNodes } from "./node-limits.ts";
import { type FolderPlan, type FolderStep, type Pair, Planner, type Rules } from "./plan.ts";
import type { ClusterRevision, KeyReader } from "./read-keys.ts";
import { skipText } from "./skip.ts";
import { comparesMax, countCompares } from "./transactions.ts";
import { PlanWriter } from "./write-plan.ts";

/** The exit code of `--dry-run` if a key would change. */
const differsCode = 3;

export interface Sides {
  /** Where the target was read. */
  readonly position: ClusterRevision;
  readonly pairs: AsyncIterable<Pair> | Iterable<Pair>;
}

export interface PlanRequest {
  readonly flags: Flags;
  readonly rules: Rules;
  read(connection: KeyReader, progress: ProgressText): Promise<Sides>;
  /** Throws a FolderError for a plan that the command rejects. */
  check(plan: FolderPlan): void;
  /** Like `check`, but runs after the plan is printed, so that its notices come last. */
  review?(plan: FolderPlan): void;
  /** What to do after a write with an unknown outcome. */
  readonly adviceIfUnknown?: string;
}

/** Returns the exit code. */
export async function runPlan(request: PlanRequest): Promise<number> {
  const client = await openClient(request.flags);
  const connection = { client, signal: untilInterrupted() };
  return await runAndClose(request.flags, client, false, () => new PlanRun(request, connection).run());
}

class PlanRun {
  readonly #request: PlanRequest;
  readonly #connection: KeyReader;
  readonly #writer: PlanWriter;

  constructor(request: PlanRequest, connection: KeyReader) {
    this.#request = request;
    this.#connection = connection;
    this.#writer = new PlanWriter(connection);
  }

  async run(): Promise<number> {
    let total = 0;
    try {
      const { flags } = this.#request;
      const { plan, position } = await withProgressText("reading the keys", (progress) => this.#plan(progress));
      total = plan.changes.length;
      this.#request.check(plan);
      await withProgressText("printing the plan", () => this.#print(plan));
      notify(summaryOf(plan, position));
      if (total === 0) return 0;
      this.#request.review?.(plan);
      const batches = await withProgressText("checking the limits", () => fitToNodes(this.#connection, plan.steps));
      const tooLarge = batches.length > 1 && flags["atomic"] !== false ? tooLargeText(plan, batches.length) : undefined;
      if (flags["dryRun"] === true) {
        if (tooLarge !== undefined && flags["atomic"] === true) notify(tooLarge);
        return differsCode;
      }
      if (tooLarge !== undefined) throw new FolderError(tooLarge);
      const question = `Make ${countOf(total)} at ${urlOf(this.#connection.client.endpoints)}?`;
      if (!(await confirmLoss(flags, question, this.#connection.signal))) return 1;
      await withProgressText("", (progress) => this.#write(batches, position, total, progress));
      return 0;
    } catch (cause) {
      try {
        return reportFailure(cause, this.#connection.signal);
      } finally {
        if (this.#request.flags["dryRun"] !== true) notify(this.#outcomeText(total));
      }
    }
  }

  async #plan(progress: ProgressText): Promise<{ readonly plan: FolderPlan; readonly position: ClusterRevision }> {
    const { position, pairs } = await this.#request.read(this.#connection, progress);
    const planner = new Planner(this.#request.rules);
    let count = 0;
    for await (const pair of pairs) {
      this.#connection.signal.throwIfAborted();
      const skip = planner.add(pair);
      if (skip !== undefined) notify(skipText(skip));
      progress.text = `comparing: ${++count} keys so far`;
    }
    return { plan: planner.finish(), position };
  }

  async #print({ changes }: FolderPlan): Promise<void> {
    const { flags } = this.#request;
    const printer = new BufferedChangePrinter({
      output: outputOf(flags),
      withValues: printsValues(flags),
      omitsCommonLines: true,
      isPreview: flags["dryRun"] === true,
      signal: this.#connection.signal,
    });
    for (const change of changes) await printer.print(change);
    await printer.flush();
  }

  async #write(
    batches: (readonly FolderStep[])[],
    { cluster }: ClusterRevision,
    total: number,
    progress: ProgressText,
  ): Promise<void> {
    const revisions: number[] = [];
    for (const steps of batches) {
      progress.text = `writing: ${this.#writer.written} of ${countOf(total)}`;
      revisions.push(await this.#writer.write(steps, cluster));
    }
    const where = revisions.length === 1 ? "revision" : `${revisions.length} revisions, from ${revisions[0]} to`;
    notify(`made ${countOf(total)} in ${where} ${revisions.at(-1)}`);
  }

  #outcomeText(total: number): string {
    const { written, uncertain } = this.#writer;
    const { adviceIfUnknown = "the same command with --dry-run shows what remains" } = this.#request;
    const made = `stopped after ${written} of ${countOf(total)}`;
    if (uncertain === 0) return written === 0 ? "nothing was changed" : `${made}; repeat the command to make the rest`;
    const doubt = `the outcome of ${countOf(uncertain)} is unknown, and they may still be applied; ${adviceIfUnknown}`;
    return written === 0 ? doubt : `${made}; in addition, ${doubt}`;
  }
}

/** A CI job or a script may have a terminal too, whose output is kept as a log. */
function printsValues(flags: Flags): boolean {
  if (flags["values"] === true) return true;
  return process.stdout.isTTY === true && flags["yes"] !== true && (process.env["CI"] ?? "") === "";
}

function countOf(changes: number): string {
  return changes === 1 ? "1 change" : `${changes} changes`;
}

function summaryOf({ changes, equal, skipped }: FolderPlan, { revision }: ClusterRevision): string {
  const counts = ["create", "update", "delete"].map(
    (action) => `${changes.filter((change) => change.action === action).length} to ${action}`,
  );
  const plan = changes.length === 0 ? "nothing to change" : counts.join(", ");
  return `at revision ${revision}: ${plan}; ${equal} equal, ${skipped} skipped`;
}

function tooLargeText({ steps }: FolderPlan, transactions: number): string {
  const limit =
    countCompares(steps) > comparesMax
      ? `one transaction holds ${comparesMax} changes, or ${comparesMax / 2} keys of a move`
      : "the plan is too large for one request";
  return `${limit}: --no-atomic writes it in ${transactions} transactions, between which readers see a part of it`;
}
