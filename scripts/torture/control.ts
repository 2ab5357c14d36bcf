/**
 * @module
 * The control experiment for power cuts: a node whose syncs do nothing must lose acknowledged writes in one.
 */

import { sleep } from "../../src/base/async/timer.ts";
import { Load, verifyOn } from "../stage/load/load.ts";
import { type Stage, until } from "../stage/stage.ts";
import type { Abilities } from "./abilities.ts";
import { cutPowerOf } from "./disk-damages.ts";
import { createSupervisedNodes } from "./placed-nodes.ts";

const loadMs = 1_000;
const readyMsMax = 30_000;

export interface Control {
  readonly acknowledged: number;
  readonly lost: number;
}

export async function cutWithoutSyncs(stage: Stage, abilities: Abilities): Promise<Control> {
  const nodes = await createSupervisedNodes(stage, abilities, { count: 1, name: "control" });
  const isReady = (): Promise<unknown> =>
    until(readyMsMax, async () => (nodes.every(({ wasReady }) => wasReady) ? true : undefined));
  const urls = nodes.map(({ staged }) => staged.url);
  for (const { faults } of nodes) faults?.set({ ignoresSyncs: true });
  for (const node of nodes) node.start();
  await isReady();
  const load = new Load({ urls, writers: 8, readers: 0, prefix: "control", writePauseMs: 5 });
  try {
    await sleep(loadMs);
    const report = await load.stop();
    await cutPowerOf(nodes);
    await isReady();
    const staged = nodes.map((node) => node.staged);
    const verdicts = await verifyOn(staged, load.prefix, report);
    return { acknowledged: report.writer.length, lost: verdicts[0]?.wrong ?? 0 };
  } finally {
    await load.terminate();
    await Promise.all(nodes.map(({ staged }) => staged.kill()));
    for (const { disk } of nodes) disk?.close();
  }
}
