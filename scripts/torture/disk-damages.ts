/**
 * @module
 * Disk faults under running nodes: disks that fill up, fail, hang or lose power.
 */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { sleep } from "../../src/base/async/timer.ts";
import { runSync } from "../stage/child.ts";
import type { Faults } from "./disk-faults.ts";
import { fileGroups, kindOf, pickFile } from "./file-damages.ts";
import type { Damage, Inflicted, Scene } from "./scene.ts";
import type { SupervisedNode } from "./supervised-node.ts";

const lastsMs = 5_000;

export async function fullDisk(scene: Scene): Promise<Inflicted> {
  return await fill(scene, [scene.node]);
}

export async function fullDisks(scene: Scene): Promise<Inflicted> {
  return await fill(scene, scene.nodes);
}

async function fill(scene: Scene, nodes: readonly SupervisedNode[]): Promise<Inflicted> {
  for (const { disk } of nodes) disk?.fill();
  await scene.keepFor(lastsMs, nodes);
  for (const { disk } of nodes) disk?.free();
  return { what: `for ${lastsMs / 1_000} s`, hit: nodes };
}

/** The disk stays read-only until a simulated reboot. */
export async function readOnlyDisk(scene: Scene): Promise<Inflicted> {
  const { node } = scene;
  node.disk?.becomeReadOnly();
  await scene.keepFor(lastsMs);
  await node.staged.kill();
  await node.disk?.remount();
  node.start();
  return { what: `for ${lastsMs / 1_000} s`, hit: [node] };
}

/** Lowers the file descriptor limit. Files that are open stay open. */
export async function noFilesLeft(scene: Scene): Promise<Inflicted> {
  const { node } = scene;
  const { pid } = node.staged.process;
  const open = readdirSync(`/proc/${pid}/fd`).length;
  const limit = (soft: string): void => {
    // The process may have exited.
    if (node.staged.process.pid === pid && node.isRunning) {
      runSync("prlimit", "--pid", `${pid}`, `--nofile=${soft}:`);
    }
  };
  limit(`${open}`);
  await scene.keepFor(lastsMs);
  limit("1024");
  return { what: `for ${lastsMs / 1_000} s, with ${open} open`, hit: [node] };
}

export function failingDisk(faults: Faults): Damage["inflict"] {
  return async (scene) => {
    const { node } = scene;
    const what = node === (await scene.leader()) ? "the leader's" : "a follower's";
    node.faults?.set(faults);
    await scene.keepFor(lastsMs);
    node.faults?.set({});
    return { what, hit: [node] };
  };
}

/** Fails the calls on one kind of file of the state. If the running node makes none, it is restarted. */
export function failingStateFiles(calls: "reads" | "writes and syncs"): Damage["inflict"] {
  return async (scene) => {
    const { node, random, picker } = scene;
    const kind = kindOf(pickFile(calls, node.staged.data, random, picker, fileGroups.state));
    const pattern = join(node.staged.data, kind.replaceAll("#", "[0-9]*"));
    node.faults?.set(calls === "reads" ? { reads: -1, pattern } : { writes: -1, syncs: -1, pattern });
    await scene.keepFor(lastsMs / 2);
    if (node.faults?.failedCalls === 0) await node.staged.kill();
    await scene.keepFor(lastsMs / 2);
    const failed = node.faults?.failedCalls ?? 0;
    node.faults?.set({});
    return { what: `${kind}: ${failed} calls failed`, hit: [node], fileKind: failed > 0 ? kind : undefined };
  };
}

export function powerCut(of: "one" | "all"): Damage["inflict"] {
  return async (scene) => {
    const nodes = of === "all" ? scene.nodes : [scene.node];
    await cutPowerOf(nodes);
    return { what: nodes.map(({ id }) => id).join(", "), hit: nodes };
  };
}

/** Cuts the power of all `nodes` at once, then restarts them from what was on their disks. */
export async function cutPowerOf(nodes: readonly SupervisedNode[]): Promise<void> {
  for (const { staged } of nodes) staged.process.signal("SIGSTOP");
  await sleep(50); // Let system calls in progress finish.
  const restores = nodes.map(({ disk }) => disk?.cutPower());
  await Promise.all(nodes.map(({ staged }) => staged.kill()));
  for (const restore of restores) await restore?.();
  for (const node of nodes) node.start();
}
