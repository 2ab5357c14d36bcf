/**
 * @module
 * Writes the differences of a comparison to the cluster. Each write holds only while its key is as the plan found it.
 * So no write overwrites a value that the backup of the present state lacks.
 */

import { sleep } from "../../base/async/timer.ts";
import { BalsaError } from "../../base/errors/balsa-error.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { internalsOf } from "../../client/internals.ts";
import { KeyLoader, type LoaderChange, quoteKey } from "../import/key-loader.ts";
import type { BackupComparison, ComparedKey } from "./comparison.ts";
import { readExisting } from "./existing-keys.ts";
import { type BackupLeaseId, renewedLeases, ttlMsFor } from "./key-ttls.ts";

const retryMs = 1_000;
/** For each write. Space returns within about a minute of a deletion. */
const waitMsMax = 120_000;

const waitingNotice =
  `waiting for disk space, for up to ${waitMsMax / 1_000} s. If the nodes set --history-bytes, their history keeps ` +
  "the deleted values: run balsa compact with the revision from balsa status";
const fullDiskAdvice =
  "the disks are still full: free space there, enlarge them, or delete keys that you can spare. Then repeat the restore";

export interface WriteCounts {
  readonly written: number;
  readonly deleted: number;
  /** The keys that have changed since the plan. */
  readonly left: number;
}

export interface WriterOptions {
  /** Opens the plan's comparison again. */
  readonly compare: () => Promise<BackupComparison>;
  /** Stops the work between requests. */
  readonly signal: AbortSignal;
  readonly notify: (message: string) => void;
  /** The time since the present state was saved. */
  readonly ageMs: () => number;
}

export class ReplaceWriter {
  readonly #client: BalsaClient;
  readonly #options: WriterOptions;
  readonly #loader: KeyLoader<LoaderChange>;
  /** For the deletions that come first on a full disk. */
  readonly #deleter: KeyLoader<LoaderChange>;
  readonly #replaced: AbortSignal;
  /** The keys that were left, in Latin-1. Both loaders may meet the same key. */
  readonly #left = new Set<string>();
  /** The keys' own leases that were renewed after the plan was made, and so may be locks. */
  #renewed: ReadonlySet<BackupLeaseId> = new Set();
  #hasDeletedExtra = false;

  /** The client's last response has to be from the cluster of the plan. */
  constructor(client: BalsaClient, options: WriterOptions) {
    this.#client = client;
    this.#options = options;
    this.#replaced = internalsOf(client).link.cluster.replaced;
    const writes: Pick<BalsaClient, "put" | "txn"> = {
      put: (...args) => this.#retry(() => client.put(...args)),
      txn: (...args) => this.#retry(() => client.txn(...args)),
    };
    this.#loader = new KeyLoader<LoaderChange>(writes, (changes) => this.#stillToWrite(changes));
    this.#deleter = new KeyLoader<LoaderChange>(client, (changes) => this.#stillToWrite(changes));
  }

  /** Counts only what the cluster has acknowledged. */
  get counts(): WriteCounts {
    const { loaded, deleted } = this.#loader;
    return { written: loaded, deleted: deleted + this.#deleter.deleted, left: this.#left.size };
  }

  /** Throws `COMPACTED` if another cluster has taken over the address, as it may have during the question. */
  async checkCluster(): Promise<void> {
    await this.#client.keysPage({ prefix: "" }, { limit: 1 });
    this.#replaced.throwIfAborted();
  }

  /** Names each key that it leaves. After the signal, the counts are exact. */
  async write(comparison: BackupComparison): Promise<void> {
    const { ageMs, signal } = this.#options;
    this.#renewed = await renewedLeases(this.#client, comparison.ttls.present, ageMs(), signal);
    await this.#load(comparison, this.#loader, (kind) =>
      kind === "delete" ? !this.#hasDeletedExtra : kind === "create" || kind === "update",
    );
  }

  /** Never deletes a key that the backup has, because the space for that key's put may not return. */
  async #deleteExtra(): Promise<void> {
    this.#options.notify("the cluster's disks are full, so the deletions come first");
    await using comparison = await this.#options.compare();
    await this.#load(comparison, this.#deleter, (kind) => kind === "delete");
    this.#hasDeletedExtra = true;
  }

  async #load(
    comparison: BackupComparison,
    loader: KeyLoader<LoaderChange>,
    isDue: (kind: ComparedKey["kind"]) => boolean,
  ): Promise<void> {
    for await (const compared of comparison.keys()) {
      this.#options.signal.throwIfAborted();
      this.#replaced.throwIfAborted();
      if (!isDue(compared.kind)) continue;
      if (this.#renewed.has(compared.leaseId)) this.#leave(compared.key);
      else await loader.add(this.#changeOf(compared));
    }
    await loader.flush();
    this.#replaced.throwIfAborted();
    for (const key of loader.contended) this.#leave(key);
  }

  /**
   * Repeats a write that is rejected for lack of space: makes the plan's deletions first, and then waits until the nodes
   * have reclaimed that space. Throws `STORAGE_FULL` if the lack lasts, or the signal's reason.
   */
  async #retry<Result>(write: () => Promise<Result>): Promise<Result> {
    const { notify, signal } = this.#options;
    for (let waitedMs = 0; ; waitedMs += retryMs) {
      try {
        if (waitedMs > 0) await this.checkCluster(); // Another cluster may take over the address during a wait.
        return await write();
      } catch (cause) {
        if (!(cause instanceof BalsaError) || cause.code !== "STORAGE_FULL") throw cause;
        if (waitedMs >= waitMsMax) {
          notify(fullDiskAdvice);
          throw cause;
        }
      }
      if (!this.#hasDeletedExtra) await this.#deleteExtra();
      if (waitedMs === 0) notify(waitingNotice);
      await sleep(retryMs, signal);
      signal.throwIfAborted();
    }
  }

  /** Drops the changes of keys that others have changed since the plan, and the deletions that are already made. */
  async #stillToWrite(changes: readonly LoaderChange[]): Promise<readonly LoaderChange[]> {
    const existing = await readExisting(this.#client, changes);
    this.#replaced.throwIfAborted();
    const revisions = existing.map((head) => head?.modRevision ?? 0);
    const remaining: LoaderChange[] = [];
    for (const [at, change] of changes.entries()) {
      const isAbsent = revisions[at] === 0;
      if (revisions[at] === change.modRevision) remaining.push(change);
      else if (!isAbsent || change.value !== null) this.#leave(change.key);
    }
    return remaining;
  }

  #leave(key: Uint8Array): void {
    const name = Buffer.from(key).toString("latin1");
    if (this.#left.has(name)) return;
    this.#left.add(name);
    this.#options.notify(`${quoteKey(key)} was left as it is: it has changed since the plan was made`);
  }

  /** Copies the bytes. A batch of views could keep a hundred blocks in memory, each with a large value of another key. */
  #changeOf(compared: ComparedKey): LoaderChange {
    const { key, wanted, ttlMs, modRevision } = compared;
    return {
      key: Buffer.from(key),
      value: wanted === undefined ? null : Buffer.from(wanted.value),
      expires: wanted?.expiresAt === undefined ? undefined : new Date(wanted.expiresAt),
      ttlMs: ttlMs === undefined ? undefined : ttlMsFor(ttlMs - this.#options.ageMs()),
      modRevision,
    };
  }
}
