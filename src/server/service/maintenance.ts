/**
 * @module
 * Operations on this node alone: probes, status, metrics and backups.
 */

import { crc32 } from "node:zlib";
import type { ReadinessCheck } from "../../actors/ingress/request.ts";
import type { RecoveryOrder } from "../../actors/runtime/context.ts";
import type { WatchedActor } from "../../actors/runtime/watchdog.ts";
import { Semaphore } from "../../base/async/semaphore.ts";
import type { ReadView } from "../../kv/state-view.ts";
import { type BackupSource, backupChunks } from "../../storage/backup/chunks.ts";
import type { Access, Call } from "./auth/access.ts";
import type { Dispatcher } from "./dispatcher.ts";
import { type ReadFreshness, type ReadHeader, type ViewReads, yieldToOthers } from "./reads.ts";

/** Maximum concurrent backups and hashes. Each holds a read view, which pins disk space, until it ends. */
const backupsMax = 4;
/** A backup that takes longer than this, because its client is slow, is aborted. */
export const backupMsMax: number = 2 * 60 * 60 * 1000;

export interface BackupOptions {
  readonly level: ReadFreshness;
  readonly withTokens: boolean;
}

/** Valid until the callback that received it settles. */
export interface BackupReader extends ReadHeader {
  /**
   * The bytes of the backup file. Throws ReadViewClosedError if the state is replaced meanwhile, and DamageError before
   * the file's end if the state is damaged.
   */
  readonly pieces: AsyncIterable<Buffer>;
}

/** This node's position in its cluster. */
export interface NodeSummary {
  readonly leaderId: string | null;
  readonly isLeader: boolean;
  readonly isLearner: boolean;
  readonly voters: readonly string[];
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly revision: number;
  /** The size of the state on disk. */
  readonly stateBytes: number;
}

export interface MemberAlarm {
  readonly kind: "storage-full" | "state-mismatch";
  readonly nodeId: string;
}

export interface KeysHash {
  /** Null if the requested revision is compacted, or not applied here yet. */
  readonly hash: number | null;
  /** The store's current revision. */
  readonly revision: number;
  readonly compactedRevision: number;
}

const localState: ReadFreshness = { stale: true, byLease: false, maxAgeMs: Number.POSITIVE_INFINITY, redirect: false };

export class MaintenanceService {
  readonly #dispatcher: Dispatcher;
  readonly #reads: ViewReads;
  readonly #access: Access;
  readonly #backups = new Semaphore(backupsMax, 0);

  constructor(dispatcher: Dispatcher, reads: ViewReads, access: Access) {
    this.#dispatcher = dispatcher;
    this.#reads = reads;
    this.#access = access;
  }

  /** The readiness probe, which needs no credentials. The node is ready if every check is ok. */
  readiness(): readonly ReadinessCheck[] {
    const { backend, stopping, options } = this.#dispatcher;
    const running = { name: "running", ok: !stopping, detail: stopping ? "shutting down" : "serving" };
    const checks = [running, ...backend.readiness()];
    if (checks.every(({ ok }) => ok) && !options.hasProgram) this.#access.requireTokens();
    return checks;
  }

  /** The liveness probe, which needs no credentials. The node is live if no actor hangs. */
  hungActors(): readonly WatchedActor[] {
    return this.#dispatcher.backend.hungActors();
  }

  /** For probes, so it needs no credentials: the faults that make the cluster reject or misread data. */
  alarms(): readonly MemberAlarm[] {
    const { space, alarms } = this.#dispatcher.backend.node;
    return [
      ...(space.refusing ? space.short : []).map(({ id }) => ({ kind: "storage-full", nodeId: id }) as const),
      ...alarms.map(({ nodes: [, member] }) => ({ kind: "state-mismatch", nodeId: member }) as const),
    ];
  }

  /** Needs no leader. `onSummary` may throw a BalsaError. */
  summary(call: Call, onSummary: (summary: NodeSummary) => void): void {
    const { backend, options } = this.#dispatcher;
    const respond = (stateBytes: number): void => {
      if (!call.request.isOpen) return;
      const { role, leaderId, configuration } = backend.node.leadership;
      const appliedIndex = backend.counter("appliedIndex");
      onSummary({
        leaderId,
        isLeader: role === "leader",
        isLearner: configuration.learners.includes(options.nodeId),
        voters: configuration.voters,
        commitIndex: Math.max(appliedIndex, backend.counter("commitIndex")),
        appliedIndex,
        revision: backend.counter("revisionApplied"),
        stateBytes,
      });
    };
    this.#observe(call, () => {
      backend
        .stateBytes()
        .then(respond)
        .catch((error: unknown) => this.#dispatcher.fail(call.request, error));
    });
  }

  /** A checksum of this node's keys at a revision, by default its current one. It reads them all, like a backup. */
  hash(call: Call, at: number | undefined, onHash: (result: KeysHash) => void): void {
    const proceed = (): Promise<boolean> => yieldToOthers(this.#dispatcher).then(() => call.request.isOpen);
    const read = { level: localState, accessRequest: { kind: "admin" }, streams: this.#backups } as const;
    this.#reads.submit(call, read, async (view) => {
      const { revision, compactedRevision } = view;
      const isReadable = at === undefined || view.availabilityOf(at) === "readable";
      const hash = isReadable ? await hashKeys(view, at ?? revision, proceed) : null;
      if (hash !== undefined) onHash({ hash, revision, compactedRevision });
    });
  }

  status(call: Call, onStatus: (status: object) => void): void {
    this.#observe(call, () => onStatus(this.#dispatcher.backend.status()));
  }

  /** Needs no leader, because instances poll each other while there is none. */
  instance(call: Call, isQuiet: boolean, onStatus: (status: object | undefined) => void): void {
    const { backend } = this.#dispatcher;
    this.#observe(call, () => {
      if (!isQuiet) backend.wakeInstance?.();
      onStatus(backend.instanceStatus());
    });
  }

  /** Without a leader, a token or a certificate may have been revoked. So neither is enough. */
  recover(call: Call, order: RecoveryOrder, onResult: (result: "accepted" | "denied" | "noInstance") => void): void {
    call.authorize({ kind: "admin" });
    const { backend, options } = this.#dispatcher;
    if (backend.instanceStatus() === undefined) return onResult("noInstance");
    const { kind } = call.identity;
    if (options.tokens !== "off" && kind !== "secret" && kind !== "owner") return onResult("denied");
    backend.requestRecovery?.(order);
    onResult("accepted");
  }

  metrics(call: Call, onMetrics: (text: string) => void): void {
    const { backend } = this.#dispatcher;
    this.#observe(call, () => {
      backend
        .metrics((range) => call.mayRead(range))
        .then(onMetrics, (error: unknown) => {
          call.request.sendError("INTERNAL", "the metrics could not be gathered");
          backend.fail(error);
        });
    });
  }

  /** All keys and leases at one revision, while writes continue. */
  backup(call: Call, { level, withTokens }: BackupOptions, onBackup: (reader: BackupReader) => Promise<void>): void {
    this.#reads.submit(call, { level, accessRequest: { kind: "admin" }, streams: this.#backups }, (view, ageMs) => {
      const checksSum = this.#dispatcher.backend.counter("recordDamage") === 0;
      return onBackup({ revision: view.revision, ageMs, pieces: this.#pieces(view, { withTokens, checksSum }) });
    });
  }

  async *#pieces(view: ReadView, options: Pick<BackupSource, "withTokens" | "checksSum">): AsyncGenerator<Buffer> {
    const sinceAppliedMs = this.#dispatcher.backend.sinceAppliedMs();
    const { clusterId, caFingerprint } = this.#dispatcher.options;
    for await (const piece of backupChunks(view, { clusterId, caFingerprint, sinceAppliedMs, ...options })) {
      yield piece;
      await yieldToOthers(this.#dispatcher);
    }
  }

  /** Waits until the node has read its term and revision. */
  #observe(call: Call, respond: () => void): void {
    call.authorize({ kind: "observe" });
    const timeoutMs = this.#dispatcher.timeoutMsOf(call);
    if (this.#dispatcher.backend.isStarted()) return respond();
    this.#dispatcher.wait(call, { kind: "started" }, timeoutMs, () => {
      call.authorize({ kind: "observe" });
      respond();
    });
  }
}

const step = { rowsMax: 1024, bytesMax: 256 * 1024 };
const everything = { from: new Uint8Array(0), to: null };

/**
 * A checksum of all keys at one revision, by which an operator compares members.
 * `revision` must be readable. `proceed` is awaited between steps; if it resolves with false, the result is undefined.
 */
async function hashKeys(
  view: ReadView,
  revision: number,
  proceed: () => Promise<boolean>,
): Promise<number | undefined> {
  const cursor = view.range({ range: everything, order: "asc", revision, values: true });
  let hash = crc32("keys");
  try {
    do {
      const { items, done } = await cursor.next(step);
      for (const { key, value, createRevision, modRevision, version, leaseId, expiresAt = 0 } of items) {
        hash = crc32(
          [key.length, value?.length, createRevision, modRevision, version, leaseId, expiresAt].join(),
          hash,
        );
        hash = crc32(key, hash);
        // zlib takes an empty buffer without memory for a request of its initial value.
        if (value !== null && value.length > 0) hash = crc32(value, hash);
      }
      if (done) return hash;
    } while (await proceed());
    return undefined;
  } finally {
    await cursor.close();
  }
}
