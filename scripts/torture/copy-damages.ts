/**
 * @module
 * Damage from restores and mix-ups: an older copy, another node's data, two nodes with one id, an empty directory.
 */

import { cpSync, existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { sleep } from "../../src/base/async/timer.ts";
import { freePorts } from "../stage/ports.ts";
import type { Damage, Inflicted, Scene } from "./scene.ts";
import type { SupervisedNode } from "./supervised-node.ts";

/** The age of the older copy. Writes continue during this time. */
const olderByMs = 1_000;
/** Long enough for nodes with lost data to elect a leader among themselves. */
const aloneMs = 8_000;
const twiceMs = 5_000;
const crashesMax = 2;
/** A resync starts about ten election timeouts after startup. */
const crashWithinMs = 14_000;

export function removeAll(directory: string): string {
  for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true });
  return "everything";
}

/** `part` is the part of the data directory to roll back. */
export function olderCopy(part: "." | "log" | "state"): Damage["inflict"] {
  return async (scene) => {
    const { node } = scene;
    const copy = await copyOf(scene, node);
    await sleep(olderByMs);
    await node.staged.kill();
    restoreCopy(copy, node, part);
    node.start();
    return { what: `${olderByMs / 1_000} s old`, hit: [node] };
  };
}

/**
 * Only the leader and this node have some acknowledged writes. Then this node is rolled back while the leader is down.
 * `others` sets whether the lagging nodes have more than the old copy.
 */
export function olderCopyAmongLaggards(others: "know more" | "know less"): Damage["inflict"] {
  return async (scene) => {
    const leader = await scene.leader();
    const node = scene.node === leader ? (scene.others[0] ?? leader) : scene.node;
    const rest = scene.nodes.filter((other) => other !== leader && other !== node);
    const behind = rest.slice(0, Math.floor(scene.nodes.length / 2));
    const stopped = [leader, ...rest.filter((other) => !behind.includes(other))];
    const fallBehind = (): Promise<unknown> => Promise.all(behind.map(({ staged }) => staged.kill()));
    if (others === "know less") await fallBehind();
    const copy = await copyOf(scene, node, stopped);
    await sleep(olderByMs);
    if (others === "know more") await fallBehind();
    await sleep(olderByMs);
    await Promise.all([node, ...stopped].map(({ staged }) => staged.kill()));
    restoreCopy(copy, node, ".");
    for (const one of [node, ...behind]) one.start();
    await scene.keepFor(aloneMs, [node, ...behind]);
    for (const one of stopped) one.start();
    return { what: `${leader.id} away for ${aloneMs / 1_000} s`, hit: [node, ...behind, ...stopped] };
  };
}

export async function directoryOfAnotherNode(scene: Scene): Promise<Inflicted> {
  const { node, random } = scene;
  const other = random.pick(scene.others);
  const copy = await copyOf(scene, other);
  return await swap(node, copy, `that of ${other.id}`);
}

/** Uses the directory of a node with the same id from a stopped cluster of the same size. */
export async function directoryOfAnotherCluster({ stage, node, nodes }: Scene): Promise<Inflicted> {
  const foreignNodes = await stage.cluster(nodes.length);
  const foreignNode = foreignNodes.find(({ id }) => id === node.id) ?? foreignNodes[0];
  await Promise.all(foreignNodes.map((one) => one.kill()));
  const copy = `${node.staged.data}.copy`;
  cpSync(foreignNode?.data ?? "", copy, { recursive: true });
  return await swap(node, copy, "of a cluster that does not run");
}

/** Starts a second node with the same id on a copy of the directory, while the first one runs. */
export async function twoAtOnce(scene: Scene): Promise<Inflicted> {
  const { stage, node } = scene;
  const copy = await copyOf(scene, node);
  const [http = 0, raft = 0] = await freePorts(2);
  const addresses = ["--http", `127.0.0.1:${http}`, "--raft", `127.0.0.1:${raft}`];
  const args = ["--id", node.id, "--data", copy, "--log-level", "warn", ...addresses, ...node.args];
  const second = stage.spawn({ id: node.id, args, onLog: () => undefined });
  await scene.keepFor(twiceMs);
  const what = second.running ? "the second ran until it was killed" : `the second ended: ${second.lastLog}`;
  second.signal("SIGKILL");
  await second.ended;
  rmSync(copy, { recursive: true });
  return { what, hit: [node] };
}

/** Deletes the node's log, then kills the node at random times during its resync. */
export async function crashWhileHealing(scene: Scene): Promise<Inflicted> {
  const { node, random } = scene;
  await node.staged.kill();
  rmSync(join(node.staged.data, "log"), { recursive: true });
  node.start();
  const after: string[] = [];
  while (after.length < crashesMax) {
    const ms = random.below(crashWithinMs);
    await sleep(ms);
    await node.staged.kill();
    after.push(`${ms} ms`);
    node.startAsIs();
  }
  return { what: `killed after ${after.join(", then after ")}`, hit: [node] };
}

/** Stops the node and copies its directory. Resolves when the node has restarted and is a voter again. */
async function copyOf(scene: Scene, node: SupervisedNode, observers?: readonly SupervisedNode[]): Promise<string> {
  const copy = `${node.staged.data}.copy`;
  await node.staged.kill();
  cpSync(node.staged.data, copy, { recursive: true });
  node.start();
  await scene.awaitVote(node, observers);
  return copy;
}

function restoreCopy(copy: string, { staged }: SupervisedNode, part: string): void {
  rmSync(join(staged.data, part === "." ? "" : part), { recursive: true });
  renameSync(part === "." ? copy : join(copy, part), join(staged.data, part === "." ? "" : part));
  rmSync(copy, { recursive: true, force: true });
}

/** Swaps in a wrong directory. The correct one is saved for the repair. */
async function swap(node: SupervisedNode, wrong: string, what: string): Promise<Inflicted> {
  const { data } = node.staged;
  const original = `${data}.right`;
  await node.staged.kill();
  renameSync(data, original);
  cpSync(wrong, data, { recursive: true });
  rmSync(wrong, { recursive: true });
  node.start();
  const repair = (): void => {
    if (!existsSync(original)) return;
    rmSync(data, { recursive: true, force: true });
    renameSync(original, data);
  };
  return { what, hit: [node], repair, repairTrigger: /wrongCluster/ };
}
