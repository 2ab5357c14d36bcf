/**
 * @module
 * A node's data directory: its layout, its identity, and the errors for a directory that cannot be used.
 *
 *     identity.json  node id, cluster id and incarnation
 *     log/           entries, term and vote
 *     watermark      how far the log was durable
 *     begun          empty; once it exists, a missing watermark means data loss
 *     state/         the state machine, one directory per generation
 *     witness.json   peer records, and the number of this start
 *     vote-hold      with lease reads: how long the node withholds its vote after contact with a leader
 *     snapshots/
 *     recovery/      while `balsa recover` runs: the directory's new contents
 */

import { randomBytes } from "node:crypto";
import { link, open, readdir, readFile, realpath, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { assert } from "../../base/errors/assert.ts";
import { DamageError, StartError, StorageError } from "../../base/errors/balsa-error.ts";
import { isError, messageOf } from "../../base/errors/caught.ts";
import { shellWord } from "../../base/errors/shell-word.ts";
import { isObject } from "../../base/json/object.ts";
import type { Founding, NodeId } from "../../raft/types.ts";
import {
  errorCode,
  makeDirectoryDurably,
  privateFileMode,
  retryWhileBusy,
  syncDirectory,
  syncParents,
  writeFileDurably,
  writeSyncedFile,
} from "../disk/files.ts";
import { encodeWithChecksum, jsonChecksum } from "../log/checksum.ts";
import { requireReadable } from "./readable.ts";
import { unwritableError } from "./unwritable.ts";

const identityVersion = 2;
/** The identity's format version in a directory whose log is still in LevelDB. */
const identityVersionBeforeSegments = 1;
const identityName = "identity.json";
/** Starts the name of the file that `makeDataDirectory` writes and removes again. */
export const probePrefix = ".writable-";
const lostIdentityAdvice =
  "The directory cannot be used without it: move it away, and start the node with --join URL of a member, which resyncs it";

/** A log entry of a cluster. */
export interface ClusterPosition {
  readonly clusterId: string;
  readonly term: number;
  readonly index: number;
}

/** How the directory's node became part of its cluster. Every release's checksum covers all of it, unknown fields too. */
export type NodeOrigin =
  /** After `balsa recover`, `recoveredFrom` is the last entry of the old cluster that the new one includes. */
  | { readonly kind: "bootstrap"; readonly recoveredFrom?: ClusterPosition }
  /** As one of the first voters of a managed cluster. */
  | ({ readonly kind: "found" } & Founding)
  /** `url` is where the node sends its join request, until it is a member. */
  | { readonly kind: "join"; readonly url: string; readonly learner: boolean };

/** Identifies the node that a file belongs to. */
export interface NodeIdentity {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /** Random, one per directory: 32 hexadecimal digits. */
  readonly incarnation: string;
}

/** Identifies the node that a directory belongs to. */
export interface DirectoryIdentity extends NodeIdentity {
  readonly begin: NodeOrigin;
}

/** The real paths of a data directory's parts, whether or not they exist yet. */
export interface DataDirectory {
  readonly path: string;
  readonly logDirectory: string;
  readonly watermarkFile: string;
  readonly stateDirectory: string;
  readonly snapshotDirectory: string;
  readonly voteHoldFile: string;
  /** Null for a new directory: call `writeIdentity` before writing anything else there. */
  readonly identity: DirectoryIdentity | null;
}

export function newIncarnation(): string {
  return randomBytes(16).toString("hex");
}

/**
 * Creates the directory if it is missing, and returns its real path. The path is durable, whichever program created it.
 * Throws `StartError` if it cannot be written to.
 */
export async function makeDataDirectory(path: string): Promise<string> {
  await makeWritable(resolve(path));
  await syncParents(path);
  return await realpath(path);
}

/**
 * Creates the directory if it is missing, and reads its identity.
 *
 * Throws `StartError` if it is not writable, holds another node's data, holds data but no identity, or has an unknown
 * format version. Throws `StorageError` if its identity does not verify.
 */
export async function openDataDirectory(path: string, { nodeId }: { readonly nodeId: NodeId }): Promise<DataDirectory> {
  const root = await makeDataDirectory(path);
  if ((await readIdentity(recoveryPathOf(root))) !== null) {
    throw new StartError(`a recovery of ${root} was interrupted: run balsa recover --data ${shellWord(root)} again`);
  }
  const identity = await readIdentity(root);
  if (identity === null) await rejectOrphanedData(root);
  if (identity !== null && identity.nodeId !== nodeId) {
    const mismatch = `${root} holds the data of node ${identity.nodeId}, not ${nodeId}`;
    throw new StartError(`${mismatch}: give ${nodeId} its own --data directory, or this one to ${identity.nodeId}`);
  }
  return await resolveLayout(root, identity);
}

/**
 * Reads the identity of the directory at this real path; null if it has none yet. Throws `StorageError` if it does not
 * verify.
 */
export async function readIdentity(root: string): Promise<DirectoryIdentity | null> {
  return (await readIdentityFile(root))?.identity ?? null;
}

/**
 * The directory in which `balsa recover` prepares the new contents. While it holds an identity, no node starts on
 * `root`.
 */
export function recoveryPathOf(root: string): string {
  return join(root, "recovery");
}

/** Resolves the paths of all parts of the directory at this real path. */
export async function resolveLayout(root: string, identity: DirectoryIdentity | null): Promise<DataDirectory> {
  return {
    path: root,
    logDirectory: await realPathIn(root, "log"),
    watermarkFile: await realPathIn(root, "watermark"),
    stateDirectory: await realPathIn(root, "state"),
    snapshotDirectory: await realPathIn(root, "snapshots"),
    voteHoldFile: await realPathIn(root, "vote-hold"),
    identity,
  };
}

/** Writes the identity of a new directory. Throws `StartError` if it already has one. Durable when it resolves. */
export async function writeIdentity(directory: DataDirectory, identity: DirectoryIdentity): Promise<void> {
  const file = join(directory.path, identityName);
  const temporary = `${file}.${newIncarnation()}.tmp`;
  await writeSyncedFile(temporary, encodeIdentity(identity));
  try {
    // Unlike a rename, a link never replaces what another process wrote meanwhile.
    await link(temporary, file);
  } catch (cause) {
    if (errorCode(cause) === "EEXIST") throw new StartError(anotherProcessUses(directory.path), { cause });
    throw new StorageError(`cannot write ${file}: ${errorCode(cause)}`, { cause });
  } finally {
    await retryWhileBusy(() => rm(temporary, { force: true }));
  }
  await syncDirectory(directory.path);
}

/** Replaces the directory's identity with that of another member. Durable when it resolves. */
export async function replaceIdentity(directory: DataDirectory, identity: DirectoryIdentity): Promise<void> {
  const version = (await readIdentityFile(directory.path))?.formatVersion; // The version also gives the log's format.
  await writeFileDurably(join(directory.path, identityName), encodeIdentity(identity, version));
}

/** Replaces a missing or damaged identity. `isLevel`: whether the log is still in LevelDB. Durable when it resolves. */
export async function writeLostIdentity(root: string, identity: DirectoryIdentity, isLevel: boolean): Promise<void> {
  const version = isLevel ? identityVersionBeforeSegments : identityVersion;
  await writeFileDurably(join(root, identityName), encodeIdentity(identity, version));
}

/** Whether the directory at this real path still has the LevelDB log of an earlier build. */
export async function hasLevelLog(root: string): Promise<boolean> {
  return (await readIdentityFile(root))?.formatVersion === identityVersionBeforeSegments;
}

/**
 * Records, with one atomic rename, that the log is now in segments. Earlier builds then reject the directory before
 * they open anything.
 */
export async function declareSegments(root: string): Promise<void> {
  const identityFile = await readIdentityFile(root);
  assert(identityFile !== null, "a directory that holds a log has an identity");
  await writeFileDurably(join(root, identityName), encodeIdentity(identityFile.identity));
}

/**
 * The error for a LevelDB that does not open: `StartError` if another process has it open, otherwise `StorageError`.
 */
export function explainOpenFailure(directory: string, error: unknown): StartError | StorageError {
  const cause = isError(error) && error.cause !== undefined ? error.cause : error;
  if (errorCode(cause) === "LEVEL_LOCKED") return new StartError(anotherProcessUses(directory), { cause });
  const text = messageOf(cause);
  return new StorageError(`${directory} cannot be opened: ${text}`, { cause });
}

function anotherProcessUses(path: string): string {
  return `another process uses ${path}`;
}

async function makeWritable(path: string): Promise<void> {
  try {
    await makeDirectoryDurably(path);
    const probe = join(path, probePrefix + newIncarnation());
    await (await open(probe, "wx", privateFileMode)).close();
    await rm(probe);
  } catch (error) {
    const cause = error instanceof StorageError ? error.cause : error;
    throw unwritableError(`${path} is not writable: ${errorCode(cause)}`, cause);
  }
}

/** A part of the directory may be a link to another disk. */
async function realPathIn(root: string, name: string): Promise<string> {
  try {
    return await realpath(join(root, name));
  } catch (error) {
    if (errorCode(error) === "ENOENT") return join(root, name);
    throw new StartError(`${join(root, name)} cannot be used: ${errorCode(error)}`, { cause: error });
  }
}

/** Reads `identity.json`; null if it does not exist. */
async function readIdentityFile(root: string): Promise<IdentityFile | null> {
  const file = join(root, identityName);
  let text: string;
  try {
    text = await readFile(file, "utf8");
  } catch (cause) {
    if (errorCode(cause) === "ENOENT") return null;
    requireReadable(root);
    throw new StorageError(`cannot read ${file}: ${errorCode(cause)}`, { cause });
  }
  return parseIdentity(file, text);
}

/** Rejects a directory that has data but no identity: treating it as new would hide a loss. */
async function rejectOrphanedData(root: string): Promise<void> {
  const orphan = await findDataPart(root);
  if (orphan !== undefined) {
    throw new StartError(`${root} holds ${orphan} but no ${identityName}: its identity is lost. ${lostIdentityAdvice}`);
  }
}

/** The name of any part of a node's data that exists in `root`; undefined if there is none. */
export async function findDataPart(root: string): Promise<string | undefined> {
  const present = await readdir(root);
  return ["log", "watermark", "begun", "state", "snapshots"].find((name) => present.includes(name));
}

interface IdentityFile {
  readonly formatVersion: number;
  readonly identity: DirectoryIdentity;
}

function encodeIdentity(identity: DirectoryIdentity, formatVersion = identityVersion): Buffer {
  const { nodeId, clusterId, incarnation, begin } = identity;
  const contents = { formatVersion, nodeId, clusterId, incarnation, begin };
  return encodeWithChecksum(contents);
}

function parseIdentity(file: string, text: string): IdentityFile {
  const found = parseJsonObject(file, text);
  const { formatVersion, nodeId, clusterId, incarnation, begin } = found;
  const knownVersions = [identityVersion, identityVersionBeforeSegments];
  const isKnown = knownVersions.some((version) => version === formatVersion);
  const verifiesAs = (version: number): boolean =>
    found["checksum"] === jsonChecksum({ formatVersion: version, nodeId, clusterId, incarnation, begin });
  // If the checksum is that of a known version, only the number is damaged.
  if (typeof formatVersion === "number" && !isKnown && !knownVersions.some(verifiesAs)) {
    throw new StartError(`${file} has format version ${formatVersion}, this node reads ${identityVersion}`);
  }
  const isComplete = typeof nodeId === "string" && typeof clusterId === "string" && typeof incarnation === "string";
  if (
    typeof formatVersion !== "number" ||
    !isKnown ||
    !isComplete ||
    !isNodeOrigin(begin) ||
    !verifiesAs(formatVersion)
  ) {
    throw new DamageError(`${file} does not verify: its checksum differs. ${lostIdentityAdvice}`);
  }
  return { formatVersion, identity: { nodeId, clusterId, incarnation, begin } };
}

/** A missing `learner` means a voter: a plain JavaScript program may have left it out. */
function isNodeOrigin(value: unknown): value is NodeOrigin {
  if (!isObject(value) || !("kind" in value)) return false;
  if (value.kind === "bootstrap") return true;
  if (value.kind === "found") return "voters" in value && Array.isArray(value.voters) && "policy" in value;
  return value.kind === "join" && "url" in value && typeof value.url === "string";
}

function parseJsonObject(file: string, text: string): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new DamageError(`${file} does not verify: it is not JSON. ${lostIdentityAdvice}`, { cause });
  }
  if (typeof value !== "object" || value === null) {
    throw new DamageError(`${file} does not verify: it is not an object. ${lostIdentityAdvice}`);
  }
  return value as Readonly<Record<string, unknown>>;
}
