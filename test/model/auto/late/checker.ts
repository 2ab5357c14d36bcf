/**
 * @module
 * The checks of a late deploy, beyond those of every run with fleets. No fault of the store excuses a violation.
 */

import { markersAmong } from "../../../../src/auto/backups/history/history.ts";
import { outageMsMin } from "../../../../src/auto/decide/late-deploy.ts";
import { type Cluster, hasWarned } from "../fleets/ledger.ts";
import type { Stage } from "../fleets/stage.ts";

/** A resumed instance needs this long to miss its leader, and its peers to poll it. */
const noticeMs = 5_000;

export class LateChecker {
  /** The ids of the replacements that instances have attempted, and how each would be created. */
  readonly claims: Map<string, "founded" | "converted"> = new Map();
  readonly #stage: Stage;
  /** For each claim, whether a cluster had a leader when its origin marker arrived. */
  readonly #hadRival = new Map<string, boolean>();
  #checkedWrites = 0;
  /** The first logged wait that calls for an operator. */
  #advice: string | undefined;
  /** When the instance at each address was last paused. */
  readonly #pausedAtMs = new Map<string, number>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  get replacements(): Cluster[] {
    return [...this.#stage.ledger.clusters.values()].filter(({ id }) => this.claims.has(id));
  }

  /** Call it after every tick. */
  tick(): void {
    for (const { address, disk, instance } of this.#stage.production.running) {
      if (instance?.isPaused) this.#pausedAtMs.set(address, this.#stage.nowMs);
      if (this.#callsForOperator(instance?.lastWait ?? "")) this.#advice ??= instance?.lastWait;
      const { claim, stage } = disk.record ?? {};
      if (claim === undefined) continue;
      if (!this.claims.has(claim.clusterId))
        this.claims.set(claim.clusterId, stage?.kind === "settled" ? "converted" : "founded");
      this.#checkMarkers(claim.clusterId);
    }
    this.#checkWrites();
  }

  /** After a disturbance, the warning may be repeated or lost, and voters that return add their own. */
  checkWarnings(isUndisturbed: boolean): void {
    const { ledger, production } = this.#stage;
    const { replacements } = this;
    if (replacements.some((cluster) => hasWarned(cluster, /may be gone/)))
      ledger.fail("the log is accurate", "a replacement warns of a loss");
    if (!isUndisturbed) return;
    if (replacements.length > 0 && this.#advice !== undefined) ledger.fail("the log is accurate", this.#advice);
    const lines = production.world.warnings.filter((text) => /replacement cluster|replaced|given up|alarm/.test(text));
    if (lines.length !== replacements.length) ledger.fail("the log is accurate", `it warns: ${lines.join(" | ")}`);
  }

  /** The outage of a paused instance begins when it resumes. For a wait that names it, the manual advises waiting. */
  #callsForOperator(wait: string): boolean {
    if (/balsa recover|--dead/.test(wait)) return true;
    if (!wait.includes("is held up")) return false;
    const [, address = ""] = /is held up: (\S+) has not been without a leader/.exec(wait) ?? [];
    return this.#stage.nowMs - (this.#pausedAtMs.get(address) ?? -Infinity) > outageMsMin + noticeMs;
  }

  /** `.started` outranks the running cluster, and stays if its writer is lost. The first check prevents that. */
  #checkMarkers(clusterId: string): void {
    const { store, cores, ledger } = this.#stage;
    const own = markersAmong([...store.files.keys()].filter((name) => name.includes(clusterId)));
    if (own.length > 0 && !this.#hadRival.has(clusterId)) this.#hadRival.set(clusterId, cores.leaders.length > 0);
    if (
      this.#hadRival.get(clusterId) === true &&
      cores.leaders.length > 0 &&
      own.some(({ kind }) => kind === "started")
    )
      ledger.fail("a running cluster stays current", `${clusterId} is marked as started`);
  }

  /** Each write follows all earlier ones. Only an ordinary restore may start without some, if it warns of that. */
  #checkWrites(): void {
    const { cores, ledger } = this.#stage;
    for (; this.#checkedWrites < cores.acknowledged.length; this.#checkedWrites++) {
      const [previous, next] = [cores.acknowledged[this.#checkedWrites - 1], cores.acknowledged[this.#checkedWrites]];
      const cluster = ledger.clusters.get(next?.clusterId ?? "");
      if (previous === undefined || cluster === undefined || ledger.has(cluster, previous.write)) continue;
      const isRestore = !this.claims.has(cluster.id) && cluster.acknowledged[0] === next?.write;
      if (!isRestore || !hasWarned(cluster, /may be gone|starts empty/))
        ledger.fail("one history", `${cluster.id} lacks ${previous.write} of ${previous.clusterId}`);
    }
  }
}
