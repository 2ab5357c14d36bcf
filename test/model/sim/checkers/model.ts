/**
 * @module
 * Feeds the committed log into the naive model of the state machine, and records the outcome of each command. Every
 * response of every node is checked against it.
 */

import { decode } from "../../../../src/base/cbor/codec.ts";
import type { Command, Idempotency, Operation } from "../../../../src/kv/command.ts";
import type { Result } from "../../../../src/kv/result.ts";
import type { LeaseId } from "../../../../src/kv/rows/lease-id.ts";
import { decodeToken } from "../../../../src/kv/token.ts";
import type { Transaction } from "../../../../src/kv/transaction.ts";
import type { Entry } from "../../../../src/raft/types.ts";
import { decodeCommand, encodeCommand } from "../../../../src/storage/format/command.ts";
import type { ModelMetadataItem } from "../../../unit/kv/metadata-model.ts";
import {
  latin1Of,
  leftByNewLeaderMs,
  type ModelChange,
  type ModelLease,
  type ModelRecord,
  Model as NaiveMachine,
} from "../../../unit/kv/model.ts";
import type { WriteSessionModel } from "../../../unit/kv/write-session-model.ts";
import { tickMs } from "../swarm.ts";
import type { World } from "../world.ts";
import { authorizeInModel } from "./authorization-model.ts";
import { putsOf } from "./puts.ts";
import { isSame } from "./same.ts";

/** The outcome of one command in the log. */
export interface Executed {
  /** The index of the entry that executed it. */
  readonly index: number;
  /** In plain values. */
  readonly result: Readonly<Record<string, unknown>>;
  /** The store's revision after its first execution. */
  readonly revision: number;
  /** Whether it created that revision. */
  readonly changed: boolean;
  /** Whether its idempotency key was already known, so that it got the saved result and was not executed. */
  readonly repeated: boolean;
}

/** An idempotency record that the state holds from `index` on. */
export interface ExpectedRecord {
  readonly index: number;
  readonly idempotency: NonNullable<Command["idempotency"]>;
  readonly executed: Executed;
}

/** The milliseconds by which steps and timers of a simulated process may be early or late. */
const slackMs = 2;
const noBytes = new Uint8Array(0);
const withoutLeases = { records: new Map(), leases: new Map(), owners: new Map() };
/** A saved result above this size may lack its operations' results. Lower than the production limit. */
const completeResultBytes = 2000;

export class Model {
  /** The latest wall time by which keys were expired. */
  expiredToMs = 0;
  readonly #world: World;
  readonly #machine = new NaiveMachine();
  /** By index. */
  readonly #revisions: number[] = [0];
  #last = { time: 0, appendedUs: 0 };
  readonly #sequences = new Set<string>();
  /** Outcomes not yet matched to a response, by `nameOf` their command. */
  readonly #executed = new Map<string, Executed[]>();
  readonly #records = new Map<string, ExpectedRecord>();
  /** When the leader appended the first entry of the current term, and the last renewal of each lease. */
  #termStartUs = 0;
  /** The same for the last term that restarted all leases, and when it appended the raise that ended such restarts. */
  #restartUs = 0;
  #raisedUs = 0;
  readonly #renewedUs = new Map<LeaseId, { readonly renewal: number; readonly us: number }>();
  /** Values whose writes were reported as not applied. */
  readonly #notApplied = new Set<string>();
  readonly #values = new Set<string>();
  #changesSeen = 0;
  readonly #owners = new Map<LeaseId, readonly Uint8Array[]>();

  constructor(world: World) {
    this.#world = world;
    this.#machine.authorize = (operation, token) => this.#authorize(operation, token);
  }

  get index(): number {
    return this.#machine.index;
  }

  get revision(): number {
    return this.#machine.revision;
  }

  get compactedRevision(): number {
    return this.#machine.compactedRevision;
  }

  /** The cluster time from which the lease may expire. */
  dueTimeOf(lease: ModelLease): number {
    return this.#machine.dueTimeOf(lease);
  }

  get leases(): ReadonlyMap<LeaseId, ModelLease> {
    return this.#machine.leases;
  }

  /** The changes of all commands, in order. */
  get changes(): readonly ModelChange[] {
    return this.#machine.changes;
  }

  /** The idempotency records, without those of write sessions. */
  get idempotencyRecords(): readonly ExpectedRecord[] {
    return [...this.#records.values()].filter(({ idempotency }) => idempotency.position === undefined);
  }

  /** The write sessions after the last entry. */
  get writeSessions(): WriteSessionModel["sessions"] {
    return this.#machine.writeSessions.sessions;
  }

  /** The metadata after the last entry. */
  get metadata(): ReadonlyMap<string, ModelMetadataItem> {
    return this.#machine.metadata;
  }

  revisionAt(index: number): number | undefined {
    return this.#revisions[index];
  }

  /** All records at a revision. */
  stateAt(revision: number): ReadonlyMap<string, ModelRecord> {
    return this.#machine.states[revision] ?? new Map<string, ModelRecord>();
  }

  /** The result of a read-only transaction at a revision. */
  readOnlyResult(transaction: Transaction, revision: number): object {
    return this.#machine.readOnlyResult(transaction, revision);
  }

  at(key: Uint8Array, revision: number): ModelRecord | null {
    return this.stateAt(revision).get(latin1Of(key)) ?? null;
  }

  /** `appendedUs` is when the leader appended the entry. */
  apply(entry: Entry, appendedUs: number): void {
    this.#checkTime(entry, appendedUs);
    const { kind, term, time } = entry;
    if (term !== this.#machine.term) this.#termStartUs = appendedUs;
    if (this.#machine.clusterVersion < 12) [this.#restartUs, this.#raisedUs] = [this.#termStartUs, appendedUs];
    if (kind === "command")
      this.#execute(entry, decodeCommand(entry.command, this.#machine.clusterVersion), appendedUs);
    else if (kind === "noop") this.#machine.apply({ kind, term, time });
    else this.#machine.apply({ kind, term, time, clusterVersion: entry.change.level ?? 1, configuration: noBytes });
    this.#revisions.push(this.revision);
  }

  #authorize(operation: Operation, token: string): ReturnType<typeof authorizeInModel> {
    const { records, leases } = this.#machine;
    const rejection = authorizeInModel(operation, token, { records, leases, owners: this.#owners });
    const isForLease = rejection === "forbidden" && authorizeInModel(operation, token, withoutLeases) === null;
    if (isForLease) this.#world.coverage.sometimes("a lease held keys outside a token's permissions");
    return rejection;
  }

  /** From cluster version 5 on, a lease granted with a token belongs to that token's write prefixes. */
  #noteOwners({ principal }: Command, before: ReadonlyMap<LeaseId, ModelLease>): void {
    if (principal === undefined || this.#machine.clusterVersion < 5) return;
    const document = this.metadata.get(`tokens ${latin1Of(principal.token)}`)?.value ?? "";
    const rights = decodeToken(Buffer.from(document, "latin1"), { decode })?.permissions;
    if (rights === undefined || rights.admin) return;
    for (const leaseId of this.leases.keys()) if (!before.has(leaseId)) this.#owners.set(leaseId, rights.write);
  }

  /** Finds and removes the outcome that matches a response. Each outcome serves one request. */
  claim(name: string, revision: number, result: Result): Executed | null {
    const executed = this.#executed.get(name) ?? [];
    const at = executed.findIndex((each) => each.revision === revision && matchesOutcome(each, result));
    return executed.splice(at, at === -1 ? 0 : 1)[0] ?? null;
  }

  /** Like `claim`, for an outcome that may serve several requests. */
  find(name: string, revision: number, result: Result): Executed | null {
    return this.#executed.get(name)?.find((each) => each.revision === revision && matchesOutcome(each, result)) ?? null;
  }

  /** Records that the write was reported as not applied: it must never be committed. */
  expectNotApplied(operation: Operation): void {
    for (const value of putsOf(operation).map(latin1Of)) {
      this.#notApplied.add(value);
      this.#world.check(
        !this.#values.has(value),
        "Outcomes are true",
        () => `${value} was applied, then reported as not applied`,
      );
    }
  }

  #checkTime(entry: Entry, appendedUs: number): void {
    const before = this.#last;
    const { index, time } = entry;
    this.#world.check(time >= before.time, "Cluster time never goes back", () => {
      return `entry ${index} is of ${time} ms, the one before of ${before.time} ms`;
    });
    // An entry may be appended just before a tick that was delayed by a stalled thread; the next tick then follows at
    // once.
    const passedMs = this.#ticked(appendedUs - before.appendedUs) + 2 * tickMs;
    this.#world.check(time - before.time <= passedMs, "Cluster time never runs faster than ticks", () => {
      return `entry ${index} is ${time - before.time} ms after the one before, and ${passedMs} ms have been ticked`;
    });
    this.#last = { time, appendedUs };
  }

  /** The milliseconds that the fastest clock counts in this time. */
  #ticked(us: number): number {
    return (us / 1000 + slackMs) * (1 + (this.#world.swarm.faults.get("drift") ?? 0));
  }

  #execute({ term, time }: Entry, command: Command, appendedUs: number): void {
    const { origin, sequence, idempotency, operation } = command;
    const name = `${origin}/${sequence}`;
    // Commands that a store proposes itself may appear twice without harm. So may commands with an idempotency key.
    const isNew = origin === 0 || idempotency !== undefined || !this.#sequences.has(name);
    this.#world.check(isNew, "Exactly once", () => `command ${name} is in the log twice`);
    this.#sequences.add(name);
    const before = { revision: this.revision, leases: this.leases };
    const outcome = this.#machine.apply({ kind: "command", term, time, command });
    if (outcome === null) throw new Error("a command has an outcome");
    this.#noteOwners(command, before.leases);
    const isRejected = unsavedRejections.includes(outcome.result["kind"]);
    const first = idempotency === undefined ? undefined : this.#records.get(requestIdOf(idempotency));
    const repeated = first !== undefined && !isRejected;
    const changed = repeated ? first.executed.changed : this.revision > before.revision;
    const index = repeated ? first.executed.index : this.index;
    const executed = { index, result: outcome.result, revision: outcome.revision, changed, repeated };
    if (idempotency !== undefined && first === undefined && !isRejected)
      this.#records.set(requestIdOf(idempotency), { index: this.index, idempotency, executed });
    if (outcome.result["kind"] === "sessionForgotten")
      this.#world.coverage.sometimes("a write came too late for its session");
    for (const each of sharesOf(command, executed)) {
      const shared = this.#executed.get(each.name) ?? [];
      this.#executed.set(each.name, shared);
      shared.push(each.executed);
    }
    if (operation.kind === "keysExpire") this.expiredToMs = Math.max(this.expiredToMs, operation.wallTime);
    if (operation.kind === "leaseExpire") this.#checkExpiry(operation.leaseId, before.leases, appendedUs);
    if (operation.kind === "leasesExpire")
      for (const { leaseId } of operation.leases) this.#checkExpiry(leaseId, before.leases, appendedUs);
    // The commonest command grants and renews nothing.
    const renewed = operation.kind === "put" && operation.ttlMs === undefined ? [] : this.leases;
    for (const [leaseId, { renewal }] of renewed) {
      if (this.#renewedUs.get(leaseId)?.renewal !== renewal) this.#renewedUs.set(leaseId, { renewal, us: appendedUs });
    }
    this.#noteValues();
  }

  /** No lease expires before its TTL has passed on the fastest possible clock. */
  #checkExpiry(leaseId: LeaseId, before: ReadonlyMap<LeaseId, ModelLease>, appendedUs: number): void {
    const { coverage } = this.#world;
    const lease = before.get(leaseId);
    if (lease === undefined) return;
    if (this.leases.has(leaseId)) return;
    coverage.sometimes("a lease expired");
    const renewedUs = this.#renewedUs.get(leaseId)?.us ?? 0;
    const lastedMs = this.#ticked(appendedUs - Math.max(renewedUs, this.#restartUs));
    this.#world.check(lastedMs >= lease.ttlMs, "No lease ends early", () => {
      return `lease ${leaseId} of ${lease.ttlMs} ms has lasted ${lastedMs.toFixed(1)} ms at most when it ends`;
    });
    const ledMs = this.#ticked(appendedUs - this.#termStartUs);
    this.#world.check(ledMs >= leftByNewLeaderMs(lease), "No lease ends early", () => {
      return `lease ${leaseId} of ${lease.ttlMs} ms ends when its new leader has led for ${ledMs.toFixed(1)} ms at most`;
    });
    if (ledMs < lease.ttlMs) coverage.sometimes("a key's ttl counted on under a new leader");
    if (renewedUs < this.#raisedUs && this.#raisedUs < this.#termStartUs && this.#machine.clusterVersion >= 12)
      coverage.sometimes("a lease of a mixed cluster expired under a leader after the raise");
  }

  /** Clients never write the same value twice. */
  #noteValues(): void {
    for (const { record } of this.changes.slice(this.#changesSeen)) {
      if (record === null) continue;
      const { value } = record;
      this.#world.check(!this.#values.has(value), "Exactly once", () => `${value} is put twice`);
      this.#world.check(
        !this.#notApplied.has(value),
        "Outcomes are true",
        () => `${value} was reported as not applied, then applied`,
      );
      this.#values.add(value);
    }
    this.#changesSeen = this.changes.length;
  }
}

/** Rejections of an idempotent command that save no result, and can occur although another attempt was executed. */
const unsavedRejections: readonly unknown[] = ["idempotencyMismatch", "sessionForgotten", "tokenRevoked", "forbidden"];

function requestIdOf({ key, position }: Idempotency): string {
  return position === undefined ? latin1Of(key) : `${latin1Of(key)} ${position.number}`;
}

/** A string that distinguishes a process's command from all commands with other contents or origins. */
export function nameOf(
  origin: number,
  { operation, idempotency, principal }: Pick<Command, "operation" | "idempotency" | "principal">,
): string {
  const named = idempotency === undefined ? { operation } : { operation, idempotency };
  const command = principal === undefined ? named : { ...named, principal };
  return latin1Of(encodeCommand({ origin, sequence: 1, ...command }));
}

/** The outcome for each request that shares the command. Only keep-alives without a token share one. */
function sharesOf(command: Command, executed: Executed): { readonly name: string; readonly executed: Executed }[] {
  const { origin, operation, principal } = command;
  if (operation.kind !== "leaseKeepAlive" || principal !== undefined)
    return [{ name: nameOf(origin, command), executed }];
  return operation.leaseIds.map((leaseId, at) => {
    const leases = (executed.result["leases"] as readonly unknown[]).slice(at, at + 1);
    const name = nameOf(origin, { operation: { kind: "leaseKeepAlive", leaseIds: [leaseId] } });
    return { name, executed: { ...executed, result: { kind: "leasesRenewed", leases } } };
  });
}

/** Whether `result`, from a response or a state, matches the command's outcome. */
export function matchesOutcome(
  { result: expected, repeated }: Pick<Executed, "result" | "repeated">,
  result: Result,
  isSaved: boolean = repeated,
): boolean {
  if (isSaved && result.kind === "txn" && result.results === null) {
    const isLarge = JSON.stringify(expected).length >= completeResultBytes;
    return isLarge && expected["succeeded"] === result.succeeded;
  }
  return isSame(result, expected);
}
