/**
 * @module
 * Derives from the commits how each attempt has ended, and compares that with the outcomes of its calls.
 */

import { isDelayed, parsePositionTime } from "../../../../src/base/queue-format.ts";
import type { Job } from "../../../../src/client/index.ts";
import type { Running, Waiting } from "../../../../src/client/recipes/queue/layout.ts";
import type { Commit } from "./commit.ts";
import { check, checkEqual, receiptFolder } from "./guarantees.ts";

/** A call by which a run ends its attempt. */
export interface EndingCall {
  readonly kind: "done" | "postpone" | "tx.done";
  readonly id: string;
  readonly fence: number;
  /** The time that `postpone` was given. */
  readonly until?: number | undefined;
  readonly outcome: "applied" | "not-applied" | "unknown";
}

type End =
  | { readonly kind: "crash" | "cancel" | "death" }
  | { readonly kind: "deletion"; readonly hasPending: boolean }
  | { readonly kind: "return"; readonly waiting: Waiting; readonly dueAt: number; readonly now: number };

interface Attempt {
  readonly running: Running;
  /** The error of an earlier attempt. */
  readonly error: string | undefined;
  readonly postponements: number;
  isOrphan?: true;
  end?: End;
  hasReceipt?: boolean;
  /** The call that has resolved. */
  endedBy?: EndingCall["kind"];
  /** The outcome of its `tx.done`. */
  transact?: EndingCall["outcome"];
}

export class AttemptReference {
  readonly #events: Set<string>;
  /** By `<fence>/<id>`. */
  readonly #attempts = new Map<string, Attempt>();
  readonly #bySlot = new Map<string, Attempt>();
  /** By id, the record with which an item has returned from its last attempt. */
  readonly #returned = new Map<string, Waiting>();
  readonly #postponements = new Map<string, number>();
  /** The ids that have a pending value. */
  readonly #pending = new Set<string>();

  constructor(events: Set<string>) {
    this.#events = events;
  }

  apply(commit: Commit): void {
    const [running, plans] = [commit.folder("running/"), commit.folder("plan/")];
    for (const id of plans.deletes) this.#pending.delete(id);
    for (const id of plans.puts.keys()) this.#pending.add(id);
    const ended = [...running.deletes, ...running.puts.keys()].flatMap((slot) => this.#end(slot, commit) ?? []);
    for (const slot of commit.folder("held/").deletes) Object.assign(this.#bySlot.get(slot) ?? {}, { isOrphan: true });
    for (const name of commit.below(receiptFolder).puts.keys()) {
      const attempt = ended.find((each) => each === this.#attempts.get(name));
      check("tx.done acknowledges in its commit", attempt?.end?.kind === "deletion", `${name} has only a receipt`);
      attempt.hasReceipt = true;
    }
    for (const attempt of ended) this.#checkReceipt(attempt);
    for (const folder of ["item/", "dead/"])
      for (const id of commit.folder(folder).puts.keys()) {
        this.#returned.delete(id);
        this.#postponements.delete(id);
      }
    for (const [slot, json] of running.puts) this.#take(slot, JSON.parse(json) as Running, commit);
  }

  /** Whether the attempt has lost its item, or will lose it to a pending value. */
  isSuperseded({ id, fence }: Pick<EndingCall, "id" | "fence">): boolean {
    const attempt = this.#attempts.get(`${fence}/${id}`);
    return (attempt?.end ?? attempt?.isOrphan) !== undefined || this.#pending.has(id);
  }

  postponementsOf(id: string): number {
    return this.#postponements.get(id) ?? 0;
  }

  /** No job of another queue is postponed. */
  checkJob({ id, fence, postponements }: Job): void {
    const expected = this.#attempts.get(`${fence}/${id}`)?.postponements ?? 0;
    checkEqual("an item counts its postponements", postponements, expected);
    if (expected > 1) this.#events.add("second postponement");
  }

  /** Call it after `apply` of all commits before the call's end. */
  checkCall({ kind, id, fence, until = 0, outcome }: EndingCall): void {
    const guarantee = "only its holder ends an attempt, once";
    const attempt = this.#attempts.get(`${fence}/${id}`);
    check(guarantee, attempt !== undefined, `${id} was not taken at ${fence}`);
    this.#events.add(`${kind} with the outcome ${outcome}`);
    if (kind === "tx.done") this.#checkReceipt(Object.assign(attempt, { transact: outcome }));
    if (outcome !== "applied") return;
    const { end, endedBy } = attempt;
    const isOwnEnd = end?.kind === "deletion" || (end?.kind === "return" && kind === "postpone");
    const detail = `${kind} of ${id} resolves after ${endedBy ?? "no other call"}, and its end is ${end?.kind}`;
    check(guarantee, endedBy === undefined && isOwnEnd, detail);
    attempt.endedBy = kind;
    if (kind === "postpone") this.#checkPostponement(attempt, end, until);
  }

  #end(slot: string, commit: Commit): Attempt | undefined {
    const attempt = this.#bySlot.get(slot);
    if (attempt === undefined) return undefined;
    this.#bySlot.delete(slot);
    const { id } = attempt.running;
    const records = [...commit.folder("index/waiting/").puts].map(([position, json]) => ({
      waiting: JSON.parse(json) as Waiting,
      dueAt: isDelayed(position) ? parsePositionTime(position) : 0,
    }));
    const record = records.find(({ waiting }) => waiting.id === id);
    if (record !== undefined) this.#returned.set(id, record.waiting);
    if (record?.waiting.isPostponed) this.#postponements.set(id, attempt.postponements + 1);
    if (attempt.isOrphan) attempt.end = { kind: "crash" };
    else if (commit.folder("cancelled/").puts.has(slot)) attempt.end = { kind: "cancel" };
    else if (commit.folder("dead/").puts.has(id)) attempt.end = { kind: "death" };
    else if (record !== undefined) attempt.end = { kind: "return", ...record, now: commit.now };
    else attempt.end = { kind: "deletion", hasPending: this.#pending.has(id) };
    const hasLost = record !== undefined && this.#pending.has(id);
    check("a pending value wins", !hasLost, `${id} waits again with its old value`);
    return attempt;
  }

  #take(slot: string, running: Running, { revision }: Commit): void {
    const { attempts = 0, error } = this.#returned.get(running.id) ?? {};
    const detail = `${running.id} starts attempt ${running.attempt} after ${attempts}`;
    check("a wait for a rate costs others nothing", running.attempt === attempts + 1, detail);
    const attempt = { running, error, postponements: this.postponementsOf(running.id) };
    this.#bySlot.set(slot, attempt);
    this.#attempts.set(`${revision}/${running.id}`, attempt);
  }

  /** A run returns after an unknown outcome, and throws after any other failure. */
  #checkReceipt({ running, end, transact, hasReceipt = false }: Attempt): void {
    const guarantee = "tx.done acknowledges in its commit";
    if (transact === undefined) return;
    const detail = `${running.id} has ${hasReceipt ? "a" : "no"} receipt after the outcome ${transact}`;
    if (transact !== "unknown") return check(guarantee, hasReceipt === (transact === "applied"), detail);
    check(guarantee, hasReceipt || end?.kind !== "deletion" || end.hasPending, `${detail}, and is acknowledged`);
    if (end !== undefined) this.#events.add(`tx.done in doubt that ${hasReceipt ? "has" : "has not"} committed`);
  }

  #checkPostponement({ running, error }: Attempt, end: End, until: number): void {
    const guarantee = "a postponed attempt does not count";
    const { id, attempt, own, priority } = running;
    if (end.kind !== "return") {
      check(guarantee, end.kind === "deletion" && end.hasPending, `${id} is gone`);
      this.#events.add("postponement with a pending value");
      return;
    }
    const { waiting, dueAt, now } = end;
    const counted = { ...own, postponements: (own?.postponements ?? 0) + 1 };
    checkEqual(guarantee, [waiting.attempts, waiting.own, waiting.priority], [attempt - 1, counted, priority]);
    check(guarantee, waiting.error === error, `${id} has the error ${waiting.error}`);
    check("an item counts its postponements", waiting.isPostponed === true, `${id} does not show as postponed`);
    checkEqual("an item starts when it is due", Math.max(dueAt, now), Math.max(until, now));
    if (attempt > 1) this.#events.add("postponement after a failure");
  }
}
