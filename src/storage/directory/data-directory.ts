/**
 * @module
 * A node's directory: what lies where in it, whose it is, and what is said when it cannot be used.
 *
 *     identity.json  who the node is
 *     log/           entries, term and vote
 *     watermark      how far the log was durable
 *     begun          empty: from here on a missing watermark is a loss
 *     state/         the state machine, a directory a generation
 *     witness.json   what it remembers of the other members' disks, and which start this is
 *     vote-hold      with lease reads: how long its processes keep a promise to a leader
 *     snapshots/
 *     recovery/      while `balsa recover` runs: what the directory will begin anew with
 */

import { randomBytes } from "node:crypto";
import { link, open, readdir, readFile, realpath, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { assert } from "../../base/errors/assert.ts";
import { StartError, StorageError } from "../../base/errors/balsa-error.ts";
import { isError, messageOf } from "../../base/errors/caught.ts";
import type { NodeId } from "../../raft/types.ts";
import {
  errorCode,
  makeDirectoryDurably,
  privateFileMode,
  syncDirectory,
  writeFileDurably,
  writeSyncedFile,
} from "../disk/files.ts";
import { checksum } from "../log/record.ts";
import { requireReadable } from "./readable.ts";

const identityVersion = 2;
/** The same, of a directory whose log is still LevelDB's. */
const identityVersionBeforeSegments = 1;
const identityName = "identity.json";
const withoutIdentity =
  "The directory cannot be used without it: move it away, and start the node with --join URL of a member, which refills it";

/** How the node that owns a directory became part of its cluster. */
export type Beginning =
  | { readonly kind: "bootstrap" }
  /** `url` is where it asks to be taken in, until it has been. */
  | { readonly kind: "join"; readonly url: string; readonly learner: boolean };

/** Whose a file is. */
export interface NodeIdentity {
  readonly nodeId: NodeId;
  readonly clusterId: string;
  /** Random, one per directory: 32 hexadecimal digits. */
  readonly incarnation: string;
}

/** Whose a directory is. */
export interface DirectoryIdentity extends NodeIdentity {
  readonly begin: Beginning;
}

/** Real paths, whether there is something yet or not. */
export interface DataDirectory {
  readonly path: string;
  readonly logDirectory: string;
  readonly watermarkFile: string;
  readonly stateDirectory: string;
  readonly snapshotDirectory: string;
  readonly voteHoldFile: string;
  /** Null on a new directory: `writeIdentity` comes next, before anything else is put there. */
  readonly identity: DirectoryIdentity | null;
}

export function newIncarnation(): string {
  return randomBytes(16).toString("hex");
}

/** Creates the directory if it is missing, and returns its real path. Throws `StartError` if it cannot be written to. */
export async function makeDataDirectory(path: string): Promise<string> {
  await makeWritable(resolve(path));
  return await realpath(path);
}

/**
 * Makes the directory when it is missing, and reads whose it is.
 *
 * Throws `StartError` if it cannot be written to, holds another node's data, holds data but no identity, or has a format of
 * another version. Throws `StorageError` if its identity does not verify.
 */
export async function openDataDirectory(path: string, { nodeId }: { readonly nodeId: NodeId }): Promise<DataDirectory> {
  const root = await makeDataDirectory(path);
  if ((await readIdentity(recoveryIn(root))) !== null) {
    throw new StartError(`a recovery of ${root} was interrupted: run balsa recover --data ${root} again`);
  }
  const identity = await readIdentity(root);
  if (identity === null) await refuseOrphans(root);
  if (identity !== null && identity.nodeId !== nodeId) {
    const mismatch = `${root} holds the data of node ${identity.nodeId}, not ${nodeId}`;
    throw new StartError(`${mismatch}: give ${nodeId} its own --data directory, or this one to ${identity.nodeId}`);
  }
  return await layOut(root, identity);
}

/** Whose the directory of this real path is; null when that is not decided yet. Throws `StorageError` if it does not verify. */
export async function readIdentity(root: string): Promise<DirectoryIdentity | null> {
  return (await readOwner(root))?.identity ?? null;
}

/** Where `balsa recover` prepares a new beginning. From the moment when an identity is there, no node starts on `root`. */
export function recoveryIn(root: string): string {
  return join(root, "recovery");
}

/** What lies where in the directory of this real path. */
export async function layOut(root: string, identity: DirectoryIdentity | null): Promise<DataDirectory> {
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

/** Gives a new directory its owner, once: `StartError` when it has one already. Durable when it resolves. */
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
    await rm(temporary, { force: true });
  }
  await syncDirectory(directory.path);
}

/** Makes another member of the directory's owner. Durable when it resolves. */
export async function replaceIdentity(directory: DataDirectory, identity: DirectoryIdentity): Promise<void> {
  const version = (await readOwner(directory.path))?.formatVersion; // Which says how its log is kept.
  await writeFileDurably(join(directory.path, identityName), encodeIdentity(identity, version));
}

/** In place of one that is missing or damaged. `isLevel`: whether the log is still LevelDB's. Durable when it resolves. */
export async function writeLostIdentity(root: string, identity: DirectoryIdentity, isLevel: boolean): Promise<void> {
  const version = isLevel ? identityVersionBeforeSegments : identityVersion;
  await writeFileDurably(join(root, identityName), encodeIdentity(identity, version));
}

/** Whether the log in the directory of this real path is still LevelDB's, of an earlier build. */
export async function hasLevelLog(root: string): Promise<boolean> {
  return (await readOwner(root))?.formatVersion === identityVersionBeforeSegments;
}

/** From now on it is in segments. One rename says so; earlier builds refuse the directory by it before they open anything. */
export async function declareSegments(root: string): Promise<void> {
  const owner = await readOwner(root);
  assert(owner !== null, "a directory that holds a log has an owner");
  await writeFileDurably(join(root, identityName), encodeIdentity(owner.identity));
}

/** What to throw when LevelDB does not open: `StartError` when another process has it, else `StorageError`. */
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
    const probe = join(path, `.writable-${newIncarnation()}`);
    await (await open(probe, "wx", privateFileMode)).close();
    await rm(probe);
  } catch (error) {
    const cause = error instanceof StorageError ? error.cause : error;
    throw new StartError(`${path} is not writable: ${errorCode(cause)}`, { cause });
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

/** Null when there is none yet. */
async function readOwner(root: string): Promise<Owner | null> {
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

/** Data without an owner: to take the directory for a new one would hide a loss. */
async function refuseOrphans(root: string): Promise<void> {
  const orphan = await orphanIn(root);
  if (orphan !== undefined) {
    throw new StartError(`${root} holds ${orphan} but no ${identityName}: its identity is lost. ${withoutIdentity}`);
  }
}

/** A part of a node's data that is there; undefined when there is none. */
export async function orphanIn(root: string): Promise<string | undefined> {
  const present = await readdir(root);
  return ["log", "watermark", "begun", "state", "snapshots"].find((name) => present.includes(name));
}

interface Owner {
  readonly formatVersion: number;
  readonly identity: DirectoryIdentity;
}

function encodeIdentity(identity: DirectoryIdentity, formatVersion = identityVersion): Buffer {
  const { nodeId, clusterId, incarnation, begin } = identity;
  const contents = { formatVersion, nodeId, clusterId, incarnation, begin };
  const whole = { ...contents, checksum: checksumOf(contents) };
  return Buffer.from(`${JSON.stringify(whole, null, 2)}\n`);
}

function parseIdentity(file: string, text: string): Owner {
  const found = parseJsonObject(file, text);
  const { formatVersion, nodeId, clusterId, incarnation, begin } = found;
  const known = [identityVersion, identityVersionBeforeSegments];
  const isKnown = known.some((version) => version === formatVersion);
  const verifiesAs = (version: number): boolean =>
    found["checksum"] === checksumOf({ formatVersion: version, nodeId, clusterId, incarnation, begin });
  // If the checksum is that of a known version, only the number is damaged.
  if (typeof formatVersion === "number" && !isKnown && !known.some(verifiesAs)) {
    throw new StartError(`${file} has format version ${formatVersion}, this node reads ${identityVersion}`);
  }
  const isWhole = typeof nodeId === "string" && typeof clusterId === "string" && typeof incarnation === "string";
  if (typeof formatVersion !== "number" || !isKnown || !isWhole || !isBeginning(begin) || !verifiesAs(formatVersion)) {
    throw new StorageError(`${file} does not verify: its checksum differs. ${withoutIdentity}`);
  }
  return { formatVersion, identity: { nodeId, clusterId, incarnation, begin } };
}

/** `learner` is absent where a plain JavaScript program left it out: a voter. */
function isBeginning(value: unknown): value is Beginning {
  if (typeof value !== "object" || value === null || !("kind" in value)) return false;
  if (value.kind === "bootstrap") return true;
  return value.kind === "join" && "url" in value && typeof value.url === "string";
}

function parseJsonObject(file: string, text: string): Readonly<Record<string, unknown>> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (cause) {
    throw new StorageError(`${file} does not verify: it is not JSON. ${withoutIdentity}`, { cause });
  }
  if (typeof value !== "object" || value === null) {
    throw new StorageError(`${file} does not verify: it is not an object. ${withoutIdentity}`);
  }
  return value as Readonly<Record<string, unknown>>;
}

function checksumOf(contents: object): string {
  return checksum(JSON.stringify(contents)).toString("hex");
}
