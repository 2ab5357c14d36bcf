/**
 * @module
 * How an instance gives up its cluster, and becomes empty again (docs/architecture/auto.md, "When no instance holds
 * data").
 *
 * 1. Check. Every listed address responds or is named dead, and no responder has a leader or may have a log entry.
 * 2. Forget. The instance writes an empty record with a new id, and the old cluster's id in `forgot`. The files of its
 *    node are set aside.
 * 3. Spread. An instance that sees its cluster in a peer's `forgot` does the same, unless it or a responder of that
 *    cluster has a log entry. An empty instance follows a forgotten cluster only if a voter shows a leader.
 * 4. Create. The ordinary founding follows, with its restore. `forgot` stays in the record, for instances that return.
 *
 * No write is lost, since the instance had no entry; entries that arrived after the check stay in the files that are
 * set aside. An instance with data never forgets. While it is listed, it blocks the founding, and the others return to
 * the old cluster once that cluster has a leader. If it returns after the founding, it raises the alarm `two-clusters`.
 */

import { processesOf } from "./survey.ts";
import { emptyRecord, type InstanceRecord, type InstanceStatus, type Situation } from "./types.ts";

/**
 * The record of an instance that has given up this cluster. Writing it is the only step to decide on: a node of the
 * forgotten cluster never starts again, and `decideRecovery` has its files set aside, also after a crash.
 *
 * The id is new, because peers conclude from a later round of the same id that its last founding was abandoned.
 */
export function forgottenRecord(situation: Situation, clusterId: string): InstanceRecord {
  const { name, claim } = situation.record;
  const isReplacing = processesOf(situation).some(({ replacing }) => replacing === clusterId);
  const kept = { ...(claim && { claim }), ...(isReplacing && { replacing: clusterId }) };
  return { ...emptyRecord(name, situation.unusedId), forgot: clusterId, ...kept };
}

/** Whether the instance certainly has no log entry. A node that has not reported its log may have some. */
export function holdsNoData({ stage, node }: Pick<InstanceStatus, "stage" | "node">): boolean {
  if (stage.kind === "settled" && stage.founding !== null) return false;
  if (stage.kind === "settled" && stage.stop !== undefined) return stage.stop.logEnd.index === 0;
  return node === null || (node.state === "joining" && node.logEnd?.index === 0);
}

/** Whether this instance or a responder has given up the cluster. */
export function isForgotten(situation: Situation, clusterId: string): boolean {
  return [situation.record, ...processesOf(situation)].some(({ forgot }) => forgot === clusterId);
}

/** Whether a peer has given up this instance's cluster, and neither this instance nor a responder has its data. */
export function forgetsWithPeer(situation: Situation, clusterId: string): boolean {
  const { record, node, polls } = situation;
  if (!isForgotten(situation, clusterId) || polls.some((poll) => "isPending" in poll)) return false;
  const fellows = processesOf(situation).filter(
    ({ stage }) => stage.kind === "settled" && stage.clusterId === clusterId,
  );
  return [{ stage: record.stage, node }, ...fellows].every(holdsNoData);
}
