/**
 * @module
 * Why an instance does not found a cluster yet, or does not start its node: one table of gates for each. The first row
 * that applies decides. `config` has the policy that follows from the options (`setup/policy.ts`).
 * The destination is where backups go: a bucket or a directory.
 *
 * An empty instance that sees a peer in a cluster passes no gate, but joins that cluster (`decide.ts`). Any other has to
 * pass the table of a founding. All then agree on the new cluster (`founding.ts`), which starts from the best backup that
 * any of them sees, or else empty.
 */

import type { Chain } from "../backups/changes/chain.ts";
import { describeFold } from "../backups/changes/fold-messages.ts";
import { foldOf } from "../backups/changes/fold-plan.ts";
import type { Assessment, FoundingAssessment, MemberAssessment } from "../backups/history/assess.ts";
import type { BackupHistory, ClusterHistory } from "../backups/history/history.ts";
import {
  choiceOf,
  describeChoice,
  describeCluster,
  describeSuccession,
  emptyStartAdvice,
  foreignBackupAdvice,
  restoreOption,
} from "../backups/messages.ts";
import type { BackupsConfig, BackupsState, StartCheck } from "../backups/state.ts";
import { hasReplaced, isReplacing } from "./late-deploy.ts";
import { quietMsMin, type RestorePlan, restorePlan, type Viewer, viewersOf } from "./restore.ts";
import { addressOf, describePolls, listStableMs, nodesOf, peersOf, responsesOf } from "./survey.ts";
import {
  comparePositions,
  type DestinationView,
  type InstanceStatus,
  type LogPosition,
  type Situation,
} from "./types.ts";
import { type Wait, type WaitCode, wait } from "./waits.ts";

/** A row of a table. Null if it does not apply. */
type Gate<Facts, Outcome = Wait> = (facts: Facts) => Outcome | null;

/** The instance waits unless `when` gives false, null or undefined. `message` gets what it gave. */
function gate<Facts, Cause>(row: {
  readonly code: WaitCode;
  readonly when: (facts: Facts) => Cause | false | null | undefined;
  readonly message: (facts: Facts, cause: Cause) => string;
}): Gate<Facts> {
  return (facts) => {
    const cause = row.when(facts);
    return cause === false || cause === null || cause === undefined ? null : wait(row.code, row.message(facts, cause));
  };
}

function firstOf<Facts, Outcome>(table: readonly Gate<Facts, Outcome>[], facts: Facts): Outcome | null {
  for (const row of table) {
    const outcome = row(facts);
    if (outcome !== null) return outcome;
  }
  return null;
}

/** The table of a founding has three parts, in this order: the list, the destination, and the backup to start from. */
export function obstacleToFounding(situation: Situation): Wait | null {
  const inList = obstacleInList(situation);
  if (inList !== null) return inList;
  const inBackups = obstacleToRestore(situation, peersOf(situation));
  return inBackups && { ...inBackups, reason: afterPolls(situation, inBackups.reason) };
}

// A founding, part 1: the list of peers.

interface ListFacts extends Situation {
  readonly responses: readonly InstanceStatus[];
  readonly ids: ReadonlySet<string>;
}

const listGates: readonly Gate<ListFacts>[] = [
  gate({
    code: "no-peers",
    when: ({ polls }) => polls.length === 0,
    message: () => "the list of peers is empty",
  }),
  gate({
    code: "founding-forbidden",
    when: ({ options }) => !options.found,
    message: (facts) =>
      afterPolls(facts, "none of them knows a cluster, and `found: false` forbids creating one (BALSA_NO_FOUND)"),
  }),
  gate({
    code: "not-staying",
    when: ({ process }) => process.mode !== "staying",
    message: (facts) => afterPolls(facts, "this instance takes no part in a founding now"),
  }),
  // A silent address may belong to a cluster.
  gate({
    code: "silent-peer",
    when: ({ responses, polls }) => responses.length < polls.length,
    message: (facts) => describePolls(facts),
  }),
  gate({
    code: "mismatched-peer",
    when: (facts) => facts.responses.map((peer) => mismatchOf(peer, facts)).find((text) => text !== null),
    message: (facts, mismatch) => afterPolls(facts, mismatch),
  }),
  gate({
    code: "not-listed",
    when: ({ ids, record }) => !ids.has(record.id),
    message: (facts) => afterPolls(facts, `this instance (${facts.options.httpAddr}) is not among them`),
  }),
  gate({
    code: "too-few",
    when: ({ ids, options }) => ids.size < options.expect,
    message: (facts) =>
      afterPolls(facts, `a new cluster needs ${facts.options.expect} instances, not ${facts.ids.size}`),
  }),
  gate({
    code: "list-changed",
    when: ({ listAgeMs }) => listAgeMs < listStableMs,
    message: (facts) => afterPolls(facts, `the list must be unchanged for ${listStableMs / 1000} s`),
  }),
];

export function obstacleInList(situation: Situation): Wait | null {
  const responses = responsesOf(situation.polls);
  return firstOf(listGates, { responses, ids: new Set(responses.map(({ id }) => id)), ...situation });
}

function mismatchOf(peer: InstanceStatus, facts: ListFacts): string | null {
  const { options, responses } = facts;
  const about = (text: string): string => `${addressOf(facts, peer)} ${text}`;
  if (peer.name !== options.name) return about(`has the name "${peer.name}", not "${options.name}"`);
  if (peer.expect !== options.expect) return about(`has expect ${peer.expect}, not ${options.expect}`);
  if (peer.stage.kind === "settled") return about("belongs to a cluster");
  const copy = responses.find(({ id, raftAddr }) => id === peer.id && raftAddr !== peer.raftAddr);
  if (copy !== undefined) return about(`and ${addressOf(facts, copy)} have copies of one data directory`);
  const twin = responses.find(({ id, raftAddr }) => id !== peer.id && raftAddr === peer.raftAddr);
  return twin === undefined ? null : about(`and ${addressOf(facts, twin)} both advertise ${peer.raftAddr}`);
}

function afterPolls(situation: Situation, reason: string): string {
  return `${describePolls(situation)}; ${reason}`;
}

// A founding, part 2: the destination, as one instance with `restore` sees it. Its peers receive the message as
// `obstacle`, and put the instance's address before it.

interface DestinationFacts extends Pick<BackupsState, "config" | "files" | "restoring" | "folding"> {
  readonly nowMs: number;
  /** Whether there is a listing, and it is recent. The next three follow from it. */
  readonly isListed: boolean;
  readonly history: BackupHistory;
  readonly conflict: Assessment["conflict"] | undefined;
  readonly founding: FoundingAssessment | undefined;
  /** Whether the instance starts empty beside the backups (`bypassedFiles`). It then folds and fetches nothing. */
  readonly isBypassing: boolean;
  /** The change files that are ahead of the best backup. */
  readonly chain: Chain | null;
  /** Whether the keep-alive files of another cluster have changed lately. */
  readonly isInUse: boolean;
}

const inUseAdvice =
  "Stop that cluster first, or give a preview or another environment its own name or destination. If both have peers, you can also list them together";

const destinationGates: readonly Gate<DestinationFacts>[] = [
  // A destination that cannot be listed may have backups.
  gate({
    code: "cannot-list",
    when: ({ files }) => files.listFailure,
    message: ({ config }, failure) =>
      `cannot list the backups in ${config.location}: ${failure}. Check the destination and its permissions. To start ` +
      `empty without looking there, set ${restoreOption} to false`,
  }),
  gate({
    code: "listing",
    when: ({ isListed }) => !isListed,
    message: ({ config }) => `is waiting for ${config.location} to list the backups`,
  }),
  // Two clusters have run without knowing each other, so restoring either may lose writes.
  gate({
    code: "two-histories",
    when: ({ conflict }) => conflict,
    message: ({ config, history }, clusters) =>
      `finds backups of two clusters named "${config.name}" in ${config.location}, and does not guess. ` +
      describeChoice(config, history, clusters) +
      (config.restorable === "own" ? `. ${emptyStartAdvice}` : ""),
  }),
  // After a late deploy, the founding replaces a cluster, and must lose none of its writes.
  gate({
    code: "cannot-replace",
    when: ({ restoring }) => restoring.unreplaceable,
    message: (_facts, cause) =>
      `cannot replace its cluster: ${cause}. To restore anyway, restart all on empty directories`,
  }),
  // An app that runs alone has backups, but those of a laptop are later.
  gate({
    code: "outranked",
    when: ({ config, founding, isBypassing }) => {
      const [app, foreign] = [founding?.loneApp?.cluster, foreignParent(config, founding)];
      return !isBypassing && config.isAlone && app && foreign && { app, foreign };
    },
    message: ({ config, history }, { app, foreign }) =>
      `finds backups of two clusters named "${config.name}" in ${config.location}. The later one ran without ` +
      `backups.restore, as on a laptop. To keep the earlier one, ${describeCluster(app)}, ${choiceOf(config, history, app)}. ` +
      `To start from ${describeCluster(foreign)}, set ${restoreOption} to true. ${emptyStartAdvice}`,
  }),
  gate({
    code: "foreign-backups",
    when: ({ config, founding, isBypassing }) => !isBypassing && foreignParent(config, founding),
    message: ({ config }, foreign) =>
      `finds the cluster ${describeCluster(foreign)} named "${config.name}" in ${config.location}, which ran without ` +
      `backups.restore and may still run. ${foreignBackupAdvice}`,
  }),
  gate({
    code: "older-backups",
    when: ({ files, founding, isBypassing }) => !isBypassing && founding?.names.length === 0 && files.listing?.older[0],
    message: ({ config }, file) =>
      `found only backups that name no cluster in ${config.location}, such as ${file}, and restores none of them by ` +
      "itself. Start once with restore set to false, and run `balsa snapshot restore FILE --into URL`. Or move them away to start empty",
  }),
  // A random pause, so that two foundings do not meet again.
  gate({
    code: "withdrawn",
    when: ({ restoring, nowMs }) => nowMs < restoring.pause.untilMs,
    message: ({ config }) => `has withdrawn a founding, because the backups in ${config.location} changed`,
  }),
  // The next four: change files are first folded into a backup, once the cluster that wrote them has stopped.
  gate({
    code: "in-use",
    when: ({ chain, isInUse }) => chain !== null && isInUse,
    message: ({ config }) =>
      `finds that another cluster uses the name "${config.name}" and the backups in ${config.location}, and still ` +
      `runs or saves its final backups. ${inUseAdvice}`,
  }),
  gate({
    code: "cannot-fold",
    when: ({ chain, folding: { failed } }) => chain && failed && foldOf(failed.chain) === foldOf(chain) && chain,
    message: ({ config, folding }, chain) =>
      `cannot fold ${describeFold(config, chain)}, and keeps trying: ${folding.failed?.failure}. ` +
      `To start without these changes, move the files *.${chain.base.clusterId}.*.changes away`,
  }),
  gate({
    code: "folding",
    when: ({ chain, folding }) => chain && folding.running,
    message: ({ config }, running) => `is folding ${describeFold(config, running)}`,
  }),
  gate({
    code: "quiet",
    when: ({ chain }) => chain,
    message: ({ config }) =>
      `has found changes after the last backup in ${config.location}, and restores them once no file has arrived for ` +
      `${quietMsMin / 1_000} s. If another cluster uses these backups, this one waits until it has stopped`,
  }),
  // The best backup is damaged or unreadable, or the policy forbids its secret. The next best may lack writes.
  gate({
    code: "cannot-fetch",
    when: ({ restoring, isBypassing }) => !isBypassing && restoring.fetch?.failure,
    message: ({ config, restoring }, failure) =>
      `cannot restore ${restoring.fetch?.name} from ${config.location}: ${failure}`,
  }),
];

export function obstacleInDestination(facts: DestinationFacts): Wait | null {
  return firstOf(destinationGates, facts);
}

/** The cluster to restore, if the policy forbids that: it ran without `restore`, and so does not show whether it runs. */
export function foreignParent(
  { restorable }: BackupsConfig,
  founding: FoundingAssessment | undefined,
): ClusterHistory | undefined {
  return restorable === "own" && founding?.needsExplicitRestore === true ? founding.parent : undefined;
}

/** The exception to `foreign-backups` and `older-backups`. Describes the files beside which the instance starts empty. */
export function bypassedFiles({ config, files }: BackupsState, founding: FoundingAssessment): string | null {
  // An empty cluster would outrank the app's, and be restored in its place from then on.
  if (!config.bypassesOthers || founding.loneApp !== undefined) return null;
  const foreign = foreignParent(config, founding)?.backups[0]?.name;
  const file = founding.names.length === 0 ? files.listing?.older[0] : foreign;
  return file === undefined ? null : `backups that were saved without backups.restore, such as ${file}`;
}

// A founding, part 3: the backup to start from, given what all instances see.

interface RestoreFacts extends Pick<Situation, "options" | "destination"> {
  /** This instance and its peers. */
  readonly viewers: readonly Viewer[];
  /** The best backup, and the instances that load it. Null if none sees a backup. */
  readonly plan: RestorePlan | null;
  /** Whether the last cluster cannot add a file: a majority has saved final backups, or the destination was quiet. */
  readonly hasEnded: boolean;
}

const restoreGates: readonly Gate<RestoreFacts>[] = [
  // Part 2, at this instance and then at each peer.
  ({ options, destination }) =>
    destination?.obstacle
      ? wait(destination.obstacle.code, `${options.httpAddr} ${destination.obstacle.reason}`)
      : null,
  gate({
    code: "peer-obstacle",
    when: ({ viewers }) => viewers.find(({ backups }) => typeof backups?.obstacle === "string"),
    message: (_facts, { httpAddr, backups }) => `${httpAddr} ${backups?.obstacle}`,
  }),
  // A founding beside a running cluster would give two histories.
  gate({
    code: "in-use",
    when: ({ hasEnded, destination }) => !hasEnded && destination?.isInUse === true,
    message: (facts) =>
      `another cluster uses ${placeOf(facts)}, and still runs or saves its final backups. ${inUseAdvice}`,
  }),
  // Without a backup, the rows of `emptyStartGates` below apply.
  (facts) => (facts.plan === null ? obstacleToEmptyStart(facts) : null),
  gate({
    code: "peer-without-restore",
    when: ({ plan, viewers }) => plan && viewers.find(({ backups }) => backups === undefined),
    message: ({ plan }, { httpAddr }) =>
      `${httpAddr} lacks backups.restore, and would not start from ${plan?.backup.name}`,
  }),
  gate({
    code: "fetching",
    when: ({ plan, viewers }) =>
      plan && viewers.find(({ id, backups }) => plan.holders.includes(id) && backups?.verified !== plan.backup.name),
    message: ({ plan }, { httpAddr }) => `${httpAddr} is fetching the backup ${plan?.backup.name}`,
  }),
  // After a crash, only silence shows that the last cluster has stopped.
  gate({
    code: "quiet",
    when: ({ hasEnded }) => !hasEnded,
    message: (facts) =>
      `no majority of the last voters has saved a final backup, and uploads get ${quietMsMin / 1_000} s to finish. ` +
      `If another cluster uses ${placeOf(facts)}, this one waits until it has stopped`,
  }),
];

const emptyStartGates: readonly Gate<DestinationView & Pick<Situation, "options">>[] = [
  gate({
    code: "backup-required",
    when: ({ config }) => !config.mayStartEmpty,
    message: ({ config, options }) =>
      `${config.location} holds no backup of "${options.name}", and backups.required (BALSA_BACKUP_REQUIRED) ` +
      "forbids starting empty. Check the name and the destination, or put the backups there. For a first deploy, turn it off",
  }),
  // Turning `restore` off would also end this wait, but the next deploy on new disks would then lose what was loaded.
  gate({
    code: "lone-app",
    when: ({ loneAppDismissal }) => loneAppDismissal,
    message: ({ config }, dismissal) =>
      `${config.location} holds the backups of an app named "${config.name}" that ran alone, which a cluster with ` +
      `peers does not restore. Stop that app first. Then ${dismissal}, which lets this ` +
      "cluster start empty, and load that backup with `balsa snapshot restore FILE --into URL`. If this is a preview " +
      "or another environment, give it its own name or destination",
  }),
  gate({
    code: "lost-backups",
    when: ({ trace }) => trace,
    message: ({ config }, trace) =>
      `${config.location} holds no backup of "${config.name}" to restore, although ${trace} shows that there was one. ` +
      `Put the backups back. To start empty, move the files ${config.series}.* away, or set ${restoreOption} to false`,
  }),
];

/** Parts 2 and 3. An instance without `restore` skips them. */
export function obstacleToRestore(situation: Situation, peers: readonly Viewer[]): Wait | null {
  if (situation.backups === undefined) return null;
  const { options, destination } = situation;
  const plan = restorePlan(situation, peers);
  const hasEnded = plan?.isComplete === true || situation.backups.hasWaited;
  return firstOf(restoreGates, { options, destination, viewers: viewersOf(situation, peers), plan, hasEnded });
}

export function obstacleToEmptyStart({
  options,
  destination,
}: Pick<Situation, "options" | "destination">): Wait | null {
  return destination === undefined ? null : firstOf(emptyStartGates, { options, ...destination });
}

function placeOf({ options, destination }: RestoreFacts): string {
  return `the name "${options.name}" and the backups in ${destination?.config.location}`;
}

// The start of a node with `restore`, unless it joins. It passes part 1 before it marks the destination, and again after
// the next listing (`backups/starting.ts`).

export type StartVerdict =
  | Wait
  | { readonly kind: "pass" }
  /** The verdict depends on the end of the node's log. */
  | { readonly kind: "readLogEnd" }
  /** The node's files are set aside, and the instance joins the cluster that has taken the place of its own. */
  | { readonly kind: "giveWay" };

function verdict<Facts>(row: {
  readonly kind: Exclude<StartVerdict["kind"], "wait">;
  readonly when: (facts: Facts) => boolean;
}): Gate<Facts, StartVerdict> {
  return (facts) => (row.when(facts) ? { kind: row.kind } : null);
}

// A start, part 1: what the listing shows.

interface StartFacts extends Pick<StartCheck, "logEnd"> {
  readonly config: BackupsConfig;
  readonly history: BackupHistory;
  readonly member: MemberAssessment;
  readonly peers: readonly InstanceStatus[];
  readonly hasPolledAll: boolean;
  /** A later cluster that may have acknowledged writes, and that counts under `config.successors`. */
  readonly successor: ClusterHistory | undefined;
  /** How much of this cluster's log the successor includes. Null unless it has a listed node with a leader. */
  readonly end: LogPosition | null;
  /** Whether the origin marker of another founding has appeared lately. */
  readonly seesFounding: boolean;
}

const startGates: readonly Gate<StartFacts, StartVerdict>[] = [
  // The node's cluster runs anyway, and raises the alarm about any other.
  verdict({
    kind: "pass",
    when: ({ peers, member: { cluster } }) =>
      peers.some(({ node }) => node?.clusterId === cluster.clusterId && node.state === "voter" && node.hasLeader),
  }),
  // An operator has chosen another cluster, or a recovery has replaced this one.
  verdict({
    kind: "giveWay",
    when: ({ successor, hasPolledAll, peers, member: { cluster, isRejected } }) =>
      successor !== undefined &&
      hasPolledAll &&
      (isRejected || peers.some(({ stage }) => stage.kind === "settled" && stage.replaces === cluster.clusterId)),
  }),
  // The node still writes its markers, so the two histories are detected.
  verdict({
    kind: "pass",
    when: ({ successor, config, member }) => successor !== undefined && config.bypassesOthers && !member.isRejected,
  }),
  verdict({
    kind: "readLogEnd",
    when: ({ end, logEnd }) => end !== null && logEnd === "unread",
  }),
  // No choice could keep more than the successor has.
  verdict({
    kind: "giveWay",
    when: ({ end, logEnd }) => end !== null && typeof logEnd !== "string" && comparePositions(logEnd, end) <= 0,
  }),
  gate({
    code: "succeeded",
    when: ({ successor }) => successor,
    message: ({ config, history, member }, successor) =>
      describeSuccession(config, history, [member.cluster, successor]),
  }),
  gate({
    code: "other-founding",
    when: ({ seesFounding }) => seesFounding,
    message: ({ config }) => `the backups in ${config.location} show that another cluster is being created`,
  }),
];

export function judgeStart(facts: StartFacts): StartVerdict {
  return firstOf(startGates, facts) ?? { kind: "pass" };
}

// A start, part 2: if the destination has not confirmed the start in time. The node then starts with a warning, except
// on either side of an automatic replacement, since the other side may run.

interface UncheckedFacts {
  readonly config: BackupsConfig;
  readonly hasLeader: boolean;
  /** The peers that have replaced the node's cluster, or are about to. */
  readonly rivals: readonly InstanceStatus[];
  /** Whether the node's cluster is such a replacement, and has never had a leader. */
  readonly isFirstStart: boolean;
}

const uncheckedGates: readonly Gate<UncheckedFacts, StartVerdict>[] = [
  verdict({ kind: "pass", when: ({ hasLeader }) => hasLeader }),
  verdict({ kind: "giveWay", when: ({ rivals }) => rivals.some(({ node }) => node?.hasLeader) }),
  gate({
    code: "unchecked",
    when: ({ rivals, isFirstStart }) => rivals.length > 0 || isFirstStart,
    message: ({ config }) =>
      `during an automatic recovery, this node starts only once it can write to and list ${config.location}`,
  }),
];

export function judgeUncheckedStart(situation: Situation, config: BackupsConfig): StartVerdict {
  const { stage } = situation.record;
  if (stage.kind !== "settled") return { kind: "pass" };
  const { clusterId, isFirstStart = false } = stage;
  const hasLeader = nodesOf(situation, clusterId).some(({ node }) => node.hasLeader);
  const rivals = peersOf(situation).filter((peer) => hasReplaced(peer, clusterId) || isReplacing(peer, clusterId));
  return firstOf(uncheckedGates, { config, hasLeader, rivals, isFirstStart }) ?? { kind: "pass" };
}
