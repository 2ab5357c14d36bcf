/**
 * @module
 * Resyncs a node that has lost its log, or data that the log no longer holds. It rejoins as a new member with the same
 * id, unless it can keep its state (`keep-state.ts`).
 *
 * The node has forgotten its acknowledgements and its vote, so it must not count as the old member. The steps are those
 * of `balsa member replace`: the cluster commits the removal of the old incarnation, then this directory joins as a new
 * one, first as a learner. Every step can be resumed after a crash.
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
import { Keepers } from "../host/level-handles.ts";
import { knownPlaces } from "./known-members.ts";
import { LostPlace, type Surroundings } from "./lost-place.ts";
import { type HealingRecord, readRecord, writeRecord } from "./record.ts";
import { keepIntactLog, setAside } from "./set-aside.ts";

const dayMs = 24 * 60 * 60 * 1_000;
const timesADayMax = 3;

/** Resolves once the directory is ready to start again. Throws a StartError if an operator has to decide. */
export async function heal(directory: DataDirectory, loss: string, surroundings: Surroundings): Promise<void> {
  const { identity } = directory;
  if (identity === null) throw new StartError(loss);
  const { say, signal, peers } = surroundings;
  const record = await readRecord(directory.path);
  const lately = record.healedAt.filter((time) => time > Date.now() - dayMs);
  const advice = `balsa member replace ${identity.nodeId}, and an empty --data directory with --join`;
  if (lately.length >= timesADayMax) {
    throw new StartError(
      `${loss}. This is the ${timesADayMax + 1}th time within a day: the disk under ${directory.path} may be failing. ` +
        `Give the node another one: ${advice}`,
    );
  }
  // Imported lazily: it loads LevelDB, whose absence must cause a clear error instead of breaking the import of Balsa.
  const { keepState } = await import("./keep-state.ts");
  if (record.givenUp === null && (await keepState(directory, identity, loss))) {
    await writeRecord(directory.path, { loss: null, givenUp: null, healedAt: [...lately, Date.now()] });
    say(
      "error",
      `${loss}. This node keeps its state, and neither votes nor acknowledges until all voters have responded`,
    );
    return;
  }
  const places = await knownPlaces(directory, identity, peers);
  if (places.length === 0) {
    throw new StartError(
      `${loss}. No other member is known that could resync it: name one with --peer URL, or restore a backup ` +
        "(balsa snapshot restore)",
    );
  }
  say("error", `${loss}. This node neither votes nor acknowledges until its cluster has added it again`);
  const place = new LostPlace(identity, places, surroundings);
  const givenUp = record.givenUp ?? null;
  if (givenUp === null || givenUp.incarnation === identity.incarnation) {
    const silenceMs = surroundings.silenceMs * 2 ** lately.length;
    const { url, learner } = await place.awaitConsent(givenUp, silenceMs);
    signal?.throwIfAborted();
    const asked: HealingRecord = { loss, givenUp: { incarnation: identity.incarnation, learner }, healedAt: lately };
    await writeRecord(directory.path, asked);
    await place.giveUp(url);
    const begin = { kind: "join", url, learner } as const;
    await replaceIdentity(directory, { ...identity, incarnation: newIncarnation(), begin });
  }
  await keepIntactLog(directory, (message) => say("warn", message));
  await setAside(directory);
  await writeRecord(directory.path, { loss: null, givenUp: null, healedAt: [...lately, Date.now()] });
  say("warn", `${identity.nodeId} joins its cluster as a new member; what was damaged is kept until it is ready`);
}

// An empty LevelDB is held open to keep a second process from healing the same directory. Its lock ends with the process.

/** Throws a StartError if another process is resyncing the directory, or has done so since it was opened. */
export async function whileHealing(directory: DataDirectory, work: () => Promise<void>): Promise<void> {
  const { path, identity } = directory;
  const place = join(path, "healing");
  const keepers = new Keepers();
  await makeDirectoryDurably(place);
  try {
    await keepers.keep(place);
    const now = await openDataDirectory(path, { nodeId: identity?.nodeId ?? "" });
    if (now.identity?.incarnation !== identity?.incarnation) throw new StartError(`another process uses ${path}`);
    await work();
  } finally {
    await keepers.releaseAll();
  }
  await removeDurably(place);
}
