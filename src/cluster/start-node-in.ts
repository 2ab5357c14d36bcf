/**
 * @module
 * Starts a node, possibly one of several in this process: completes its options, opens its directory, determines its
 * identity and starts its threads.
 */

import { stat } from "node:fs/promises";
import type { LinkCuts } from "../actors/runtime/context.ts";
import { isActorThread } from "../actors/runtime/thread.ts";
import { joinSignals } from "../base/async/abort.ts";
import { LostDataError, StartError } from "../base/errors/balsa-error.ts";
import { loggerOf } from "../base/logger.ts";
import { type DataDirectory, makeDataDirectory, openDataDirectory } from "../storage/directory/data-directory.ts";
import type { DirectoryWatch } from "../storage/directory/directory-watch.ts";
import { requireReadable } from "../storage/directory/readable.ts";
import { openModeWarning } from "../storage/disk/files.ts";
import { removeLeftovers } from "./heal/full-disk.ts";
import { heal, withResyncLock } from "./heal/heal.ts";
import { healIdentity } from "./heal/lost-identity.ts";
import { readHealingRecord } from "./heal/record.ts";
import { withRepairStatus } from "./heal/repair-status.ts";
import { removeSetAside } from "./heal/set-aside.ts";
import { readContainerBytes, smallContainerWarning } from "./host/container-memory.ts";
import { claimDirectory } from "./host/directory-claim.ts";
import { newLocalToken } from "./host/local-access.ts";
import { NodeCredentials } from "./host/node-credentials.ts";
import { chooseBounds } from "./host/open-files.ts";
import { requireSupportedByRuntime, requireSyncAllowed } from "./host/runtime.ts";
import { removeDirectory } from "./host/temporary-directory.ts";
import { renewVoteHold } from "./host/vote-hold.ts";
import { identify } from "./join/identify.ts";
import { seedUrlsOf } from "./join/join.ts";
import type { ManagedOptions } from "./join/managed-member.ts";
import { NodeCalls } from "./join/node-calls.ts";
import { addressesOf } from "./options/addresses.ts";
import { healSilenceMs, voteHoldMs } from "./options/defaults.ts";
import { chooseLocalHost } from "./options/local-address.ts";
import { type OptionSyntax, programSyntax } from "./options/option-names.ts";
import type { NodeOptions, StartOptions } from "./options/options.ts";
import { completeOptions } from "./options/start-options.ts";
import { loadLevel } from "./package-files.ts";
import { RunningNode } from "./running-node.ts";

/** The environment in which a node starts. */
export interface NodeEnvironment {
  /** The links that are cut from the start. */
  readonly cuts: LinkCuts;
  /** The number of nodes that share this process and its limits on file descriptors and memory. */
  readonly nodesInProcess: number;
  readonly syntax: OptionSyntax;
  /**
   * Whether an embedding program has the node's client. If so, it retains access while the cluster has no tokens,
   * and the node sets no flag of V8.
   */
  readonly hasProgram: boolean;
  /** The local token. Default: a new random one. */
  readonly localToken?: string | undefined;
  /** Whether it is the node of a single app: it takes no peers, and a 401 names the directory with its token. */
  readonly isPrivate?: boolean;
  /** The file that `nodeToken` was read from. It may be replaced while the node runs. */
  readonly nodeTokenFile?: string | undefined;
  /** Aborts when the process exits, and another thread starts the node again. It releases the directory. */
  readonly abandoned?: AbortSignal;
  /** Set for a node of a managed cluster. Replaces the options `begin` and `peers`. */
  readonly managed?: ManagedOptions;
}

export const singleNodeEnvironment: NodeEnvironment = {
  cuts: { to: [], from: [] },
  nodesInProcess: 1,
  syntax: programSyntax,
  hasProgram: true,
};

/** The caller has validated the options. */
export async function startNodeIn(environment: NodeEnvironment, startOptions: StartOptions): Promise<RunningNode> {
  const { signal } = startOptions;
  signal?.throwIfAborted();
  requireSupportedByRuntime(startOptions);
  requireSyncAllowed();
  requireNotActorThread();
  loadLevel(); // Throws before anything is created if the files or the database are missing.
  const { options, temporary } = await completeOptions(startOptions);
  try {
    const isManaged = environment.managed !== undefined;
    const credentials = await NodeCredentials.read(options, { admitsAnyNode: isManaged });
    const calls = new NodeCalls(credentials, options.nodeToken, environment.nodeTokenFile, { keepAlive: isManaged });
    return await startLocked({ options, environment, credentials, calls, temporary });
  } catch (cause) {
    if (temporary) await removeDirectory(options.data);
    signal?.throwIfAborted();
    throw cause;
  }
}

interface StartContext {
  readonly options: NodeOptions;
  readonly environment: NodeEnvironment;
  readonly credentials: NodeCredentials;
  readonly calls: NodeCalls;
  /** Whether the directory is removed when the node stops. */
  readonly temporary: boolean;
  readonly directoryWatch: DirectoryWatch;
}

/** Holds the directory's lock from before the first read until the node has stopped. */
async function startLocked(start: Omit<StartContext, "directoryWatch">): Promise<RunningNode> {
  const { id, data } = start.options;
  const root = await makeDataDirectory(data);
  const openMode = openModeWarning(`the data directory ${root}`, await stat(root));
  const { weakness, watch, release } = await claimDirectory(root, id, start.environment.abandoned);
  await removeLeftovers(root);
  // A start may wait for its cluster, and then writes or deletes files.
  const cancellation = joinSignals([start.options.signal, watch.replaced]);
  const options = { ...start.options, signal: cancellation.signal };
  const node = await startWithResync({ ...start, options, directoryWatch: watch })
    .catch((cause: unknown) => {
      release();
      watch.replaced.throwIfAborted();
      throw cause;
    })
    .finally(cancellation.release);
  node.closed.then(release, release);
  // After the start, so that a rejected start is still reported in one line.
  const log = loggerOf(start.options.log);
  if (openMode !== null) log.warn(openMode);
  const smallContainer = smallContainerWarning(readContainerBytes());
  if (smallContainer !== null) log.warn(smallContainer);
  if (weakness !== null && !start.temporary)
    log.warn(`${root} is not fully protected against a node in another container: ${weakness}`);
  return node;
}

/** Resyncs a directory that has lost data: before startup if the loss is recorded, or when startup detects it. */
async function startWithResync(start: StartContext): Promise<RunningNode> {
  const { options, credentials, calls } = start;
  const isEmptied = await withRepairStatus(options, credentials, (repairOptions) => healIdentity(repairOptions, calls));
  const directory = await openDataDirectory(options.data, { nodeId: options.id });
  const { loss, divergence } = await readHealingRecord(directory.path);
  if (divergence !== undefined) throw new StartError(divergence);
  try {
    if (loss !== null && options.heal) throw new LostDataError(loss);
    const node = await startActors(directory, start);
    if (isEmptied) removeWhenReady(node, directory);
    return node;
  } catch (cause) {
    requireReadable(directory.path); // Files that belong to another user are unreadable, not lost.
    if (!(cause instanceof LostDataError)) throw cause;
    await withRepairStatus(options, credentials, (repairOptions) =>
      resync(directory, cause, { ...start, options: repairOptions }),
    );
  }
  const emptied = await openDataDirectory(options.data, { nodeId: options.id });
  const node = await startActors(emptied, start);
  removeWhenReady(node, emptied);
  return node;
}

/** Removes the damaged files once the node is ready. They remain if it stops first. */
function removeWhenReady(node: RunningNode, directory: DataDirectory): void {
  node.publishResync();
  node
    .ready()
    .then(() => removeSetAside(directory))
    .catch(() => undefined);
}

async function resync(
  directory: DataDirectory,
  { message }: LostDataError,
  { options, calls, environment }: StartContext,
): Promise<void> {
  const { heal: mayHeal, signal, preloads } = options;
  const peers = [...(options.peers ?? environment.managed?.peerUrls() ?? []), ...seedUrlsOf(options.begin)];
  if (!mayHeal) throw new StartError(`${message}. Without --no-heal (heal: false) its cluster would resync it`);
  const log = loggerOf(options.log);
  await withResyncLock(directory, () =>
    heal(directory, message, { calls, peers, log, signal, preloads, silenceMs: healSilenceMs(options) }),
  );
}

async function startActors(
  directory: DataDirectory,
  { options, environment, credentials, calls, temporary, directoryWatch }: StartContext,
): Promise<RunningNode> {
  const { signal } = options;
  // Imported lazily: most nodes have no schedule.
  const schedule = options.backups === undefined ? null : await import("./backup/backup-schedule.ts");
  const addresses = addressesOf(options);
  await chooseLocalHost([addresses.httpListen, addresses.etcdListen]);
  const { syntax, managed } = environment;
  const { begin, ...identity } = await identify(directory, options, syntax, calls, managed?.identity);
  await renewVoteHold(directory.voteHoldFile, voteHoldMs(options));
  signal?.throwIfAborted();
  // Each port for clients may fill up, so a second one takes a node's share of the descriptors.
  const ports = addresses.etcdListen === undefined ? 1 : 2;
  const connections = chooseBounds(environment.nodesInProcess * ports, loggerOf(options.log));
  const containerBytes = readContainerBytes();
  const files = { directory, directoryWatch };
  const node = new RunningNode(
    { ...environment, ...files, options, addresses, identity, begin, connections, containerBytes, credentials, calls },
    { isTemporary: temporary, localToken: environment.localToken ?? newLocalToken() },
  );
  await node.start(environment.cuts, signal, managed);
  if (options.backups !== undefined) schedule?.scheduleBackups(node, options.backups, loggerOf(options.log));
  return node;
}

/** Node.js loads `--import` and `--require` modules on every thread, so a node started there would recurse forever. */
function requireNotActorThread(): void {
  if (!isActorThread()) return;
  throw new StartError(
    "a module that node was given with --import or --require starts a Balsa node, and is loaded on that node's threads " +
      "too. Start it only where isMainThread of node:worker_threads is true",
  );
}
