/**
 * @module
 * The backup that a voter saves when it stops as a member. Every way of stopping leads to `saveFinalBackup`: on the main
 * thread while that has an event loop, and otherwise on a thread of its own.
 *
 * None is saved if a copy of the directory runs the same node, if `auto` rejects with a StartError, or if another
 * process takes the directory over. The upload gets only one attempt if writes to the destination have failed for 10 s,
 * and the instance knows that nothing is unsaved, which needs `tokens` and a listing. A leader with `continuous`
 * uploads its last changes beside the backup, so that they survive its failure, or a kill before its end.
 */

import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { rm, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { realClock } from "../../base/async/clock.ts";
import { sleep } from "../../base/async/timer.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { type Logger } from "../../base/logger.ts";
import type { ClusterSecret } from "../../base/tls/cluster-secret.ts";
import { finalBackupMsMax } from "../../cluster/options/defaults.ts";
import type { Series } from "../decide/backup-name.ts";
import { InstanceDirectory } from "../directory.ts";
import { msUntilKill, type StopTime } from "../hand-over/deadlines.ts";
import { type FinalOutcome, stillSavingMs, stillSavingPrefix } from "../hand-over/ending.ts";
import { withKeepAlive } from "../hand-over/with-keep-alive.ts";
import { type FinalFile, saveFinalFile } from "../offline/thread.ts";
import { leaveDeletedDirectory } from "../offline/working-directory.ts";
import { type AttemptInput, finalSilenceMsOf, firstAttempts, stepAttempts } from "./attempts.ts";
import { fetchHeader } from "./changes/transfer.ts";
import { directoryStore, locationOf, openDestination, writeMarker } from "./destination.ts";
import type { BackupStore } from "./options.ts";
import { type FinalMarkers, markersBefore } from "./starting.ts";

/** Plain data, unless the destination is the program's store. The rest comes from the files in `root`. */
export interface FinalBackup extends FinalMarkers {
  readonly name: string;
  readonly series: Series;
  readonly root: string;
  readonly secret: ClusterSecret | undefined;
  readonly destination: string | BackupStore;
  /** Whether the process has the directory's lock. Otherwise the backup takes it, or is left to the process that has it. */
  readonly hasLock: boolean;
  readonly time: StopTime;
  /** How long the slowest of the recent backups took. Default: 0. */
  readonly backupMs?: number;
  /** See `redundantRevisionOf`. Default: null. */
  readonly redundantRevision?: number | null;
}

/** One attempt. It calls `onProgress` whenever it advances. */
type Attempt<Result> = (signal: AbortSignal, onProgress: () => void) => Promise<Result>;
type Retry = <Result>(silenceMs: number, attempt: Attempt<Result>, isOnce?: boolean) => Promise<Result>;

/** A longer backup is logged as a warning, since it delays the end of the process. */
const quietMs = 5_000;

/** The node must have stopped. Logs the outcome, and rejects only if `log` throws. */
export async function saveFinalBackup(final: FinalBackup, log: Logger): Promise<FinalOutcome> {
  const store = openDestination(final.destination);
  const place = locationOf(store);
  const warn = (): void => log.warn(stillSavingPrefix + place);
  const timers = [setTimeout(warn, quietMs), setInterval(warn, stillSavingMs)];
  const retry = retrier(final.time, (reason) => log.warn(`trying the final backup in ${place} again: ${reason}`));
  try {
    const file = await withKeepAlive(final, () => saveFromFiles(final, store, retry, log));
    if (file === null) return "none";
    log.info(`a final backup was written to ${place} as ${file}`);
    return "saved";
  } catch (cause) {
    log.error(failureLine(final, messageOf(cause)));
    return "failed";
  } finally {
    for (const timer of timers) clearTimeout(timer);
  }
}

export function failureLine({ destination, root }: FinalBackup, reason: string): string {
  return `no final backup was saved in ${locationOf(openDestination(destination))}: ${reason}. Keep ${root}`;
}

/** Returns the backup's name, or null if none is due. */
async function saveFromFiles(
  final: FinalBackup,
  store: BackupStore,
  retry: Retry,
  log: Logger,
): Promise<string | null> {
  const { root, name, series, secret } = final;
  const release = final.hasLock ? () => undefined : await new InstanceDirectory(root).tryLock();
  if (release === null) return null;
  let attempts = 0;
  try {
    return await withWorkFolder(root, async (folder) => {
      const make = (): Promise<FinalFile> => {
        leaveDeletedDirectory(log);
        return saveFinalFile({ root, name, series, secret, work: join(folder, String(++attempts)) });
      };
      const made = await retry(finalBackupMsMax, make);
      if (made.kind === "none") return null;
      if (made.kind === "impossible") throw new Error(made.reason);
      await writeFinalBackup(store, made, final, retry);
      return made.name;
    });
  } finally {
    await release();
  }
}

/** Each call has its own folder, because an exit may interrupt a backup whose thread then still runs. */
async function withWorkFolder<Result>(root: string, work: (folder: string) => Promise<Result>): Promise<Result> {
  const folder = join(new InstanceDirectory(root).workPath("final"), randomBytes(4).toString("hex"));
  try {
    return await work(folder);
  } finally {
    // After a failure, requests to a hung file system may occupy the threads that this needs.
    await sleep(quietMs, undefined, { until: rm(folder, { recursive: true, force: true }) });
  }
}

/** A marker that the store rejects does not keep the backup from being saved. */
async function writeFinalBackup(
  store: BackupStore,
  file: { name: string; path: string },
  final: FinalBackup,
  retry: Retry,
): Promise<void> {
  const { size } = await stat(file.path);
  const markers = markersBefore(file.name, final);
  const silenceMs = finalSilenceMsOf(size, final.backupMs ?? 0, msUntilKill(final.time, Date.now()));
  const upload: Attempt<void> = async (signal, onProgress) => {
    await Promise.allSettled(markers.map((marker) => writeMarker(store, marker, signal)));
    onProgress();
    await store.write(file.name, chunksOf(file.path, signal, onProgress), signal);
  };
  await retry(silenceMs, upload, await isRedundant(file.path, final));
}

async function isRedundant(path: string, { redundantRevision = null }: FinalBackup): Promise<boolean> {
  if (redundantRevision === null) return false;
  const header = await fetchHeader(directoryStore(dirname(path)), basename(path), new AbortController().signal);
  return header?.revision === redundantRevision;
}

/** The file is opened only when the store starts to read it. */
async function* chunksOf(path: string, signal: AbortSignal, onProgress?: () => void): AsyncGenerator<Uint8Array> {
  for await (const chunk of createReadStream(path, { signal })) {
    onProgress?.();
    yield chunk;
  }
}

/** The I/O around `stepAttempts`. It does not wait for the attempts that it aborts, since a store may ignore its signal. */
export function retrier(time: StopTime, onFirstRetry: (reason: string) => void): Retry {
  const remainingMs = msUntilKill(time, Date.now());
  const limits = { graceMs: time.graceMs, killAtMs: remainingMs === null ? null : realClock.monotonic() + remainingMs };
  return async <Result>(silenceMs: number, attempt: Attempt<Result>, isOnce = false): Promise<Result> => {
    const cancellations: AbortController[] = [];
    let state = firstAttempts({ ...limits, silenceMs, isOnce }, realClock.monotonic());
    let success = null as { readonly result: Result } | null;
    let wake = (): void => undefined;
    const report = (input: AttemptInput): void => {
      state = stepAttempts(state, input, realClock.monotonic()).state;
    };
    const run = async (): Promise<void> => {
      const cancellation = new AbortController();
      cancellations.push(cancellation);
      try {
        success = { result: await attempt(cancellation.signal, () => report({ kind: "progress" })) };
      } catch (cause) {
        report({ kind: "failed", reason: messageOf(cause) });
      }
      wake();
    };
    try {
      while (success === null) {
        const until = new Promise<void>((resolve) => {
          wake = resolve;
        });
        const { state: next, effect } = stepAttempts(state, { kind: "tick" }, realClock.monotonic());
        state = next;
        if (effect.kind === "giveUp") throw new Error(effect.reason);
        if (effect.kind === "start" && effect.after !== null && state.started === 2) onFirstRetry(effect.after);
        if (effect.kind === "start") void run();
        await sleep(Math.ceil(state.nextAtMs - realClock.monotonic()), undefined, { until });
      }
      return success.result;
    } finally {
      for (const cancellation of cancellations) cancellation.abort();
    }
  };
}
