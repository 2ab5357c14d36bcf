/**
 * @module
 * The wait of a new cluster's instances for its first backup. Nothing is shipped before that backup, so a kill would
 * lose every write.
 *
 * An instance that starts without a node is not ready until that backup is stored, a backup or listing of its own has
 * failed, or a time limit has passed. It also stops waiting once a peer of its cluster is ready. So all instances learn
 * the outcome from their polls, and a newcomer to a cluster that serves never waits.
 *
 * The wait ends after 10 s, or after 2 s if the founding has already waited for a quiet destination. A backup that
 * fails is retried after 5 s, and the pause doubles up to a minute.
 */

import { peersOf } from "../../decide/survey.ts";
import type { SettledStage } from "../../decide/types.ts";
import { type Wait, wait } from "../../decide/waits.ts";
import { assessmentOf } from "../files.ts";
import { latestPeriodic } from "../history/history.ts";
import type { BackupsStep } from "../state.ts";

const waitMsMax = 10_000;
/** The wait for a quiet destination has used up most of the time that a probe gives a starting app. */
const waitMsMaxAfterQuiet = 2_000;

/** Why a newcomer is not ready yet, or null. Call it in each step in which nothing else keeps it from being ready. */
export function awaitedFirstBackup(step: BackupsStep): Wait | null {
  const { state, situation, nowMs } = step;
  const { config, restoring, saving, files } = state;
  const { stage } = situation.record;
  if (config.continuous !== true || stage.kind !== "settled") return null;
  // A peer that is ready has ended this wait. So the instances need no listing to learn the outcome of its upload.
  const fellows = peersOf(situation).filter(
    (peer) => peer.stage.kind === "settled" && peer.stage.clusterId === stage.clusterId,
  );
  if ([situation.process, ...fellows].some(({ readyAtMs }) => readyAtMs !== null)) return null;
  if (saving.failures > 0 || files.listFailure !== null) return null;
  const cluster = assessmentOf(state, step)?.history.clusters.get(stage.clusterId);
  if (cluster !== undefined && latestPeriodic(cluster) !== undefined) return null;
  restoring.firstBackupAwaitedAtMs ??= nowMs;
  const limitMs = restoring.wasQuiet && !isFromFinalBackups(stage) ? waitMsMaxAfterQuiet : waitMsMax;
  if (nowMs - restoring.firstBackupAwaitedAtMs >= limitMs) return null;
  return wait("first-backup", `the cluster is saving its first backup in ${config.location}`);
}

/** Such a founding needs no quiet destination, although a long download gives it one. */
function isFromFinalBackups({ lineage }: SettledStage): boolean {
  return lineage?.origin?.parent?.isComplete === true;
}
