/**
 * @module
 * The I/O around `restorePlan`: lists the destination while the instance has no cluster, fetches the chosen backup, and
 * turns it into the files of a node.
 */

import { dirname, join } from "node:path";
import { joinSignals } from "../../../base/async/abort.ts";
import { messageOf } from "../../../base/errors/caught.ts";
import { BackupFormatError } from "../../../storage/backup/source.ts";
import { isAccessible, makeDirectoryDurably, removeDurably } from "../../../storage/disk/files.ts";
import { requireClockAbove } from "../../../storage/snapshot/start-position.ts";
import { saveBackup } from "../../backup/save-backup.ts";
import type { LogLine } from "../../options/options.ts";
import { parseBackupName } from "../decide/backup-name.ts";
import type { BackupSight, Founding, Restore, Situation } from "../decide/instance.ts";
import { restorePlan, shownBackups, uploadWaitMs } from "../decide/restore.ts";
import { obstacleInList, peersOf } from "../decide/survey.ts";
import type { InstanceDirectory } from "../directory.ts";
import { restoreNode } from "../offline/thread.ts";
import { listBackups, locationOf } from "./destination.ts";
import type { BackupStore } from "./options.ts";

export interface RestorerDependencies {
  readonly name: string;
  readonly store: BackupStore;
  readonly directory: InstanceDirectory;
  readonly log: (level: LogLine["level"], message: string) => void;
  /** Called when `sight` may have changed. */
  readonly onChange: () => void;
  readonly signal: AbortSignal;
}

const relistMs = 1_000;
/** A founding rests on no older listing, unless listings themselves take long. */
const listingAgeMsMax = 10_000;
const refetchMs = 10_000;

interface SeenListing extends Pick<BackupSight, "names" | "resumed" | "obstacle"> {
  /** When it started. */
  readonly atMs: number;
  readonly staleAtMs: number;
}

interface Fetch {
  readonly name: string;
  readonly cancellation: AbortController;
  ended: Promise<void>;
  state: "running" | "verified" | { readonly failure: string; readonly atMs: number };
}

export class Restorer {
  readonly #dependencies: RestorerDependencies;
  #listing: SeenListing | null = null;
  #firstListedAtMs: number | null = null;
  #nextListAtMs = 0;
  #fetch: Fetch | null = null;

  constructor(dependencies: RestorerDependencies) {
    this.#dependencies = dependencies;
  }

  get sight(): BackupSight {
    const [listing, fetch] = [this.#listing, this.#fetch];
    const isFresh = listing !== null && performance.now() < listing.staleAtMs;
    const failure = typeof fetch?.state === "object" ? fetch.state.failure : null;
    const pending = `is waiting for ${locationOf(this.#dependencies.store)} to list the backups`;
    return {
      names: listing?.names ?? [],
      resumed: listing?.resumed ?? [],
      obstacle: listing?.obstacle ?? (isFresh ? failure : pending),
      verified: fetch?.state === "verified" ? fetch.name : null,
      hasWaited: listing !== null && listing.atMs - (this.#firstListedAtMs ?? listing.atMs) >= uploadWaitMs,
    };
  }

  /** Starts the listing and the download that are due. Call it regularly until the instance has a cluster. */
  refresh(situation: Situation): void {
    if (performance.now() >= this.#nextListAtMs) void this.#list();
    // A newcomer to a running cluster fetches nothing, and a promise keeps the file that it names.
    if (situation.record.stage.kind !== "empty" || obstacleInList(situation) !== null) return;
    const plan = restorePlan(situation, peersOf(situation));
    const wanted = plan?.holders.includes(situation.record.id) === true ? plan.backup.name : undefined;
    const state = this.#fetch?.state;
    const isRetry = typeof state === "object" && performance.now() - state.atMs >= refetchMs;
    if (wanted === undefined && typeof state === "object") this.#fetch = null;
    else if (wanted !== undefined && (wanted !== this.#fetch?.name || isRetry)) this.#startFetch(wanted, isRetry);
  }

  /** Writes the files of this instance's node. After a crash at any step, the next start begins again. */
  async restore(founding: Founding, nodeId: string, restore: Restore & { readonly backup: string }): Promise<void> {
    const { directory, log, signal } = this.#dependencies;
    const file = this.#pathOf(restore.backup);
    if (!(await isAccessible(file))) await this.#download(restore.backup, signal);
    const task = { root: directory.root, file, founding, nodeId, startMs: restore.startMs };
    const { keys, tokens } = await directory.createNode(() => restoreNode(task));
    const text = `restored ${keys} keys from the backup ${restore.backup}`;
    if (restore.isComplete) return log("info", text);
    const backup = parseBackupName(restore.backup);
    log(
      "warn",
      `${text}. No majority of the last voters has saved a final backup, so writes since ` +
        `${new Date(backup?.timeMs ?? 0).toISOString()} may be gone, and ticks and queue items may run again` +
        (tokens > 0 ? ". Revocations of tokens may be undone" : ""),
    );
  }

  /** Cancels a download, and removes its file. */
  async discard(): Promise<void> {
    this.#fetch?.cancellation.abort();
    this.#fetch = null;
    await removeDurably(this.#dependencies.directory.workPath("restore"));
  }

  async #list(): Promise<void> {
    const { name, store, signal, onChange } = this.#dependencies;
    const atMs = performance.now();
    this.#nextListAtMs = Number.POSITIVE_INFINITY;
    try {
      const { names, older } = await listBackups(store, name, signal);
      const shown = shownBackups(names);
      const obstacle = shown.names.length === 0 && older[0] !== undefined ? olderBackupAdvice(older[0], store) : null;
      // It stays in use while the next one runs.
      const staleAtMs = atMs + listingAgeMsMax + 3 * (performance.now() - atMs);
      this.#listing = { ...shown, obstacle, atMs, staleAtMs };
      this.#firstListedAtMs ??= atMs;
    } catch (cause) {
      const obstacle = `cannot list the backups in ${locationOf(store)}: ${messageOf(cause)}`;
      this.#listing = { names: [], resumed: [], obstacle, atMs, staleAtMs: atMs };
    }
    this.#nextListAtMs = performance.now() + relistMs;
    if (!signal.aborted) onChange();
  }

  /** A retry keeps showing the failure until it succeeds. */
  #startFetch(name: string, isRetry: boolean): void {
    const previous = this.#fetch;
    previous?.cancellation.abort();
    const failed = isRetry && name === previous?.name && typeof previous.state === "object" ? previous.state : null;
    const state = failed === null ? "running" : { ...failed, atMs: Number.POSITIVE_INFINITY };
    const fetch: Fetch = { name, cancellation: new AbortController(), ended: Promise.resolve(), state };
    fetch.ended = this.#runFetch(fetch, previous);
    this.#fetch = fetch;
  }

  async #runFetch(fetch: Fetch, previous: Fetch | null): Promise<void> {
    const { store, onChange } = this.#dependencies;
    const { signal, release } = joinSignals([this.#dependencies.signal, fetch.cancellation.signal]);
    try {
      await previous?.ended;
      await this.#download(fetch.name, signal);
      fetch.state = "verified";
    } catch (cause) {
      const advice = cause instanceof BackupFormatError ? ". Replace the file, or remove it to use the next best" : "";
      const failure = `cannot restore ${fetch.name} from ${locationOf(store)}: ${messageOf(cause)}${advice}`;
      fetch.state = { failure, atMs: performance.now() };
    } finally {
      release();
    }
    if (!signal.aborted) onChange();
  }

  /** The file appears only once it is verified and durable. */
  async #download(name: string, signal: AbortSignal): Promise<void> {
    const path = this.#pathOf(name);
    signal.throwIfAborted();
    await removeDurably(dirname(path));
    await makeDirectoryDurably(dirname(path));
    requireClockAbove(await saveBackup(path, async () => this.#dependencies.store.read(name, signal)), Date.now());
  }

  #pathOf(name: string): string {
    return join(this.#dependencies.directory.workPath("restore"), name);
  }
}

function olderBackupAdvice(file: string, store: BackupStore): string {
  return (
    `found only backups that name no cluster in ${locationOf(store)}, such as ${file}, and restores none of them by ` +
    "itself. Start once without restore, and run `balsa snapshot restore FILE --into URL`. Or remove them to start empty"
  );
}
