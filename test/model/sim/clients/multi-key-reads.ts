/**
 * @module
 * Reads of several keys: a read-only transaction, or a listing at some revision. All results must come from one
 * revision, despite concurrent writes and compaction.
 */

import type { IngressRequest, RequestOutcome } from "../../../../src/actors/ingress/request.ts";
import type { KeyItem } from "../../../../src/kv/rows/record.ts";
import type { RangeQuery, ReadView } from "../../../../src/kv/state-view.ts";
import { within } from "../../../unit/kv/model.ts";
import { plain } from "../../../unit/kv/plain.ts";
import { isSame } from "../checkers/same.ts";
import type { Cluster } from "../cluster.ts";
import type { SimulatedProcess } from "../node/process.ts";
import type { Random } from "../random.ts";
import type { Workload } from "../workload.ts";

const stepBounds = { rowsMax: 3, bytesMax: 1_000 };

export interface MultiKeyReadDependencies {
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly random: Random;
}

export class MultiKeyRead {
  readonly request: Extract<IngressRequest, { kind: "read" }>;
  readonly #dependencies: MultiKeyReadDependencies;
  /** The highest revision acknowledged before this read started. */
  readonly #revisionFloor: number;

  constructor(dependencies: MultiKeyReadDependencies) {
    this.#dependencies = dependencies;
    this.#revisionFloor = dependencies.cluster.clientChecker.acknowledged;
    this.request = { kind: "read", stale: dependencies.random.chance(0.3), minRevision: 0, redirect: false };
  }

  /** Reads and checks the result, if the node has granted the read. */
  onSettled(outcome: RequestOutcome | null, process: SimulatedProcess): void {
    if (outcome?.kind !== "readable" || process.view === null) return;
    const { world, clientChecker } = this.#dependencies.cluster;
    const view = process.view.readView();
    if (!this.request.stale) {
      world.check(view.revision >= this.#revisionFloor, "Read safety", () => {
        return `${process.id} serves revision ${view.revision}, after ${this.#revisionFloor} had been acknowledged`;
      });
      clientChecker.acknowledge(view.revision);
    }
    world.requestDrain();
    const reading = this.#dependencies.random.chance(0.5) ? this.#transact(view) : this.#list(view);
    reading.then(
      (difference) => {
        if (difference === null) return world.coverage.sometimes("several keys were read as of one revision");
        const fail = (): void => world.check(false, "A response's value matches its revision", () => difference);
        world.schedule.after(0, fail);
      },
      (cause: unknown) => process.fail(cause),
    );
  }

  /** Describes how the result differs from the model's; null if it does not. */
  async #transact(view: ReadView): Promise<string | null> {
    const { cluster, workload, random } = this.#dependencies;
    const transaction = workload.readOnlyTransaction(random);
    const found = await view.transact(transaction);
    return differenceOf(found, cluster.ledger.model.readOnlyResult(transaction, view.revision), view.revision);
  }

  async #list(view: ReadView): Promise<string | null> {
    const { cluster, workload, random } = this.#dependencies;
    const revision = random.between(0, view.revision + 1);
    if (view.availabilityOf(revision) !== "readable") return null;
    const query: RangeQuery = { range: workload.range(random), order: "asc", revision, values: true };
    const cursor = view.range(query);
    const items: KeyItem[] = [];
    for (let done = false; !done;) {
      const step = await cursor.next(stepBounds);
      items.push(...step.items);
      ({ done } = step);
    }
    await cursor.close();
    const expected = within(cluster.ledger.model.stateAt(revision), query.range);
    const named = expected.map(([key, record]) => ({ key, ...record }));
    return differenceOf(items, named, revision);
  }
}

function differenceOf(found: unknown, expected: unknown, revision: number): string | null {
  if (isSame(found, expected)) return null;
  return `${JSON.stringify(plain(found))} is returned at revision ${revision}, expected ${JSON.stringify(expected)}`;
}
