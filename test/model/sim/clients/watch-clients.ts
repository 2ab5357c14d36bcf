/**
 * @module
 * Watch clients. Each follows its keys on one node after another, through the production history reader. Every change
 * must arrive once, in order and complete, wherever the watch resumes.
 */

import { afterRevision, type ChangePosition, type KeyRange } from "../../../../src/kv/rows/keys.ts";
import type { ChangesRead, KeyChange } from "../../../../src/kv/state-view.ts";
import { isInRange, rangeOfPrefix } from "../../../../src/kv/transaction.ts";
import { readAfter } from "../../../../src/server/service/watch/read-changes.ts";
import { isAbove, isRevisionEnd } from "../../../../src/server/service/watch/watcher.ts";
import type { ModelChange } from "../../../unit/kv/model.ts";
import { plain } from "../../../unit/kv/plain.ts";
import { isSame, visibleFieldsOf } from "../checkers/same.ts";
import type { Cluster } from "../cluster.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { Random } from "../random.ts";
import type { Workload } from "../workload.ts";
import type { Requests } from "./requests.ts";

const invariant = "A watch misses nothing and repeats nothing";
const prefixes = ["", "key", "key0", "held"] as const;
const readBytesMax = 1_000;
const startTimeoutMs = 2_000;

export interface WatchDependencies {
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly requests: Requests;
  readonly random: Random;
}

export class Watch {
  readonly #dependencies: WatchDependencies;
  readonly #range: KeyRange;
  /** The client has seen all changes up to here. Null: it has seen none, and starts at the current revision. */
  #position: ChangePosition | null = null;
  /** The first of the model's changes that the client has not passed. */
  #next = 0;

  constructor(dependencies: WatchDependencies) {
    this.#dependencies = dependencies;
    const prefix = dependencies.random.pick(prefixes);
    this.#range = prefix === "" ? { from: new Uint8Array(0), to: null } : rangeOfPrefix(Buffer.from(prefix));
  }

  get hasSeenAll(): boolean {
    return (
      this.#position !== null &&
      this.#position.revision >= this.#dependencies.cluster.ledger.model.revision &&
      isRevisionEnd(this.#position)
    );
  }

  start(): void {
    this.#after(1_000, 100_000, () => this.#connect(null));
  }

  /** Starts the watch on some node, as the route does. A watch with a start position needs no leader. */
  #connect(last: SimulatedProcess | null): void {
    const { cluster, workload, requests, random } = this.#dependencies;
    const process = workload.process(random, last);
    if (process === undefined) return this.#after(10_000, 100_000, () => this.#connect(null));
    const position = this.#position;
    const revisionFloor = cluster.clientChecker.acknowledged;
    const request = { kind: "read", stale: position !== null, minRevision: 0, redirect: false } as const;
    requests.send(process, request, { key: null, timeoutMs: startTimeoutMs }, (outcome) => {
      if (outcome?.kind !== "readable") return this.#after(1_000, 200_000, () => this.#connect(null));
      if (position === null) this.#startAtCurrent(process, revisionFloor);
      else
        cluster.world.coverage.sometimes(
          isRevisionEnd(position) ? "a watch resumed" : "a watch resumed in the middle of a command",
        );
      this.#follow(process);
    });
  }

  /** Starts at the current revision, which must be at least the highest acknowledged one. */
  #startAtCurrent(process: SimulatedProcess, revisionFloor: number): void {
    const view = process.view?.readView();
    const revision = view?.revision ?? 0;
    void view?.close();
    this.#dependencies.cluster.world.check(revision >= revisionFloor, "Read safety", () => {
      return `${process.id} starts a watch at revision ${revision}, after ${revisionFloor} had been acknowledged`;
    });
    this.#advance(afterRevision(revision));
  }

  #follow(process: SimulatedProcess): void {
    const { random } = this.#dependencies;
    this.#after(500, 200_000, () => {
      if (!process.isAlive || random.chance(0.05)) return this.#connect(null);
      const position = this.#position;
      const view = process.view;
      if (
        position === null ||
        view === null ||
        view.revision() <= position.revision - (isRevisionEnd(position) ? 0 : 1)
      )
        return this.#follow(process);
      this.#read(process, position);
    });
  }

  #read(process: SimulatedProcess, position: ChangePosition): void {
    const { world } = this.#dependencies.cluster;
    world.requestDrain();
    const query = { after: position, ranges: [this.#range], bytesMax: readBytesMax };
    readAfter({ view: () => process.view ?? undefined }, query, "afterCompacted").then(
      (read) => {
        if (!process.isAlive) return this.#connect(null);
        if (read.kind === "compacted") return this.#onCompacted(process, position);
        if (read.kind === "changes" && !this.#onChanges(process, read)) return this.#connect(null);
        this.#follow(process);
      },
      (cause: unknown) => process.fail(cause),
    );
  }

  /** The next changes were compacted, so the client lists the keys again. */
  #onCompacted(process: SimulatedProcess, position: ChangePosition): void {
    const { world, ledger } = this.#dependencies.cluster;
    world.coverage.sometimes("a watch was compacted");
    const { compactedRevision } = ledger.model;
    const needed = isRevisionEnd(position) ? position.revision : position.revision - 1;
    world.check(compactedRevision > needed, invariant, () => {
      return `${process.id} has compacted what follows revision ${needed}, and is to keep it from ${compactedRevision} on`;
    });
    this.#position = null;
    this.#connect(process);
  }

  /** Returns false if the connection broke, possibly before the client had read all changes. */
  #onChanges(process: SimulatedProcess, { changes, through }: ChangesRead): boolean {
    const { random } = this.#dependencies;
    const breaks = random.chance(0.15);
    const delivered = breaks ? changes.slice(0, random.below(changes.length + 1)) : changes;
    for (const change of delivered) this.#onChange(process, change);
    const last = delivered.at(-1);
    if (delivered.length === changes.length) this.#advance(through, process);
    else if (last !== undefined) this.#position = { revision: last.revision, ordinal: last.ordinal };
    return !breaks;
  }

  #onChange({ id }: SimulatedProcess, change: KeyChange): void {
    const { world } = this.#dependencies.cluster;
    const expected = this.#take();
    const { revision, ordinal, key, record, previous } = change;
    const received = { revision, ordinal, key, record: visibleFieldsOf(record), previous: visibleFieldsOf(previous) };
    world.check(isSame(received, expected ?? null), invariant, () => {
      return `${id} delivers ${JSON.stringify(plain(received))}, expected ${JSON.stringify(expected)}`;
    });
    world.coverage.sometimes("a watch received a change");
  }

  /** Consumes the model's next change in the watched range. */
  #take(): ModelChange | undefined {
    const change = this.#peek();
    this.#next += 1;
    return change;
  }

  #peek(): ModelChange | undefined {
    const { changes } = this.#dependencies.cluster.ledger.model;
    for (; this.#next < changes.length; this.#next += 1) {
      const change = changes[this.#next];
      if (change !== undefined && isInRange(Buffer.from(change.key, "latin1"), this.#range)) return change;
    }
    return undefined;
  }

  /**
   * Advances to `through`. With a process, every change up to there must have been delivered; without one, the watch
   * starts there.
   */
  #advance(through: ChangePosition, process: SimulatedProcess | null = null): void {
    this.#position = through;
    for (let change = this.#peek(); change !== undefined && !isAbove(change, through); change = this.#peek()) {
      this.#dependencies.cluster.world.check(process === null, invariant, () => {
        return `${process?.id ?? ""} reports progress to ${through.revision}/${through.ordinal}, but has not delivered ${JSON.stringify(change)}`;
      });
      this.#next += 1;
    }
  }

  #after(fromUs: number, toUs: number, work: () => void): void {
    this.#dependencies.cluster.world.schedule.after(this.#dependencies.random.logUniform(fromUs, toUs), work);
  }
}
