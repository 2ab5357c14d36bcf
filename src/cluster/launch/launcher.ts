/**
 * @module
 * The launcher: runs several nodes as local processes, with their output in one terminal.
 */

import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { type Address, formatAddress } from "../../base/address/address.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { isError, messageOf } from "../../base/errors/caught.ts";
import { openDataDirectory } from "../../storage/directory/data-directory.ts";
import { type AppliedMembership, readMembership } from "../heal/known-members.ts";
import { withStoppedNode } from "../host/directory-claim.ts";
import { Fleet, joinArgs, type NodePlan } from "./fleet.ts";
import type { LauncherLog } from "./launcher-log.ts";
import { Faults } from "./playground/faults.ts";
import { PlaygroundServer } from "./playground/server.ts";
import { onStopSignal } from "./stop-signal.ts";

export interface LaunchOptions {
  readonly nodes: number;
  readonly httpPort: number;
  readonly raftPort: number;
  /** The first node's address for etcd's clients. The others take the following ports. */
  readonly etcd?: Address | undefined;
  /** The parent directory of the nodes' data directories, which are named after the nodes. */
  readonly data: string;
  readonly leaseReads: boolean;
  readonly logLevel: string;
  /** The format of the nodes' log lines. */
  readonly logFormat: string;
  /** Where the lines of the nodes and of the launcher go. */
  readonly log: LauncherLog;
  /** A config file for every node. The launcher's own flags take precedence. */
  readonly config: string | undefined;
  /** The scheme of the nodes' HTTP ports. */
  readonly scheme: "http" | "https";
  /** Whether the ports for etcd's clients require a certificate, and so TLS, whatever `scheme` is. */
  readonly hasEtcdClientCa?: boolean;
  /** The curl command for the example that is printed. Undefined for a cluster with a secret, which curl cannot use. */
  readonly curl: string | undefined;
  /** Whether the nodes serve the web console. */
  readonly ui: boolean;
  /** Whether the launcher serves the console, with routes that kill, pause and partition the nodes. */
  readonly playground: boolean;
}

/**
 * Resolves with the exit code 0 after a signal. Throws a StartError when it cannot start, or when no node is left and no
 * playground could restart one.
 */
export async function launch(options: LaunchOptions): Promise<number> {
  const plans = await planMembers(options);
  await requireFreePorts(plans);
  const fleet = new Fleet(commonArgs(options), options.log);
  fleet.env = { BALSA_PARENT_NODES: String(plans.length) };
  fleet.hasPlayground = options.playground;
  const signalled = onSignal(fleet, options.log);
  warnIfEven(plans.length, options.log);
  const playground = options.playground ? new PlaygroundServer(new Faults(plans, fleet, options.log)) : undefined;
  try {
    const playgroundUrl = await playground?.listen();
    if (playgroundUrl !== undefined)
      fleet.env = { ...fleet.env, BALSA_FAULTS: "ipc", BALSA_PARENT_CONSOLE: playgroundUrl };
    if ((await Promise.race([startAll(plans, fleet), signalled])) !== undefined) return 0;
    announce(plans, options, playgroundUrl);
    if (playground !== undefined) await signalled;
    else
      await Promise.race([signalled, fleet.allEnded().then(() => Promise.reject(new StartError("no node is left")))]);
    return 0;
  } finally {
    playground?.close();
    await fleet.stop();
  }
}

function commonArgs({ logLevel, logFormat, leaseReads, ui, config }: LaunchOptions): readonly string[] {
  return [
    ...["--log-level", logLevel, "--log-format", logFormat],
    ...(leaseReads ? ["--lease-reads"] : []),
    ...(ui ? [] : ["--no-ui"]),
    ...(config === undefined ? [] : ["--config", config]),
  ];
}

/** The nodes to start. A removed node is left out, because it would never be ready. */
async function planMembers(options: LaunchOptions): Promise<readonly NodePlan[]> {
  const { data, log } = options;
  const [wanted, absent] = [plan(options), leftOut(options)];
  const removed = await findRemoved(data, [...wanted.filter(({ used }) => used).map(({ id }) => id), ...absent]);
  const plans = wanted.filter(({ id }) => !removed.includes(id));
  const absentMembers = absent.filter((id) => !removed.includes(id));
  requireMajority(plans, absentMembers, log);
  for (const { id, directory } of wanted) {
    if (!removed.includes(id)) continue;
    log.write("warn", `${id} was removed from the cluster, and is not started. Delete ${directory} to add it again`);
  }
  return plans;
}

function plan(options: LaunchOptions): readonly NodePlan[] {
  return Array.from({ length: options.nodes }, (_, at) => {
    const id = `n${at + 1}`;
    const directory = join(options.data, id);
    return {
      id,
      url: `${options.scheme}://127.0.0.1:${options.httpPort + at}`,
      directory,
      httpPort: options.httpPort + at,
      raftPort: options.raftPort + at,
      etcd: options.etcd && { ...options.etcd, port: options.etcd.port + at },
      used: isUsed(directory),
    };
  });
}

/** The nodes that have data in this directory but are not being started. */
function leftOut({ data, nodes }: LaunchOptions): readonly string[] {
  const ids = readdirIfThere(data).filter((name) => /^n[1-9]\d*$/.test(name) && Number(name.slice(1)) > nodes);
  return ids.filter((id) => isUsed(join(data, id))).sort((a, b) => Number(a.slice(1)) - Number(b.slice(1)));
}

/**
 * A node that is not started is still a member, and counts in every quorum. Throws a StartError if the started nodes
 * could never elect a leader; otherwise logs a warning.
 */
function requireMajority(plans: readonly NodePlan[], absent: readonly string[], log: LauncherLog): void {
  if (absent.length === 0) return;
  const used = plans.filter((node) => node.used).length;
  const total = used + absent.length;
  const names = absent.join(", ");
  const highest = Math.max(...absent.map((id) => Number(id.slice(1))));
  if (used * 2 <= total) {
    throw new StartError(
      `${total} nodes have data in this directory, and ${used} of them are not a majority: they could not elect a leader. ` +
        `Start all with --nodes ${highest}; remove ${names} as members while all run, if you want fewer`,
    );
  }
  const [has, is, each] = absent.length === 1 ? ["has", "is", "it"] : ["have", "are", "each"];
  log.write(
    "warn",
    `${names} ${has} data in this directory and ${is} not started: unless removed, ${each} counts as a member that is ` +
      `down. --nodes ${highest} starts all`,
  );
}

function warnIfEven(nodes: number, log: LauncherLog): void {
  if (nodes % 2 === 1) return;
  const survives = nodes / 2 - 1;
  const fewer = nodes === 2 ? "1 does" : `${nodes - 1} do`;
  const why = "an odd number costs less and is as safe";
  log.write("warn", `${nodes} nodes survive the loss of ${survives}, as ${fewer}: ${why}`);
}

function isUsed(directory: string): boolean {
  return readdirIfThere(directory).length > 0;
}

/** Empty when there is no such directory. */
function readdirIfThere(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch (cause) {
    if (isError(cause) && "code" in cause && cause.code === "ENOENT") return [];
    throw new StartError(`${directory} cannot be read: ${messageOf(cause)}`, { cause });
  }
}

async function requireFreePorts(plans: readonly NodePlan[]): Promise<void> {
  for (const { httpPort, raftPort, etcd } of plans) {
    await requireFreePort(httpPort, "--http-port");
    await requireFreePort(raftPort, "--raft-port");
    if (etcd !== undefined) await requireFreePort(etcd.port, "--etcd-port");
  }
}

async function requireFreePort(port: number, flag: string): Promise<void> {
  const probe = createServer();
  await once(probe.listen(port, "127.0.0.1"), "listening").catch((cause: NodeJS.ErrnoException) => {
    const why = cause.code === "EADDRINUSE" ? "is in use" : `cannot be used (${cause.message})`;
    throw new StartError(`port ${port} ${why}; nothing was started. Choose other ports with ${flag}`, { cause });
  });
  await once(probe.close(), "close");
}

/**
 * Nodes with data need each other for a quorum, so they start together, and new nodes join through one of them. If all
 * are new, the first bootstraps the cluster.
 */
async function startAll(plans: readonly NodePlan[], fleet: Fleet): Promise<undefined> {
  const used = plans.filter((node) => node.used);
  const firstNodes = used.length > 0 ? used : plans.slice(0, 1);
  const seed = firstNodes[0];
  // The ports may have changed since the last run, so each node gets the others' current addresses.
  const peersOf = (node: NodePlan): readonly string[] =>
    used.filter((other) => other !== node).flatMap((other) => ["--peer", other.url]);
  await fleet.start(firstNodes, (node) => [...(node === seed ? ["--bootstrap"] : joinArgs(seed)), ...peersOf(node)]);
  await fleet.start(
    plans.filter((node) => !firstNodes.includes(node)),
    () => joinArgs(seed),
  );
  return undefined;
}

function announce(
  plans: readonly NodePlan[],
  { curl, scheme, hasEtcdClientCa, ui }: LaunchOptions,
  playgroundUrl?: string,
): void {
  const urls = plans.map(({ url }) => url);
  const first = urls[0] ?? "";
  const last = urls.at(-1) ?? "";
  process.stdout.write(`cluster ready ${urls.join(" ")}\n`);
  const etcdScheme = hasEtcdClientCa === true ? "https" : scheme;
  const etcdUrls = plans.flatMap(({ etcd }) => (etcd === undefined ? [] : `${etcdScheme}://${formatAddress(etcd)}`));
  if (etcdUrls.length > 0) process.stdout.write(`etcd endpoints ${etcdUrls.join(",")}\n`);
  if (ui) process.stdout.write(`console ${first}/ui\n`);
  if (playgroundUrl !== undefined) process.stdout.write(`playground ${playgroundUrl}#/playground\n`);
  const example =
    curl === undefined
      ? `balsa put a hello --endpoints ${first} && balsa get a --endpoints ${last}`
      : `${curl} -X PUT --data-binary hello ${first}/key/a && ${curl} ${last}/key/a`;
  process.stdout.write(`try it: ${example}\n`);
}

/**
 * Resolves at the first stop signal. A second one kills the nodes and exits immediately. SIGUSR2, which changes the log
 * level, is forwarded to the nodes.
 */
function onSignal(fleet: Fleet, log: LauncherLog): Promise<NodeJS.Signals> {
  process.on("SIGUSR2", () => fleet.signal("SIGUSR2"));
  return new Promise((resolve) => {
    onStopSignal({
      stop: (signal) => {
        log.write("info", `${signal}: ending all nodes`);
        resolve(signal);
      },
      stopAtOnce: (signal) => {
        log.write("error", `second ${signal}: ending at once`);
        fleet.signal("SIGKILL"); // A hung node would not notice that its parent has exited.
        process.exit(1);
      },
    });
  });
}

interface StoppedNode extends AppliedMembership {
  readonly id: string;
  readonly clusterId: string;
}

/**
 * Finds the launcher's nodes that were removed from their cluster, and still have a directory.
 *
 * Returns those of the nodes under `data` that the most recent member of their cluster does not list. A node's own state
 * proves nothing: it may have missed its removal, or the others may still need its vote to learn of it.
 */
async function findRemoved(data: string, ids: readonly string[]): Promise<readonly string[]> {
  if (ids.length < 2) return [];
  const nodes = (await Promise.all(ids.map((id) => readNode(join(data, id), id)))).filter((node) => node !== null);
  const members = nodes.filter((node) => lists(node, node.id)).sort((a, b) => b.appliedIndex - a.appliedIndex);
  return nodes.flatMap(({ id, clusterId }) => {
    const latest = members.find((member) => member.clusterId === clusterId);
    return latest === undefined || lists(latest, id) ? [] : [id];
  });
}

function lists({ members }: StoppedNode, id: string): boolean {
  return Object.hasOwn(members, id);
}

/** Null if the node has not joined yet, or its directory is damaged or in use. The node reports that when it starts. */
function readNode(directory: string, id: string): Promise<StoppedNode | null> {
  return withStoppedNode(directory, async (root) => {
    const { identity, stateDirectory } = await openDataDirectory(root, { nodeId: id });
    if (identity === null) return null;
    const membership = await readMembership(stateDirectory);
    return membership && { ...membership, id, clusterId: identity.clusterId };
  }).catch(() => null);
}
