/**
 * @module
 * The caches that let scans jump over deleted keys, with limits that the few keys of a simulation reach.
 */

import { KnownSpans, type ScanPart } from "../../../../src/kv/rows/known-spans.ts";
import type { Scan } from "../../../../src/kv/rows/row.ts";
import { type DeletedRun, DeletedRuns } from "../../../../src/storage/state/read/deleted-runs.ts";
import type { Coverage } from "../coverage.ts";

export class SimulatedRuns extends DeletedRuns {
  readonly #coverage: Coverage;

  constructor(coverage: Coverage) {
    super({ rowsMin: 1, jumpRows: 1, keysMax: 2, runsMax: 4, bytesMax: 1000 });
    this.#coverage = coverage;
  }

  override markUsed(run: DeletedRun): void {
    this.#coverage.sometimes("a read met a known run of deleted keys");
    super.markUsed(run);
  }
}

export class SimulatedSpans extends KnownSpans {
  readonly #coverage: Coverage;

  constructor(coverage: Coverage) {
    super({ namesMax: 3, cheapNamesMax: 2, bytesMax: 1500 });
    this.#coverage = coverage;
  }

  override firstPart(scan: Scan): ScanPart {
    const first = super.firstPart(scan);
    if (first.names !== null) this.#coverage.sometimes("a command scanned known keys");
    return first;
  }
}
