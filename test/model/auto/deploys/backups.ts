/**
 * @module
 * Performs the effects of `stepBackups` and of `stepAttempts` on the simulated store.
 */

import { type AttemptInput, firstAttempts, silenceMsOf, stepAttempts } from "../../../../src/auto/backups/attempts.ts";
import { checkBackups } from "../../../../src/auto/backups/check-options.ts";
import { condensedListing } from "../../../../src/auto/backups/history/condense.ts";
import type { BackupListing } from "../../../../src/auto/backups/history/listing.ts";
import { stoppingKeepAliveMs, stoppingKeepAliveName } from "../../../../src/auto/backups/keep-alive.ts";
import { otherSecretFailure } from "../../../../src/auto/backups/messages.ts";
import { type FinalMarkers, markersBefore } from "../../../../src/auto/backups/starting.ts";
import type { BackupsConfig, BackupsInput, StoreEffect } from "../../../../src/auto/backups/state.ts";
import { type BackupFacts, formatBackupName, shortHash } from "../../../../src/auto/decide/backup-name.ts";
import type { LogPosition } from "../../../../src/auto/decide/types.ts";
import { msUntilKill, type StopTime } from "../../../../src/auto/hand-over/deadlines.ts";
import type { FinalOutcome } from "../../../../src/auto/hand-over/ending.ts";
import { policyOf } from "../../../../src/auto/setup/policy.ts";
import { type ChangesHost, fold, ship } from "./changes.ts";
import type { Core } from "./cores.ts";
import type { Contents, Sender, StoredBackup } from "./store.ts";
import { type Destination, type Disk, epochMs, pause, type Work, type World } from "./world.ts";

interface File {
  readonly name: string;
  readonly contents: Contents;
}

export class SimBackups {
  readonly config: BackupsConfig;
  /** The writes of the final backup, if it has had only one attempt. */
  unretried: ReadonlySet<string> | null = null;
  readonly #world: World;
  readonly #destination: Destination;
  readonly #disk: Disk;
  readonly #caFingerprint: string;
  readonly #step: (input: BackupsInput) => void;
  readonly #loop: Sender;
  #shipping: Sender;
  #download: Sender;
  #fold: Sender;
  readonly #senders: Sender[] = [];

  constructor(
    world: World,
    destination: Destination,
    { disk, secret }: { readonly disk: Disk; readonly secret: number },
    step: (input: BackupsInput) => void,
  ) {
    const { isAlone, everyMs, hasInterval, keep, recentBytes, continuous } = destination.plan;
    const isDefault = continuous === true && destination.isRestoreExplicit !== true;
    const given = isDefault ? {} : { restore: true, continuous: continuous === true };
    const options = { everyMs: hasInterval ? everyMs : undefined, keep, recentBytes, ...given };
    const place = { location: "the bucket", commandTarget: "s3://bucket" };
    const checked = { ...checkBackups({ directory: "bucket", ...options }), name: "app", isAlone };
    this.config = { ...checked, ...policyOf(checked), everyMs, ...place };
    this.#caFingerprint = String(secret);
    this.#world = world;
    this.#destination = destination;
    this.#disk = disk;
    this.#step = step;
    this.#loop = this.#newSender();
    this.#shipping = this.#newSender();
    this.#download = this.#newSender();
    this.#fold = this.#newSender();
  }

  get wallMs(): number {
    const { plan, store } = this.#destination;
    return epochMs + this.#world.nowMs + store.skippedMs + plan.skewMs;
  }

  /** Ends the loop's requests, except for shipping. */
  stop(): void {
    for (const sender of [this.#loop, this.#download, this.#fold]) sender.isAborted = true;
  }

  endShipping(): void {
    this.#shipping.isAborted = true;
  }

  /** While the process exits, another thread uploads the change files. */
  restartShipping(): void {
    this.#shipping = this.#newSender();
  }

  /** Ends all requests so far, because their thread has stopped. */
  abort(): void {
    for (const sender of this.#senders.splice(0)) sender.isAborted = true;
  }

  perform(effect: StoreEffect): void {
    const { store, witness } = this.#destination;
    const { core } = this.#disk;
    const step = this.#step;
    switch (effect.kind) {
      case "list":
        return store.list(this.#loop, (names) => {
          if (typeof names === "string") return step({ kind: "listFailed", failure: names });
          step({ kind: "listed", listing: this.#listingOf(names) });
        });
      case "mark":
        return store.write(this.#loop, effect.name, null, (failure) => step({ ...effect, kind: "marked", failure }));
      case "delete": {
        const onDeleted = (backup: StoredBackup): void => witness.deleted(this.#world, backup, core);
        return store.delete(this.#loop, effect.name, onDeleted, (failure) =>
          step({ ...effect, kind: "deleted", failure }),
        );
      }
      case "fetch":
        return this.#fetch(effect.name, (failure) => step({ ...effect, kind: "fetched", failure }), {
          needsSameSecret: this.config.restorable === "own" && effect.isForRecovery !== true,
        });
      case "discard":
        this.#download.isAborted = true;
        this.#fold.isAborted = true;
        this.#disk.download = null;
        return;
      case "save": {
        const file = this.#linearizable(effect.facts);
        if (file === null) return store.list(this.#loop, () => step({ kind: "saved", backup: null, failure: null }));
        const backup = {
          ...file.position,
          clusterId: effect.facts.clusterId,
          name: file.name,
          revision: file.contents.revision,
          bytes: 1,
        };
        return store.write(this.#loop, file.name, file.contents, (failure) =>
          step({ kind: "saved", backup: failure === null ? backup : null, failure }),
        );
      }
      case "measure":
        return store.read(this.#loop, effect.name, (backup) =>
          step({ ...effect, kind: "measured", bytes: typeof backup === "string" ? null : 1 }),
        );
      case "ship":
        return ship(this.#changesHost, this.#shipping, core, effect);
      case "readHeader":
        return store.read(this.#shipping, effect.name, (backup) =>
          step({ ...effect, kind: "headerRead", revision: typeof backup === "string" ? null : backup.revision }),
        );
      case "fold":
        this.#fold.isAborted = true;
        this.#fold = this.#newSender();
        return fold(this.#changesHost, this.#fold, effect);
      case "showNewest":
      case "showSaved":
        return;
    }
  }

  get #changesHost(): ChangesHost {
    return {
      world: this.#world,
      destination: this.#destination,
      series: this.config.series,
      wallMs: () => this.wallMs,
      contentsOf: (core) => this.#contents(core, this.#world.cores.writesOf(core), null),
      step: this.#step,
    };
  }

  /** The backup that a founding starts from, or why it cannot be fetched. */
  *downloaded(name: string): Work<StoredBackup | string> {
    const failures: string[] = [];
    if (this.#disk.download?.name !== name) this.#fetch(name, (failure) => failure === null || failures.push(failure));
    while (this.#disk.download?.name !== name && failures.length === 0) yield;
    return this.#disk.download ?? failures.join();
  }

  /** Tries until it succeeds or `sender` is aborted. Returns the duration of the successful attempt. */
  *saveInterim(sender: Sender): Work<number | null> {
    this.#senders.push(sender);
    for (; !sender.isAborted; yield* pause(this.#world, 1_000)) {
      const file = this.#linearizable(this.#lineage);
      if (file !== null && (yield* this.#write(sender, file.name, file.contents)) === null && !sender.isAborted)
        return this.#world.nowMs - file.contents.madeAtMs;
    }
    return null;
  }

  /** From the files of the stopped node. */
  *saveFinal(markers: FinalMarkers, time: StopTime, redundantRevision: number | null): Work<FinalOutcome> {
    const { core, record } = this.#disk;
    if (core === null || record?.stage.kind !== "settled") return "none";
    if (![...core.disk.configuration.voters, ...core.lastConfiguration.voters].includes(core.id)) return "none";
    if (core.clusterId !== record.stage.clusterId) return "failed";
    const final = { node: shortHash(core.id), voters: core.lastConfiguration.voters.map(shortHash) };
    const facts = { ...this.#lineage, ...core.storedEnd, timeMs: this.wallMs, final };
    const contents = this.#contents(core, this.#world.cores.writesOf(core, "logged"), core.id);
    const file = { name: formatBackupName(this.config.series, facts), contents };
    const sender = this.#newSender();
    // A simulated backup has the revision of the applied state, so the log's further writes are compared instead.
    const isOnce =
      contents.revision === redundantRevision && contents.writes.size === this.#world.cores.writesOf(core).size;
    if (isOnce) this.unretried = contents.writes;
    const upload = this.#retry(time, isOnce, (onProgress) => this.#upload(sender, file, markers, onProgress));
    const outcome = yield* this.withKeepAlive(upload);
    sender.isAborted = true;
    return outcome;
  }

  *withKeepAlive<Result>(work: Work<Result>): Work<Result> {
    const world = this.#world;
    const sender = this.#newSender();
    for (let lastAtMs = world.nowMs; ; yield) {
      const next = work.next();
      sender.isAborted ||= next.done === true;
      if (next.done === true) return next.value;
      const { core } = this.#disk;
      if (core === null || world.nowMs < lastAtMs + stoppingKeepAliveMs) continue;
      lastAtMs = world.nowMs;
      const name = stoppingKeepAliveName(
        this.config.series,
        { clusterId: core.clusterId, nodeId: core.id },
        this.wallMs,
      );
      this.#destination.store.write(sender, name, null, () => undefined);
    }
  }

  get #lineage(): Pick<BackupFacts, "line" | "generation" | "clusterId"> {
    const { record, core } = this.#disk;
    const { line = 0, generation = 0 } = (record?.stage.kind === "settled" && record.stage.lineage) || {};
    return { line, generation, clusterId: core?.clusterId ?? "" };
  }

  /** A short run gathers few files, so far fewer than usual are shown. */
  #listingOf(names: readonly string[]): BackupListing {
    const limit = this.#destination.store.plan.ignoresDeletions && { supersededMax: 3 };
    for (const work = condensedListing(names, { ...this.config, ...limit }); ;) {
      const slice = work.next();
      if (slice.done === true) return { ...slice.value, ownOlder: [] };
    }
  }

  #newSender(): Sender {
    const sender = { fleet: this.#world, isAborted: false };
    this.#senders.push(sender);
    return sender;
  }

  *#retry(
    time: StopTime,
    isOnce: boolean,
    attempt: (onProgress: () => void) => Work<string | null>,
  ): Work<FinalOutcome> {
    const world = this.#world;
    const remainingMs = msUntilKill(time, this.wallMs);
    const killAtMs = remainingMs === null ? null : world.nowMs + remainingMs;
    let state = firstAttempts({ silenceMs: silenceMsOf(0), graceMs: time.graceMs, killAtMs, isOnce }, world.nowMs);
    const step = (input: AttemptInput): string => {
      const next = stepAttempts(state, input, world.nowMs);
      state = next.state;
      return next.effect.kind;
    };
    for (const running = new Set<Work<string | null>>(); ; yield) {
      const effect = step({ kind: "tick" });
      if (effect === "giveUp") return "failed";
      if (effect === "start") running.add(attempt(() => step({ kind: "progress" })));
      for (const work of running) {
        const { done, value } = work.next();
        if (done !== true) continue;
        if (value === null) return "saved";
        running.delete(work);
        step({ kind: "failed", reason: value });
      }
    }
  }

  *#upload(sender: Sender, file: File, markers: FinalMarkers, onProgress: () => void): Work<string | null> {
    const names = markersBefore(file.name, markers);
    let ended = 0;
    for (const name of names) this.#destination.store.write(sender, name, null, () => ended++);
    while (ended < names.length) yield;
    onProgress();
    return yield* this.#write(sender, file.name, file.contents);
  }

  *#write(sender: Sender, name: string, contents: Contents): Work<string | null> {
    const replies: (string | null)[] = [];
    this.#destination.store.write(sender, name, contents, (failure) => replies.push(failure));
    while (replies.length === 0 && !sender.isAborted) yield;
    return replies[0] ?? null;
  }

  /** Null unless the node reaches a leader of its term. */
  #linearizable(
    facts: Pick<BackupFacts, "line" | "generation" | "clusterId">,
  ): (File & { readonly position: LogPosition }) | null {
    const { cores } = this.#world;
    const { core } = this.#disk;
    const leader = cores.leaders.find(
      ({ id, clusterId }) => id === core?.state.leaderId && clusterId === core.clusterId,
    );
    if (leader === undefined || core?.alive !== true) return null;
    const position = { term: leader.state.currentTerm, index: leader.disk.appliedIndex };
    const name = formatBackupName(this.config.series, { ...facts, ...position, timeMs: this.wallMs, final: null });
    const contents = { ...this.#contents(core, cores.writesOf(leader), null), revision: cores.revisionOf(leader) };
    return { name, position, contents };
  }

  #contents(core: Core, writes: ReadonlySet<string>, finalOf: string | null): Contents {
    const { clusterId, lastConfiguration } = core;
    const { isAlone, skewMs } = this.#destination.plan;
    const times = { madeAtMs: this.#world.nowMs, wallMs: this.wallMs - skewMs };
    const revision = this.#world.cores.revisionOf(core);
    return {
      clusterId,
      isAlone,
      caFingerprint: this.#caFingerprint,
      writes,
      revision,
      ...times,
      finalOf,
      voters: lastConfiguration.voters,
    };
  }

  #fetch(name: string, onEnd: (failure: string | null) => void, { needsSameSecret = false } = {}): void {
    this.#download.isAborted = true;
    this.#download = this.#newSender();
    this.#disk.download = null;
    this.#destination.store.read(this.#download, name, (backup) => {
      if (typeof backup === "string") return onEnd(backup);
      const failure = needsSameSecret ? otherSecretFailure(backup.caFingerprint, [this.#caFingerprint]) : null;
      if (failure === null) this.#disk.download = backup;
      onEnd(failure);
    });
  }
}
