/**
 * @module
 * The control experiment for power cuts: a node whose syncs do nothing must lose acknowledged writes in one.
 */

import { sleep } from "../../src/base/async/timer.ts";
import { Load } from "../stage/load/load.ts";
import { verifyOn } from "../stage/load/verify.ts";
import { eventually, type Stage } from "../stage/stage.ts";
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
  const isReady = (): Promise<unknown> => eventually(readyMsMax, () => nodes.every(({ wasReady }) => wasReady));
  const staged = nodes.map((node) => node.staged);
  for (const { faults } of nodes) faults?.set({ ignoresSyncs: true });
  for (const node of nodes) node.start();
  await isReady();
  const load = new Load(staged, { writers: 8, prefix: "control", writePauseMs: 5 });
  try {
    await sleep(loadMs);
    const report = await load.stop();
    await cutPowerOf(nodes);
    await isReady();
    const verdicts = await verifyOn(staged, report);
    return { acknowledged: report.writer.length, lost: verdicts[0]?.wrong ?? 0 };
  } finally {
    await load.terminate();
    await Promise.all(staged.map((node) => node.kill()));
    for (const { disk } of nodes) disk?.close();
  }
}
