/**
 * @module
 * The age of the oldest change that continuous backup has not saved. Ingress measures it, because the main thread,
 * which uploads, may be blocked. Only a leader has a lag: a follower does not know what is saved. Any node raises the
 * same alarm if the destination's listings hide its files, because a restore would not find the changes either.
 */

import type { Alarm } from "../../actors/protocol/status.ts";
import type { Supervisor } from "../../actors/runtime/context.ts";
import type { SharedCounters } from "../../actors/runtime/shared-counters.ts";
import { type Family, gauge } from "./family.ts";

/** The state had reached this revision and this change of the metadata by `atMs`. */
interface Sample {
  readonly atMs: number;
  readonly revision: number;
  readonly metadataIndex: number;
}

const sampleMs = 1_000;
const alarmMs = 10_000;
const samplesMax = 3_600;

const unlistedDetail =
  "the backup destination does not list a file that it holds, so a new cluster may start empty or from an old backup. " +
  "Keep the disks, and use a service that lists each file once it is written. SeaweedFS needs version 4.39 or later";

export class BackupLag {
  readonly #counters: Pick<SharedCounters, "get">;
  readonly #isLeader: () => boolean;
  readonly #log: Supervisor["log"];
  readonly #timer: NodeJS.Timeout;
  /** The oldest first. */
  #samples: Sample[] = [];
  #wasRaised = false;

  /** Samples once a second until `stop`; keeps no process alive. */
  constructor(counters: Pick<SharedCounters, "get">, isLeader: () => boolean, log: Supervisor["log"]) {
    this.#counters = counters;
    this.#isLeader = isLeader;
    this.#log = log;
    this.#timer = setInterval(() => {
      this.#sample();
      this.#logAlarm();
    }, sampleMs).unref();
  }

  get alarms(): readonly Alarm[] {
    if (this.#counters.get("backupUnlisted") === 1) return [{ kind: "backup-lag", nodes: [], detail: unlistedDetail }];
    const lagMs = this.#lagMs() ?? 0;
    if (lagMs <= alarmMs) return [];
    const detail =
      `the changes of the last ${Math.floor(lagMs / 1000)} s are not in the backup destination, and are lost if all ` +
      "disks are. Check the leader's log, the destination, and whether the app blocks its event loop";
    return [{ kind: "backup-lag", nodes: [], detail }];
  }

  get family(): Family {
    const lagMs = this.#lagMs();
    return gauge(
      "balsa_backup_lag_seconds",
      "Age of the oldest change that continuous backup has not saved; absent without the option, and on followers",
      lagMs === undefined ? [] : Math.round(lagMs) / 1000,
    );
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #isMeasured(): boolean {
    return this.#counters.get("backupContinuous") === 1 && this.#isLeader();
  }

  #lagMs(): number | undefined {
    if (!this.#isMeasured()) return undefined;
    const oldest = this.#unsaved()[0];
    return oldest === undefined ? 0 : performance.now() - oldest.atMs;
  }

  #unsaved(): Sample[] {
    const savedRevision = this.#counters.get("savedRevision");
    const savedIndex = this.#counters.get("savedIndex");
    return this.#samples.filter(
      ({ revision, metadataIndex }) => revision > savedRevision || metadataIndex > savedIndex,
    );
  }

  #sample(): void {
    if (!this.#isMeasured()) {
      this.#samples.length = 0;
      return;
    }
    // At the limit, the newest sample also stands for later changes. That can only overstate the lag.
    const atMs = (this.#samples.length >= samplesMax ? this.#samples.pop()?.atMs : undefined) ?? performance.now();
    const revision = this.#counters.get("revisionApplied");
    this.#samples.push({ atMs, revision, metadataIndex: this.#counters.get("metadataIndex") });
    this.#samples = this.#unsaved();
  }

  #logAlarm(): void {
    const [alarm] = this.alarms;
    if ((alarm !== undefined) === this.#wasRaised) return;
    this.#wasRaised = alarm !== undefined;
    if (alarm !== undefined) this.#log("warn", alarm.detail, { alarm: alarm.kind });
    else if (this.#isLeader()) this.#log("info", "the alarm backup-lag is cleared", { alarm: "backup-lag" });
  }
}
