/**
 * @module
 * The main thread's side of a hand-over while the process ends. Its event loop no longer runs then, but the node's
 * actors do. So another thread leaves the cluster, and the main thread blocks until that one is done.
 */

import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from "node:worker_threads";
import { threadFlags } from "../../../actors/runtime/exec-argv.ts";
import type { PortTls, TlsPort } from "../../../base/tls/mode.ts";
import type { MemberContact } from "../../join/managed-member.ts";
import { leaveMsMax } from "../../options/defaults.ts";
import type { LogLine } from "../../options/options.ts";
import { threadEntry } from "../../package-files.ts";
import type { DepartingNode } from "../decide/departure.ts";
import type { Poll } from "../decide/instance.ts";
import type { DnsSource } from "../discovery.ts";
import { programServers } from "../dns.ts";
import type { LeaveOutcome, OwnProcess } from "./leave.ts";

/** Everything that the thread knows about the instance. Plain data. */
export interface ExitPlan {
  readonly departing: DepartingNode;
  readonly contact: MemberContact;
  readonly own: OwnProcess;
  /** One for each listed address. */
  readonly polls: readonly Poll[];
  /** Set if the thread can read the list again. */
  readonly dns: DnsSource | undefined;
  readonly tls: Readonly<Record<TlsPort, PortTls>>;
  readonly nodeToken: string | undefined;
  readonly nodeTokenFile: string | undefined;
  readonly root: string;
}

/** The thread's `workerData`. */
export interface ExitThreadData extends ExitPlan {
  /** Threads do not inherit `dns.setServers`. */
  readonly dnsServers: readonly string[] | null;
  readonly port: MessagePort;
}

export type ExitThreadMessage =
  | { readonly kind: "started" }
  | { readonly kind: "done"; readonly outcome: LeaveOutcome }
  | { readonly kind: "log"; readonly level: LogLine["level"]; readonly message: string };

/** A blocked main thread cannot learn that a thread has failed to load, except by its silence. */
const startMsMax = 10_000;
/** Covers the checks before and after the wait for the removal. */
const slackMs = 5_000;

/** Starts the hand-over. Returns a function that never blocks, logs what has happened, and gives null until the end. */
export function startExitThread(
  plan: ExitPlan,
  log: (level: LogLine["level"], message: string) => void,
): () => LeaveOutcome | null {
  const { port1, port2 } = new MessageChannel();
  const workerData: ExitThreadData = { ...plan, dnsServers: programServers(), port: port2 };
  const options = {
    name: "balsa-hand-over",
    execArgv: threadFlags(process.execArgv),
    workerData,
    transferList: [port2],
  };
  new Worker(threadEntry("hand-over"), options).on("error", () => undefined).unref();
  let deadlineMs = performance.now() + startMsMax;
  return () => {
    for (let next = receiveMessageOnPort(port1); next !== undefined; next = receiveMessageOnPort(port1)) {
      const message = next.message as ExitThreadMessage;
      if (message.kind === "done") return message.outcome;
      if (message.kind === "log") log(message.level, message.message);
      else deadlineMs = performance.now() + leaveMsMax + slackMs;
    }
    if (performance.now() < deadlineMs) return null;
    log(
      "error",
      `${plan.departing.nodeId} may still be a member: the thread that hands over its vote does not respond`,
    );
    return "stays";
  };
}
