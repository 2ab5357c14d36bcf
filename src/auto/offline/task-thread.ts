/**
 * @module
 * The main thread's side of a thread that runs one task. Main either awaits the result, or polls for it while the
 * process exits, when its event loop no longer runs.
 */

import { MessageChannel, type MessagePort, receiveMessageOnPort, Worker } from "node:worker_threads";
import { threadOptions, withPreloads } from "../../actors/runtime/preloads.ts";
import { onAbort } from "../../base/async/abort.ts";
import { realClock } from "../../base/async/clock.ts";
import { shareLookups } from "../../base/dns/lookup.ts";
import { messageOf } from "../../base/errors/caught.ts";
import { type InheritedProxy, inheritedProxy } from "../../base/http/environment-proxy.ts";
import { type LogLine, loggerOf } from "../../base/logger.ts";
import { readContainerBytes, resourceLimitsOf } from "../../cluster/host/container-memory.ts";
import { threadEntry } from "../../cluster/package-files.ts";
import { programServers } from "../dns.ts";
import { leaveDeletedDirectory } from "./working-directory.ts";

export interface ThreadTask {
  readonly thread: "hand-over" | "take-over" | "offline";
  /** Plain data. */
  readonly plan: object;
  /** The ports in `plan`. */
  readonly transferList?: readonly MessagePort[];
}

/** The thread's `workerData`. */
export interface TaskData<Plan> extends InheritedProxy {
  readonly plan: Plan;
  /** Threads do not inherit `dns.setServers`. */
  readonly dnsServers: readonly string[] | null;
  readonly port: MessagePort;
}

export type TaskResult<Value> =
  { readonly kind: "done"; readonly value: Value } | { readonly kind: "failed"; readonly reason: string };

export type TaskMessage<Value> =
  { readonly kind: "started" } | { readonly kind: "log"; readonly line: LogLine } | TaskResult<Value>;

/** A blocked main thread cannot learn that a thread has failed to load, or has died, except by its silence. */
const startMsMax = 10_000;

let loadsPreloads = true;

/** For the rest of the process: its tasks serve every instance, and some run only when it exits. */
export function skipPreloadsInTasks(): void {
  loadsPreloads = false;
}

/** Resolves once the thread has ended. Drops the task's log lines. `signal` ends the thread, and the task fails. */
export async function awaitTask<Value>(task: ThreadTask, signal?: AbortSignal): Promise<TaskResult<Value>> {
  const { worker, port } = startThread(task);
  let unsubscribe = (): void => undefined;
  const result = await new Promise<TaskResult<Value>>((resolve) => {
    unsubscribe = onAbort(signal, () => resolve({ kind: "failed", reason: "it was cancelled" }));
    const receive = (message: TaskMessage<Value>): void => {
      if (message.kind === "done" || message.kind === "failed") resolve(message);
    };
    port.on("message", receive);
    worker.on("error", (cause) => resolve(ended(messageOf(cause))));
    worker.on("exit", (code) => {
      // This event can overtake the thread's last messages.
      for (const message of queuedMessages<Value>(port)) receive(message);
      resolve(ended(`its thread exited with code ${code}`));
    });
  });
  unsubscribe();
  port.close();
  await worker.terminate();
  return result;
}

/**
 * For a process that exits. Returns a function that never blocks, passes on the task's log lines, and gives null until
 * the end. The task fails if it logs nothing for `silenceMsMax`.
 */
export function pollTask<Value>(
  task: ThreadTask,
  silenceMsMax: number,
  log: (line: LogLine) => void,
): () => TaskResult<Value> | null {
  leaveDeletedDirectory(loggerOf(log));
  const { worker, port } = startThread(task);
  worker.on("error", () => undefined).unref();
  let deadlineMs = realClock.monotonic() + startMsMax;
  return () => {
    for (const message of queuedMessages<Value>(port)) {
      if (message.kind === "done" || message.kind === "failed") return message;
      if (message.kind === "log") log(message.line);
      deadlineMs = realClock.monotonic() + silenceMsMax;
    }
    return realClock.monotonic() < deadlineMs ? null : ended("its thread does not respond");
  };
}

function* queuedMessages<Value>(port: MessagePort): Generator<TaskMessage<Value>> {
  for (let next = receiveMessageOnPort(port); next !== undefined; next = receiveMessageOnPort(port))
    yield next.message as TaskMessage<Value>;
}

function ended(reason: string): TaskResult<never> {
  return { kind: "failed", reason: withPreloads(reason, threadOptions(loadsPreloads)) };
}

function startThread({ thread, plan, transferList = [] }: ThreadTask): {
  readonly worker: Worker;
  readonly port: MessagePort;
} {
  shareLookups();
  const resourceLimits = resourceLimitsOf("task", readContainerBytes());
  const { port1, port2 } = new MessageChannel();
  const workerData: TaskData<object> = { plan, dnsServers: programServers(), port: port2, ...inheritedProxy() };
  const options = { name: `balsa-${thread}`, ...threadOptions(loadsPreloads), resourceLimits, workerData };
  return {
    worker: new Worker(threadEntry(thread), { ...options, transferList: [port2, ...transferList] }),
    port: port1,
  };
}
