/**
 * @module
 * What disks do to nodes that run: they fill up, fail, hang, and lose their power.
 */

import { readdirSync } from "node:fs";
import { sleep } from "../../src/base/async/timer.ts";
import { runSync } from "../stage/child.ts";
import type { Faults } from "./disk-faults.ts";
import type { KeptNode } from "./kept-node.ts";
import type { Damage, Inflicted, Scene } from "./scene.ts";

const lastsMs = 5_000;

export async function fullDisk(scene: Scene): Promise<Inflicted> {
  return await fill(scene, [scene.node]);
}

export async function fullDisks(scene: Scene): Promise<Inflicted> {
  return await fill(scene, scene.nodes);
}

async function fill(scene: Scene, nodes: readonly KeptNode[]): Promise<Inflicted> {
  for (const { disk } of nodes) disk?.fill();
  await scene.keepFor(lastsMs, nodes);
  for (const { disk } of nodes) disk?.free();
  return { what: `for ${lastsMs / 1_000} s`, hit: nodes };
}

/** Until the machine is started anew. */
export async function readOnlyDisk(scene: Scene): Promise<Inflicted> {
  const { node } = scene;
  node.disk?.becomeReadOnly();
  await scene.keepFor(lastsMs);
  await node.staged.kill();
  await node.disk?.remount();
  node.start();
  return { what: `for ${lastsMs / 1_000} s`, hit: [node] };
}

/** All that it has open stays open. */
export async function noFilesLeft(scene: Scene): Promise<Inflicted> {
  const { node } = scene;
  const { pid } = node.staged.process;
  const open = readdirSync(`/proc/${pid}/fd`).length;
  const limit = (soft: string): void => {
    // It may have ended.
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

export function powerCut(of: "one" | "all"): Damage["inflict"] {
  return async (scene) => {
    const nodes = of === "all" ? scene.nodes : [scene.node];
    await cutPowerOf(nodes);
    return { what: nodes.map(({ id }) => id).join(", "), hit: nodes };
  };
}

/** All at one moment; then they are started again on what was on their disks. */
export async function cutPowerOf(nodes: readonly KeptNode[]): Promise<void> {
  for (const { staged } of nodes) staged.process.signal("SIGSTOP");
  await sleep(50); // What they had begun is done.
  const restores = nodes.map(({ disk }) => disk?.cutPower());
  await Promise.all(nodes.map(({ staged }) => staged.kill()));
  for (const restore of restores) await restore?.();
  for (const node of nodes) node.start();
}
