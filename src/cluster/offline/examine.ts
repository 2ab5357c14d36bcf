/**
 * @module
 * Reports the contents and the damage of a data directory. It opens a copy, so the original is unchanged.
 */

import { existsSync } from "node:fs";
import { mkdtemp, readFile, realpath, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import type { LogOpened } from "../../actors/protocol/raft-log.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { seeSymptom } from "../../base/errors/symptoms.ts";
import {
  type DataDirectory,
  type DirectoryIdentity,
  openDataDirectory,
} from "../../storage/directory/data-directory.ts";
import { nodeParts, requireReadable } from "../../storage/directory/readable.ts";
import { copyPart, errorCode } from "../../storage/disk/files.ts";
import { findLostIdentity } from "../../storage/log/lost-identity.ts";
import { SnapshotDirectory } from "../../storage/snapshot/snapshot-directory.ts";
import { configurationIn } from "../../storage/state/configuration-in.ts";
import { salvageAdvice, wrongSum } from "../../storage/state/verify/record-sum.ts";
import { StateGenerations } from "../../storage/state-generations.ts";
import { readHealingRecord } from "../heal/record.ts";
import { withStoppedNode } from "../host/directory-claim.ts";
import { MainLevelHandles } from "../host/level-handles.ts";
import { withInlineLog } from "./inline-log.ts";
import { openJobPool } from "./job-pool.ts";

export type Part = "identity" | "log" | "state" | "snapshots";

export interface Finding {
  readonly part: Part;
  /** Describes the part's contents or its damage. */
  readonly text: string;
  readonly isDamaged: boolean;
}

export interface Examination {
  readonly findings: readonly Finding[];
  /** What the operator should do next. */
  readonly advice: string;
}

/** Throws a StartError if the directory is missing or empty, or a node runs on it. */
export async function examine(data: string): Promise<Examination> {
  const original = resolve(data);
  return await withStoppedNode(original, async () => {
    requireReadable(original);
    const copy = await makeCopy(original);
    try {
      return await examineCopy(copy, original);
    } finally {
      await rm(copy, { recursive: true, force: true });
    }
  });
}

/**
 * Copies the node's files to the first location that is writable and has space. A service user often cannot write to
 * the parent directory, and in a container only the data directory may be writable.
 */
async function makeCopy(original: string): Promise<string> {
  const parts = [...nodeParts, "recovery"].filter((name) => existsSync(join(original, name)));
  const failures: string[] = [];
  for (const parent of [dirname(original), tmpdir(), original]) {
    let copy: string | undefined;
    try {
      copy = await mkdtemp(join(await realpath(parent), ".balsa-doctor-"));
      for (const name of parts) await copyPart(join(original, name), join(copy, name));
      return copy;
    } catch (cause) {
      failures.push(`${parent}: ${errorCode(cause)}`);
      if (copy !== undefined) await rm(copy, { recursive: true, force: true });
    }
  }
  throw new StartError(
    `no copy of ${original} can be made (${failures.join(", ")}): set TMPDIR to a writable directory with enough space`,
  );
}

async function examineCopy(copy: string, original: string): Promise<Examination> {
  const findings: Finding[] = [];
  const add = (part: Part, text: string, isDamaged = false): void => {
    findings.push({ part, text: text.replaceAll(copy, original), isDamaged });
  };
  const owner = await ownerOf(copy).catch((cause: unknown) => messageOf(cause));
  if (typeof owner === "string") {
    add("identity", owner, true);
    const isRestorable = (await findLostIdentity(copy)) !== null;
    const advice = isRestorable ? "start the node: it restores identity.json from the watermark" : replaceAdvice("ID");
    return { findings, advice };
  }
  const { directory, identity } = owner;
  add("identity", `node ${identity.nodeId} of cluster ${identity.clusterId}, incarnation ${identity.incarnation}`);
  const log = await withInlineLog(directory, identity, async ({ opened }) => opened).catch(messageOf);
  if (typeof log === "string") add("log", log, true);
  else add("log", `entries ${log.logStart.index + 1} to ${log.lastIndex}, term ${log.hardState.currentTerm}`);
  const { others, isBeyondRebuild } = await examineState(
    directory,
    identity,
    typeof log === "string" ? null : log,
    add,
  );
  const { divergence } = await readHealingRecord(copy);
  if (divergence !== undefined) {
    add("log", "it has committed entries that its cluster lacks", true);
    return { findings, advice: divergence };
  }
  if (isBeyondRebuild === true) return { findings, advice: `the state is damaged: ${wrongSum}. ${salvageAdvice}` };
  const isLogLost = findings.some(({ part, isDamaged }) => part === "log" && isDamaged);
  const isDamaged = findings.some((finding) => finding.isDamaged);
  return { findings, advice: adviceFor(identity.nodeId, isLogLost, isDamaged, others) };
}

async function ownerOf(copy: string): Promise<{ directory: DataDirectory; identity: DirectoryIdentity }> {
  const text = await readFile(join(copy, "identity.json"), "utf8").catch(() => "{}");
  const nodeId = /"nodeId": "([^"]+)"/.exec(text)?.[1] ?? "";
  const directory = await openDataDirectory(copy, { nodeId });
  if (directory.identity === null) throw new StartError("identity.json is missing");
  return { directory, identity: directory.identity };
}

type AddFinding = (part: Part, text: string, isDamaged?: boolean) => void;

interface ExaminedState {
  /** The ids of the other members in the state's configuration. */
  readonly others: readonly string[];
  /** Whether it is a sole voter's, with damaged keys that no snapshot can replace. */
  readonly isBeyondRebuild?: boolean;
}

async function examineState(
  directory: DataDirectory,
  owner: DirectoryIdentity,
  log: LogOpened | null,
  add: AddFinding,
): Promise<ExaminedState> {
  const jobs = openJobPool();
  const levelHandles = new MainLevelHandles();
  try {
    const snapshots = await SnapshotDirectory.open(directory.snapshotDirectory);
    for (const id of await snapshots.list()) {
      const { reason } = await jobs.inspectSnapshot(snapshots.pathOf(id));
      add("snapshots", `up to entry ${id.index}${reason === null ? "" : `: ${reason}`}`, reason !== null);
    }
    const generations = new StateGenerations(
      { directory: directory.stateDirectory, owner },
      snapshots,
      levelHandles,
      jobs,
    );
    const opened = await generations.open();
    if (opened.isSalvageable === true && !(await isContinued(opened.meta.appliedIndex, log, generations))) {
      await generations.close(opened);
      add("state", wrongSum, true);
      add("snapshots", "none that the log continues is usable", true);
      return { others: [], isBeyondRebuild: true };
    }
    for (const warning of opened.warnings) add("state", warning, true);
    if (opened.recordDamage !== undefined)
      add("snapshots", `the newest holds damage, which no start repairs. ${seeSymptom.damagedSnapshot}`, true);
    const { revision } = opened.meta;
    const appliedIndex = Math.max(opened.meta.appliedIndex, opened.damagedAt?.index ?? 0);
    const members = Object.keys(configurationIn(opened.storage)?.members ?? {});
    if (opened.warnings.length === 0) add("state", `entries up to ${appliedIndex} are applied, revision ${revision}`);
    await generations.close(opened);
    if (log !== null && appliedIndex > log.lastIndex)
      add(
        "log",
        `it ends at entry ${log.lastIndex}, and ${appliedIndex} is applied: log and state are from different times`,
        true,
      );
    return { others: members.filter((id) => id !== directory.identity?.nodeId) };
  } catch (cause) {
    add("state", messageOf(cause), true);
    return { others: [] };
  } finally {
    await levelHandles.releaseAll();
    await jobs.close();
  }
}

/** Whether the log continues a state that was rebuilt up to `index`, or else its own snapshot is usable. */
async function isContinued(index: number, log: LogOpened | null, generations: StateGenerations): Promise<boolean> {
  if (log === null || log.snapshot === null || index >= log.logStart.index) return true;
  return (await generations.verifyRecorded(log.snapshot).catch(() => null)) !== null;
}

function adviceFor(nodeId: string, isLogLost: boolean, isDamaged: boolean, others: readonly string[]): string {
  if (!isDamaged) return "nothing is wrong: start the node as it is";
  if (!isLogLost) return "start the node: it rebuilds its state from the intact files";
  if (others.length === 0) return "no other member is known: restore a backup with balsa snapshot restore";
  return `start the node while ${others.join(", ")} run: they resync it. Or: ${replaceAdvice(nodeId)}`;
}

function replaceAdvice(nodeId: string): string {
  return `balsa member replace ${nodeId}, and start it on an empty directory with --join`;
}
