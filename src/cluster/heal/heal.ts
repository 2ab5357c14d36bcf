/**
 * @module
 * Resyncs a node that has lost its log, or data that the log no longer holds. It rejoins as a new member with the same
 * id, unless it can keep its state (`keep-state.ts`).
 *
 * The node has forgotten its acknowledgements and its vote, so it must not count as the old member. The steps are those
 * of `balsa member replace`: the cluster commits the removal of the old incarnation, then this directory joins as a new
 * one, first as a learner. Every step can be resumed after a crash.
 *
 * A damaged directory whose member was already replaced is not resynced. A node with an empty directory replaces a
 * member only if it has that member's addresses, so that a mistyped `--id` evicts no member.
 */

import { join } from "node:path";
import { StartError } from "../../base/errors/balsa-error.ts";
import {
  type DataDirectory,
  newIncarnation,
  openDataDirectory,
  replaceIdentity,
} from "../../storage/directory/data-directory.ts";
import { makeDirectoryDurably, removeDurably } from "../../storage/disk/files.ts";
import { MainLevelHandles } from "../host/level-handles.ts";
import { knownEndpoints } from "./known-members.ts";
import { LostMember, type ResyncDependencies } from "./lost-member.ts";
import { readHealingRecord, writeHealingRecord } from "./record.ts";
import { keepIntactLog, setAside } from "./set-aside.ts";

const dayMs = 24 * 60 * 60 * 1_000;
const resyncsPerDayMax = 3;

interface HealDependencies extends ResyncDependencies {
  readonly preloads?: boolean | undefined;
}

/** Resolves once the directory is ready to start again. Throws a StartError if an operator has to decide. */
export async function heal(directory: DataDirectory, loss: string, dependencies: HealDependencies): Promise<void> {
  const { identity } = directory;
  if (identity === null) throw new StartError(loss);
  const { log, signal, peers } = dependencies;
  const record = await readHealingRecord(directory.path);
  const recent = record.healedAt.filter((time) => time > Date.now() - dayMs);
  const advice = `balsa member replace ${identity.nodeId}, and an empty --data directory with --join`;
  if (recent.length >= resyncsPerDayMax) {
    throw new StartError(
      `${loss}. This is the ${resyncsPerDayMax + 1}th time within a day: the disk under ${directory.path} may be failing. ` +
        `Give the node another one: ${advice}`,
    );
  }
  // Imported lazily: it loads LevelDB, whose absence must cause a clear error instead of breaking the import of Balsa.
  const { keepState } = await import("./keep-state.ts");
  if (record.givenUp === null) log.info(`${loss}. Checking whether a snapshot of the state can replace what is lost`);
  if (record.givenUp === null && (await keepState(directory, identity, loss, dependencies.preloads))) {
    await writeHealingRecord(directory.path, { loss: null, givenUp: null, healedAt: [...recent, Date.now()] });
    log.error(`${loss}. This node keeps its state, and neither votes nor acknowledges until all voters have responded`);
    return;
  }
  const endpoints = await knownEndpoints(directory, identity, peers);
  if (endpoints.length === 0) {
    throw new StartError(
      `${loss}. No other member is known that could resync it: name one with --peer URL, or restore a backup ` +
        "(balsa snapshot restore). balsa snapshot save FILE --data DIR saves what this directory still has",
    );
  }
  log.error(`${loss}. This node neither votes nor acknowledges until its cluster has added it again`);
  const member = new LostMember(identity, endpoints, dependencies);
  const { givenUp } = record;
  if (givenUp === null || givenUp.incarnation === identity.incarnation) {
    const silenceMs = dependencies.silenceMs * 2 ** recent.length;
    const { url, learner } = await member.waitUntilRemovable(givenUp, silenceMs);
    signal?.throwIfAborted();
    const requested = { incarnation: identity.incarnation, learner };
    await writeHealingRecord(directory.path, { loss, givenUp: requested, healedAt: recent });
    const begin = { kind: "join", url: await member.remove(url), learner } as const;
    await replaceIdentity(directory, { ...identity, incarnation: newIncarnation(), begin });
  }
  await keepIntactLog(directory, log);
  await setAside(directory);
  await writeHealingRecord(directory.path, { loss: null, givenUp: null, healedAt: [...recent, Date.now()] });
  log.warn(`${identity.nodeId} joins its cluster as a new member; what was damaged is kept until it is ready`);
}

// An empty LevelDB is held open to keep a second process from healing the same directory. Its lock ends with the process.

/** Throws a StartError if another process is resyncing the directory, or has done so since it was opened. */
export async function withResyncLock(directory: DataDirectory, work: () => Promise<void>): Promise<void> {
  const { path, identity } = directory;
  const lockPath = join(path, "healing");
  const levelHandles = new MainLevelHandles();
  await makeDirectoryDurably(lockPath);
  try {
    await levelHandles.acquire(lockPath);
    const current = await openDataDirectory(path, { nodeId: identity?.nodeId ?? "" });
    if (current.identity?.incarnation !== identity?.incarnation) throw new StartError(`another process uses ${path}`);
    await work();
  } finally {
    await levelHandles.releaseAll();
  }
  await removeDurably(lockPath);
}
