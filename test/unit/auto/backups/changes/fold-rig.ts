/**
 * @module
 * An instance whose folds end as a test says, and the names of made-up change files.
 */

import { foldOf } from "../../../../../src/auto/backups/changes/fold-plan.ts";
import { foldLacked, onFolded } from "../../../../../src/auto/backups/changes/folding.ts";
import { type ChangesFacts, formatChangesName } from "../../../../../src/auto/backups/changes/names.ts";
import type { BackupsStep, FoldOutcome } from "../../../../../src/auto/backups/state.ts";
import { backup, clusterOf, series } from "../files.ts";
import { Rig } from "../rig.ts";

/** A change file of the first cluster. Its fold is `foldAt(index)`. */
export function changes(after: number, index: number, more: Partial<ChangesFacts> = {}): string {
  const facts = { line: 1, generation: 1, clusterId: clusterOf(1), term: 2, index, timeMs: 0, after, revision: index };
  return formatChangesName(series, { ...facts, ...more });
}

export function abandoned(...names: string[]): string[] {
  return names.flatMap((name) => [name, `${name}.abandoned`]);
}

export const foldAt = (index: number): string => backup(1, index, { timeMs: 1 });

export interface Fold {
  readonly name: string;
  /** The base, and then the change files. */
  readonly inputs: readonly string[];
  readonly atMs: number;
}

export class FoldRig extends Rig {
  readonly folds: Fold[] = [];
  role: "leader" | "follower" = "leader";
  /** Null leaves the fold running. */
  outcome: (fold: Fold) => FoldOutcome | null = () => ({ kind: "written" });

  override get step(): BackupsStep {
    const position = { appliedIndex: this.revision, revision: this.revision, metadataIndex: 0 };
    return { ...super.step, shipper: this.isVoter ? { role: this.role, ...position } : null };
  }

  override run(ms: number, each: (step: BackupsStep) => unknown = () => false): boolean {
    return super.run(ms, (step) => {
      if (this.isVoter) foldLacked(step);
      this.#endFold(step);
      return each({ ...step, situation: this.situation });
    });
  }

  #endFold(step: BackupsStep): void {
    const chain = this.state.folding.running;
    if (chain === null) return;
    const inputs = [chain.base, ...chain.files].map((file) => file.name);
    const fold = { name: foldOf(chain), inputs, atMs: this.nowMs };
    const result = this.outcome(fold);
    if (result === null) return;
    this.folds.push(fold);
    if (result.kind === "written") this.files.add(fold.name);
    onFolded(step, { kind: "folded", name: fold.name, result });
  }

  get restored(): string | null | undefined {
    const { stage } = this.record;
    return stage.kind === "settled" ? stage.lineage?.restore?.backup : undefined;
  }

  get errors(): string[] {
    return this.lines.filter((line) => line.startsWith("error "));
  }
}
