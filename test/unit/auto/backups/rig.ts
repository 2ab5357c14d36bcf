/**
 * @module
 * Steps the backups of one instance against a store in memory.
 */

import { sortListing } from "../../../../src/auto/backups/history/listing.ts";
import { viewsOf } from "../../../../src/auto/backups/restoring.ts";
import { decideStart, onNodeStart } from "../../../../src/auto/backups/starting.ts";
import {
  type BackupsConfig,
  type BackupsEffect,
  type BackupsInput,
  type BackupsState,
  type BackupsStep,
  type Election,
  initialBackups,
} from "../../../../src/auto/backups/state.ts";
import { stepBackups } from "../../../../src/auto/backups/step.ts";
import { formatBackupName, rankBackups } from "../../../../src/auto/decide/backup-name.ts";
import { decide } from "../../../../src/auto/decide/decide.ts";
import type { InstanceRecord, Poll, Situation } from "../../../../src/auto/decide/types.ts";
import { type PolicyOptions, policyOf } from "../../../../src/auto/setup/policy.ts";
import { at, member, peer, recordOf } from "../fixtures.ts";
import { backup, by, clusterOf, ran, series } from "./files.ts";

const tickMs = 250;
export const minute = 60_000;
export const day = 86_400_000;

function aloneWith(record: InstanceRecord): Situation {
  const options = { ...at(1, []).options, expect: 1 } as const;
  return at(1, [], { options, record, polls: [peer(1, { ...record, expect: 1 })] });
}

/** One instance, and a store that responds in the next tick. */
export class Rig {
  readonly files: Set<string>;
  readonly lines: string[] = [];
  readonly requests: string[] = [];
  readonly failing: Set<BackupsEffect["kind"]> = new Set<BackupsEffect["kind"]>();
  readonly state: BackupsState;
  record: InstanceRecord = recordOf(1);
  others: Poll[] = [];
  isVoter = false;
  voters: string[] = ["n1"];
  election: Election | null = null;
  revision = 1;
  saveMs = 0;
  /** How many of the next writes never end. */
  hangs = 0;
  /** With more backups, the disk is over half full. */
  backupsMax: number = Infinity;
  nowMs = 0;
  /** Built only when the record changes, since long tests take many thousands of steps. */
  #alone = aloneWith(this.record);
  #pending: { readonly atMs: number; readonly effect: BackupsEffect }[] = [];

  constructor(files: readonly string[], config: Partial<BackupsConfig & PolicyOptions> = {}) {
    this.files = new Set(files);
    const policy = policyOf({ name: "app", isAlone: false, ...config });
    const place = { name: "app", series, location: "/my backups", commandTarget: "/my backups" };
    const plan = { everyMs: day, hasInterval: false, keep: 7, recentBytes: 0, restore: true };
    this.state = initialBackups({ ...policy, ...place, ...plan, ...config });
  }

  /** Gives it the node n1 of this cluster. */
  settle(generation: number, isVoter = true): this {
    const lineage = { line: 1, generation, origin: { parent: null, knownGeneration: 0 } };
    this.record = recordOf(1, { ...member, clusterId: clusterOf(generation), lineage });
    this.isVoter = isVoter;
    return this;
  }

  get step(): BackupsStep {
    const { stage } = this.record;
    const node = stage.kind === "settled" ? { id: "n1", clusterId: stage.clusterId, lineage: stage.lineage } : null;
    const voter = {
      voters: this.voters,
      healthy: ["n1"],
      term: 2,
      appliedIndex: this.revision,
      revision: this.revision,
    };
    const { state, nowMs, election } = this;
    const views = { node, voter: this.isVoter ? voter : null, election, shipper: null };
    return { state, nowMs, effects: [], situation: this.situation, ...views };
  }

  get situation(): Situation {
    if (this.#alone.record !== this.record) this.#alone = aloneWith(this.record);
    return {
      ...this.#alone,
      polls: [...this.#alone.polls, ...this.others],
      wallMs: this.nowMs,
      unusedId: clusterOf(this.nowMs),
      ...viewsOf(this.state, this.nowMs),
    };
  }

  get backups(): number {
    return rankBackups(this.files).length;
  }

  /** Stops early once `each` returns true, and returns whether it has. */
  run(ms: number, each: (step: BackupsStep) => unknown = () => false): boolean {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs;) {
      this.nowMs += tickMs;
      const due = this.#pending.filter(({ atMs }) => atMs <= this.nowMs);
      this.#pending = this.#pending.filter((request) => !due.includes(request));
      for (const { effect } of due) this.#apply(this.#perform(effect));
      this.#apply({ kind: "tick" });
      const { step } = this;
      const isDone = each(step) === true;
      this.#queue(step.effects);
      if (isDone) return true;
    }
    return false;
  }

  /** Follows the founding's decisions. Returns whether the instance has settled. */
  found(ms: number, each: () => unknown = () => undefined): boolean {
    return this.run(ms, ({ situation }) => {
      each();
      const action = decide(situation);
      if (action.kind === "write") this.record = action.record;
      if (action.kind === "wait") this.lines.push(`waiting ${action.reason}`);
      return this.record.stage.kind === "settled";
    });
  }

  /** Returns the last decision about the node's start. */
  start(ms: number): ReturnType<typeof decideStart> {
    let decision: ReturnType<typeof decideStart> = { kind: "checking" };
    const hasStarted = this.run(ms, (step) => {
      decision = decideStart(step);
      return decision.kind === "start";
    });
    if (hasStarted) onNodeStart(this.step);
    return decision;
  }

  #apply(input: BackupsInput | null): void {
    if (input === null) return;
    const { step } = this;
    stepBackups(step, input);
    this.#queue(step.effects);
  }

  #queue(effects: readonly BackupsEffect[]): void {
    for (const effect of effects)
      if (effect.kind === "log") this.lines.push(`${effect.level} ${effect.message}`);
      else this.#pending.push({ atMs: this.nowMs + (effect.kind === "save" ? this.saveMs : 0), effect });
  }

  #perform(effect: BackupsEffect): BackupsInput | null {
    const failure = this.failing.has(effect.kind) ? "denied" : null;
    this.requests.push(effect.kind);
    if (effect.kind === "list") {
      const listing = {
        ...sortListing([...this.files], "app", false),
        ownOlder: [],
        isShortOfSpace: this.backups > this.backupsMax,
      };
      return failure === null ? { kind: "listed", listing } : { kind: "listFailed", failure };
    }
    if (effect.kind === "save") {
      if (failure !== null) return { kind: "saved", backup: null, failure };
      const facts = { ...effect.facts, term: 2, index: this.revision, timeMs: this.nowMs - this.saveMs, final: null };
      const name = formatBackupName(series, facts);
      this.files.add(name);
      return { kind: "saved", backup: { ...facts, name, revision: this.revision, bytes: 10 }, failure: null };
    }
    if (effect.kind === "mark" && this.hangs-- > 0) return null;
    if (effect.kind === "measure") return { kind: "measured", name: effect.name, bytes: failure === null ? 10 : null };
    if (effect.kind === "fetch") return { kind: "fetched", name: effect.name, failure };
    if (effect.kind !== "mark" && effect.kind !== "delete") return this.respond(effect);
    if (failure === null) this.files[effect.kind === "mark" ? "add" : "delete"](effect.name);
    return { kind: effect.kind === "mark" ? "marked" : "deleted", name: effect.name, failure };
  }

  /** The result of any other effect. */
  protected respond(_effect: BackupsEffect): BackupsInput | null {
    return null;
  }

  count(kind: BackupsEffect["kind"]): number {
    return this.requests.filter((request) => request === kind).length;
  }

  named(suffix: string): string[] {
    return [...this.files].filter((name) => name.endsWith(suffix));
  }
}

export const onlyVoter: ReturnType<typeof by> = {
  final: { node: by("n1").final?.node ?? "", voters: [by("n1").final?.node ?? ""] },
};
export const crashed: string[] = [...ran(1, null), backup(1, 1)];
export const stopped: string[] = [...crashed, backup(1, 5, onlyVoter)];
