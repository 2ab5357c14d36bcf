/**
 * @module
 * The inputs and the effects of an instance's loop. A task is an effect that the loop waits for: only one runs at a time,
 * and its end is the input `finished` or `failed`.
 */

import type { InstanceReport, RecoveryOrder } from "../../actors/runtime/context.ts";
import type { Observation } from "../../cluster/join/observation.ts";
import type { BackupsInput, StoreEffect } from "../backups/state.ts";
import type { NamedBackup } from "../decide/backup-name.ts";
import type { DepartingNode } from "../decide/departure.ts";
import type { RecoveryStep } from "../decide/recovery.ts";
import {
  type FoundingProposal,
  type InstanceRecord,
  type LogPosition,
  type NodeIncarnation,
  type RecoveryAttempt,
} from "../decide/types.ts";
import type { AutomaticRecovery } from "../offline/thread.ts";
import type { LeaveOutcome, LogEffect } from "./leaving.ts";
import type { NodeIds } from "./node.ts";

export interface TaskFailure {
  /** `removed`: the node is no member any more. `loss`: a restart resyncs the node. */
  readonly kind: "removed" | "loss" | "other";
  readonly message: string;
  /** What the instance rejects with if the failure ends it. */
  readonly error: unknown;
}

/** What the other processes on the directory and the program learn about a ready instance. */
export interface Announcement {
  /** The id of its node, or of the instance if it has none. */
  readonly id: string;
  /** The addresses at which nodes of the cluster were last seen. */
  readonly members: readonly string[];
  readonly listed: readonly string[];
  readonly isLone: boolean;
}

/** A conversion starts from `backup`, if that is set. */
export type NextRecoveryStep = RecoveryStep & {
  readonly backup?: NamedBackup | null;
  readonly automatic?: AutomaticRecovery;
};

export type LoopTask =
  /** Finish the conversion of the directory, if a crash has interrupted one. */
  | { readonly kind: "resumeRecovery" }
  /** Look for a node's files in the directory. */
  | { readonly kind: "loadNode" }
  | { readonly kind: "writeRecord"; readonly record: InstanceRecord }
  /** The status server has the HTTP port while no node runs. Publishing lets users of the directory reach it. */
  | { readonly kind: "openServer" | "publishServer" | "closeServer" }
  /** Write the node's files if the founding starts from a backup. */
  | { readonly kind: "prepareFounding"; readonly founding: FoundingProposal; readonly identity: NodeIncarnation }
  | { readonly kind: "startNode" | "stopNode" }
  /** Move the files of the stopped node aside. */
  | { readonly kind: "retireNode"; readonly fate: "noSlot" | "disposable" | "dropped" | "copied" | "replaced" }
  | { readonly kind: "removeFiles"; readonly path: string }
  /** Write `owner.json`. Before that, if `removesRetired`, remove the files of dropped nodes. */
  | {
      readonly kind: "announce";
      readonly announcement: Announcement;
      readonly role: string;
      readonly removesRetired: boolean;
    }
  /** Read the end of the stopped node's log. */
  | { readonly kind: "readLogEnd"; readonly attempts: readonly RecoveryAttempt[]; readonly voters: readonly string[] }
  /** The same for the check before its start. */
  | { readonly kind: "readLogEnd"; readonly isForStart: true }
  /** Make the stopped node the only voter of a new cluster, with the data of the downloaded `backup` or its own. */
  | {
      readonly kind: "replaceCluster";
      readonly isRetry: boolean;
      readonly backup: NamedBackup | null;
      readonly automatic?: AutomaticRecovery;
    }
  /** Run `stepLeaving` to its end. */
  | { readonly kind: "leave"; readonly departing: DepartingNode }
  | { readonly kind: "startBackups" };

interface Results {
  readonly loadNode: { readonly ids: NodeIds | null };
  readonly prepareFounding: { readonly isRestored: boolean };
  readonly retireNode: { readonly path: string };
  readonly readLogEnd: { readonly position: LogPosition };
  /** A rejected conversion has changed nothing. */
  readonly replaceCluster: { readonly rejection: string | null };
  readonly leave: { readonly outcome: LeaveOutcome };
}

/** A task together with its result. */
export type FinishedTask =
  | Exclude<LoopTask, { kind: keyof Results }>
  | { [Kind in keyof Results]: Extract<LoopTask, { kind: Kind }> & Results[Kind] }[keyof Results];

export type LoopEffect =
  | { readonly kind: "task"; readonly task: LoopTask }
  | LogEffect
  /** Its end is the input `listRead`. */
  | { readonly kind: "readList" }
  /** Request these statuses, and record the results in the poll book. Unless `isQuiet`, the requests wake the peers. */
  | { readonly kind: "poll"; readonly addresses: readonly string[]; readonly isQuiet: boolean }
  /** End the pause before the node's next observation. */
  | { readonly kind: "observe" }
  /** Have the node's HTTP port serve the report. If `isUrgent`, the event loop may not run again. */
  | { readonly kind: "publish"; readonly report: InstanceReport; readonly isUrgent: boolean }
  /** Have the leader remove the running node when it can. */
  | { readonly kind: "startLeaving" }
  /** Tell the last owner of the directory that this process has taken over. */
  | { readonly kind: "confirmTakeOver" }
  /** Its result, if it has one, is the input `backups`. */
  | { readonly kind: "backups"; readonly effect: StoreEffect }
  | { readonly kind: "stopBackups" }
  /** `auto` may resolve. */
  | { readonly kind: "ready"; readonly announcement: Announcement };

export type LoopInput =
  /** `dueAtMs` has come. Only this input makes a decision. */
  | { readonly kind: "tick" }
  | { readonly kind: "finished"; readonly task: FinishedTask }
  /** The running task has failed, or the last tick has thrown. */
  | { readonly kind: "failed"; readonly failure: TaskFailure }
  | { readonly kind: "listRead" | "pollChanged" }
  | { readonly kind: "backups"; readonly input: BackupsInput }
  /** The node has reported a change, or a poll that is not quiet. */
  | { readonly kind: "woken" }
  | { readonly kind: "nodeStarted" }
  | { readonly kind: "nodeObserved"; readonly observation: Observation; readonly logEnd: LogPosition }
  /** `failure` is null if a stop has begun. */
  | { readonly kind: "nodeStopped"; readonly failure: TaskFailure | null }
  | { readonly kind: "recoveryRequested"; readonly order: RecoveryOrder }
  /** From now on the instance takes no slot, and its peers do not count on it. */
  | { readonly kind: "markClosing" }
  /** Shows the peers whether the stop waits for running jobs. */
  | { readonly kind: "markDraining"; readonly isDraining: boolean }
  /** Like `markClosing`, and the leader removes the node as soon as it can. The instance then goes on as a client. */
  | { readonly kind: "startLeaving" }
  /** Leave the cluster, and end. */
  | { readonly kind: "stop" };
