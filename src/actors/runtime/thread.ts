/**
 * @module
 * The protocol between the main thread and an actor thread: the ports, the control calls, and the failure report.
 */

import { isMainThread, type MessagePort, type Worker, workerData } from "node:worker_threads";
import type { ChangesRequest, ChangesResult } from "../../base/changes-request.ts";
import { codeOf, isError } from "../../base/errors/caught.ts";
import type { InheritedProxy } from "../../base/http/environment-proxy.ts";
import { isObject } from "../../base/json/object.ts";
import type { LogFields, LogLevel } from "../../base/logger.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import type { TlsPortName } from "../../base/tls/mode.ts";
import type { BufferGrowth } from "./buffer-collection.ts";
import type {
  ActorName,
  AdvertisedAddresses,
  InstanceReport,
  LinkCuts,
  PeerAddress,
  RecoveryOrder,
} from "./context.ts";

/** The thread's `workerData`. */
export interface ThreadData extends InheritedProxy {
  readonly name: ActorName;
  readonly config: unknown;
  readonly bufferGrowth: BufferGrowth | undefined;
  readonly counters: SharedArrayBuffer;
  /** The memory of its `TerminationLatch`. */
  readonly latch: SharedArrayBuffer;
  /** The data channels, by the name of the other actor. */
  readonly channels: Readonly<Record<string, MessagePort>>;
  /** Main calls the actor here. */
  readonly control: MessagePort;
  /** The actor calls main here. */
  readonly supervisor: MessagePort;
}

/** Whether this code runs on the thread of an actor. */
export function isActorThread(): boolean {
  const data: unknown = workerData;
  return !isMainThread && isObject(data) && "latch" in data && "supervisor" in data;
}

/** The main thread's calls to an actor thread (over Comlink). */
export interface ThreadControl {
  drain(requestsMsMax?: number): Promise<void>;
  stop(requestsMsMax?: number): Promise<void>;
  /** Ends the thread without stopping its actor. Never responds. */
  exit(): void;
  stall(milliseconds: number): void;
  prepareExit(): Promise<void>;
  /** In effect when it resolves. */
  setCuts(cuts: LinkCuts): Promise<void>;
  setAddresses(advertised: AdvertisedAddresses): Promise<void>;
  setCredentials(port: TlsPortName, credentials: Credentials): Promise<void>;
  expectPeers(peers: readonly PeerAddress[]): Promise<void>;
  setInstance(report: InstanceReport): Promise<void>;
  readChanges(request: ChangesRequest): Promise<ChangesResult>;
}

/** A call from a main thread that is blocked, and so cannot use Comlink. The result, or null, is posted to `port`. */
export type PolledCall = { readonly port: MessagePort } & (
  | { readonly kind: "drain" }
  | { readonly kind: "readChanges"; readonly request: ChangesRequest }
);

/** An actor thread's calls to the main thread (over Comlink). */
export interface SupervisorControl {
  started(): void;
  keep(realPath: string): Promise<void>;
  release(realPath: string): Promise<void>;
  listening(port: number, listener?: "etcd"): void;
  recover(order: RecoveryOrder): void;
  wake(): void;
  log(level: LogLevel, message: string, fields: LogFields): void;
}

/** An error as plain data, which can cross threads. */
export interface ThreadFailure {
  readonly name: string;
  readonly message: string;
  readonly stack: string;
  /** The code of the error or of its cause, such as `EADDRINUSE`. */
  readonly code?: string | undefined;
}

/** The last message of a thread that fails. */
export interface ThreadFailed {
  readonly kind: "failed";
  /** No code of the actor has caught the error, so it may come from a preload. */
  readonly isUncaught: boolean;
  readonly failure: ThreadFailure;
}

export function threadFailureOf(cause: unknown): ThreadFailure {
  if (!isError(cause)) return { name: "Error", message: String(cause), stack: "" };
  return { name: cause.name, message: messageWithCause(cause), stack: cause.stack ?? "", code: codeOf(cause) };
}

export function isThreadFailed(message: unknown): message is ThreadFailed {
  return isObject(message) && "kind" in message && message.kind === "failed";
}

/** Settles like `call`, or rejects when the thread ends first or has ended: Comlink itself would wait for ever. */
export async function whileAlive<T>(worker: Worker, call: Promise<T>): Promise<T> {
  if (worker.threadId === -1) throw new Error("the thread has ended");
  let onExit: () => void = () => undefined;
  const ended = new Promise<never>((_, reject) => {
    onExit = () => reject(new Error("the thread has ended"));
    worker.once("exit", onExit);
  });
  try {
    return await Promise.race([call, ended]);
  } finally {
    worker.off("exit", onExit);
  }
}

function messageWithCause(error: Error): string {
  return isError(error.cause) ? `${error.message}: ${error.cause.message}` : error.message;
}
