/**
 * @module
 * `balsa recover --endpoints` at an instance without data. It gives up its cluster, and an ordinary founding follows.
 */

import type { InstanceStatus, SettledStage } from "../../auto/decide/types.ts";
import { sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";

const pollMs = 200;
/** A founding may wait 30 s for late uploads, and 30 s for signs of another cluster. */
export const foundingMsMax = 90_000;

export interface FoundingWatch {
  /** Null while the instance does not respond, as when its node starts. */
  readonly status: () => Promise<InstanceStatus | null>;
  /** Why the instance is not ready; null if it is. */
  readonly waitsFor: () => Promise<string | null>;
  /** Called when the reason changes. */
  readonly onWait: (reason: string) => void;
}

/** What the operator confirms. */
export function forgettingNotice({ httpAddr, name, restores }: InstanceStatus): string {
  const start = restores
    ? "It starts from the latest backup, or empty if there is none. Writes that no backup has are lost"
    : "It STARTS EMPTY, because it has no backup destination, or backups.restore is false. All writes are lost";
  return (
    `${httpAddr} holds no data. If no other instance holds any, all give up the cluster "${name}" and create a new one. ` +
    `${start}, also acknowledged ones.`
  );
}

/** Resolves with the instance's stage once a new cluster serves. Throws a StartError if none does in time. */
export async function awaitFounding(forgottenId: string, watch: FoundingWatch): Promise<SettledStage> {
  let reason = "the instance does not respond";
  for (const endMs = performance.now() + foundingMsMax; performance.now() < endMs; await sleep(pollMs)) {
    const status = await watch.status();
    if (status === null) continue;
    const { stage, node } = status;
    if (stage.kind === "settled" && stage.clusterId === forgottenId)
      throw new StartError(
        "no cluster was created: the old one has a leader again, and the instance has returned to it",
      );
    const waitsFor = await watch.waitsFor();
    if (stage.kind === "settled" && (node === null ? waitsFor === null : node.hasLeader)) return stage;
    if (waitsFor === null || waitsFor === reason) continue;
    reason = waitsFor;
    watch.onWait(reason);
  }
  throw new StartError(
    `the old cluster was given up, but no new one serves after ${foundingMsMax / 1_000} s: ${reason}. ` +
      "The instances go on by themselves once that is resolved",
  );
}

/** What the new cluster has started from. */
export function originNotice({ lineage }: SettledStage): string {
  const restore = lineage?.restore;
  if (restore === undefined || restore.backup === null) return "the new cluster has started empty";
  const origin = `the new cluster has started from the backup ${restore.backup}`;
  return restore.isComplete ? origin : `${origin}. Writes after that backup may be gone`;
}
