/**
 * @module
 * The work of the thread that finishes a take-over while the process ends (`take-over.ts`).
 */

import { type LogLine } from "../../base/logger.ts";
import { awaitEarlierWrites } from "../../cluster/host/level-handles.ts";
import { singleNodeEnvironment } from "../../cluster/start-node-in.ts";
import { InstanceDirectory } from "../directory.ts";
import { InstanceRunner, type Resumed } from "../runner.ts";
import { fromPortable } from "./portable.ts";
import type { TakeOverPlan } from "./take-over.ts";

export async function runTakeOver(plan: TakeOverPlan, log: (line: LogLine) => void): Promise<Resumed> {
  const load = (): Promise<never> => Promise.reject(new Error("the process exits"));
  const caches = Object.fromEntries(Object.entries(plan.caches).map(([name, limits]) => [name, { ...limits, load }]));
  const { hasProgram, localToken, isPrivate } = plan;
  const runner = new InstanceRunner({
    ...plan,
    backups: plan.backups === null ? undefined : fromPortable(plan.backups),
    peers: plan.peers ?? { kind: "function", read: () => plan.addresses },
    options: { ...plan.options, caches, log },
    environment: { ...singleNodeEnvironment, hasProgram, localToken, isPrivate },
    directory: await InstanceDirectory.open(plan.root),
  });
  // Without the lock, the marker is the last owner's, and has to stay.
  if (await (plan.hasLock ? runner.siblings.passOn() : runner.siblings.hasLiveOffer()))
    return { isHandedOver: true, backup: "none" };
  await Promise.all(plan.openDatabases.map(awaitEarlierWrites));
  return await runner.resume(plan);
}
