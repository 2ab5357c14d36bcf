/**
 * @module
 * The worker's side of an actor thread: connects its ports to the actor, and reports how it ends.
 */

import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { expose, type Remote } from "comlink";
import { adoptLatch, TerminationLatch } from "../../base/async/termination-latch.ts";
import { watchBuffers } from "./buffer-collection.ts";
import { ActorChannel, type MessageForms, plainForms } from "./channel.ts";
import type { ActorContext, ActorName, LogFields, RunningActor, StartActor, Supervisor } from "./context.ts";
import { endpointOf, remoteOf } from "./endpoint.ts";
import { canCollect, collectWhenIdle } from "./idle-collection.ts";
import { watchEventLoop } from "./loop-delay.ts";
import { SharedCounters } from "./shared-counters.ts";
import {
  type PolledCall,
  type SupervisorControl,
  type ThreadControl,
  type ThreadData,
  type ThreadFailed,
  threadFailureOf,
} from "./thread.ts";

/** Runs the actor of this thread until main stops it or it fails. A worker entry calls it once. */
export function runActor<Config>(start: StartActor<Config>, forms: MessageForms = plainForms): void {
  const data = workerData as ThreadData;
  const latch = new TerminationLatch(data.latch);
  adoptLatch(latch);
  process.on("exit", () => latch.announceExit());
  const counters = new SharedCounters(data.counters);
  const fail = (cause: unknown): void => endThread(data, cause, false);
  for (const event of ["uncaughtException", "unhandledRejection"])
    process.on(event, (cause: unknown) => endThread(data, cause, true));

  const main = remoteOf<SupervisorControl>(data.supervisor);
  const supervisor = supervisorOf(main, counters, fail);
  watchEventLoop(counters, `loopDelay:${data.name}`, (lateMs) => logStall(supervisor, data.name, lateMs));
  const started = start(contextOf<Config>(data, forms, { counters, supervisor, fail }));
  const control = controlOf(started);
  expose(control, endpointOf(data.control));
  if (data.name === "ingress") parentPort?.on("message", (call: PolledCall | null) => respond(control, call));
  started.then((actor) => process.prependListener("exit", () => actor.onThreadExit?.())).catch(fail);
  started.then(() => main.started()).catch(fail);
  // A collection on the raft thread would delay heartbeats.
  if (data.name !== "raft" && canCollect()) started.then((actor) => collectWhenIdle(actor)).catch(fail);
}

function contextOf<Config>(
  data: ThreadData,
  forms: MessageForms,
  { counters, supervisor, fail }: Pick<ActorContext<Config>, "counters" | "supervisor" | "fail">,
): ActorContext<Config> {
  const { bufferGrowth: growth } = data;
  // A full collection ends with a pause of some milliseconds, which the raft thread must avoid.
  const youngOnly = data.name === "raft" && { allBytesMax: Number.POSITIVE_INFINITY };
  const onFrame = growth !== undefined && canCollect() ? watchBuffers({ ...growth, ...youngOnly }) : undefined;
  return {
    name: data.name,
    config: data.config as Config,
    counters,
    supervisor,
    fail,
    onWork: onFrame,
    channel<Received, Sent>(peer: ActorName | "main"): ActorChannel<Received, Sent> {
      return new ActorChannel<Received, Sent>(portTo(data, peer), counters, { own: data.name, peer }, forms, onFrame);
    },
  };
}

function supervisorOf(
  main: Remote<SupervisorControl>,
  counters: SharedCounters,
  fail: (cause: unknown) => void,
): Supervisor {
  return {
    acquire: (realPath) => main.keep(realPath),
    release: (realPath) => main.release(realPath),
    listening: (port, listener) => void main.listening(port, listener).catch(fail),
    recover: (order) => void main.recover(order).catch(fail),
    wake: () => void main.wake().catch(fail),
    log: (level, message, fields: LogFields = {}) =>
      void main.log(level, message, { ...termAndIndexOf(counters), ...fields }).catch(fail),
  };
}

/** The node's current term and commit index, which are added to each log line. */
function termAndIndexOf(counters: SharedCounters): LogFields {
  if (counters.get("raftStarted") === 0) return {};
  return { term: counters.get("term"), index: counters.get("commitIndex") };
}

function logStall(supervisor: Supervisor, name: ActorName, lateMs: number): void {
  const milliseconds = Math.round(lateMs);
  supervisor.log("warn", `the ${name} thread was blocked for ${milliseconds} ms`, { milliseconds });
}

function controlOf(started: Promise<RunningActor>): ThreadControl {
  return {
    stop: async (requestsMsMax) => (await started).stop(requestsMsMax),
    drain: async (requestsMsMax) => (await started).drain?.(requestsMsMax),
    exit: () => process.exit(1),
    stall(milliseconds) {
      // Blocks only after this call has returned its response. Then nothing runs on this thread until the time has
      // passed.
      setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds));
    },
    prepareExit: async () => (await started).prepareExit?.(),
    setCuts: async (cuts) => (await started).setCuts?.(cuts),
    setAddresses: async (advertised) => (await started).setAddresses?.(advertised),
    setCredentials: async (port, credentials) => (await started).setCredentials?.(port, credentials),
    setInstance: async (report) => (await started).setInstance?.(report),
    readChanges: async (request) =>
      (await started).readChanges?.(request) ?? Promise.reject(new RangeError("only ingress reads changes")),
    expectPeers: async (peers) => (await started).expectPeers?.(peers),
  };
}

/** A preloaded module of the program may get messages of its own here. */
function respond(control: ThreadControl, call: PolledCall | null): void {
  if (call?.kind !== "drain" && call?.kind !== "readChanges") return;
  const result = call.kind === "drain" ? control.drain(0) : control.readChanges(call.request);
  void result.catch(() => null).then((value) => call.port.postMessage(value ?? null));
}

function portTo(data: ThreadData, peer: string): MessagePort {
  const port = data.channels[peer];
  if (port === undefined) throw new RangeError(`${data.name} has no channel to ${peer}`);
  return port;
}

/** Reports the failure and exits. No pending message of this thread is sent afterwards. */
function endThread(data: ThreadData, cause: unknown, isUncaught: boolean): never {
  for (const port of Object.values(data.channels)) port.close();
  const last: ThreadFailed = { kind: "failed", isUncaught, failure: threadFailureOf(cause) };
  parentPort?.postMessage(last);
  process.exit(1);
}
