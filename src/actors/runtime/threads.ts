/**
 * @module
 * The main thread's side of the actor threads: starts a node's four threads, stops them in order, and reports one that
 * ends unexpectedly.
 */

import {
  MessageChannel,
  type MessagePort,
  type ResourceLimits,
  receiveMessageOnPort,
  Worker,
} from "node:worker_threads";
import { expose, type Remote } from "comlink";
import { TerminationLatch } from "../../base/async/termination-latch.ts";
import { sleep } from "../../base/async/timer.ts";
import type { ChangesRequest, ChangesResult } from "../../base/changes-request.ts";
import { shareLookups } from "../../base/dns/lookup.ts";
import { inheritedProxy } from "../../base/http/environment-proxy.ts";
import type { LogFields, LogLevel } from "../../base/logger.ts";
import type { Credentials } from "../../base/tls/credentials.ts";
import type { TlsPortName } from "../../base/tls/mode.ts";
import type { BufferGrowth } from "./buffer-collection.ts";
import type { ActorChannel } from "./channel.ts";
import {
  type ActorName,
  type AdvertisedAddresses,
  actorChannels,
  actorNames,
  type InstanceReport,
  type LinkCuts,
  type ListenerName,
  type PeerAddress,
  type RecoveryOrder,
} from "./context.ts";
import { endpointOf, remoteOf } from "./endpoint.ts";
import { threadOptions, withPreloads } from "./preloads.ts";
import { createCounterMemory, SharedCounters } from "./shared-counters.ts";
import { registerThread, terminateThread, terminateThreadsNow } from "./terminate.ts";
import {
  isThreadFailed,
  type PolledCall,
  type SupervisorControl,
  type ThreadControl,
  type ThreadData,
  type ThreadFailure,
  threadFailureOf,
  whileAlive,
} from "./thread.ts";

/** The main thread's handlers for calls from its actors. */
export interface ThreadHandlers {
  keep(realPath: string): Promise<void>;
  release(realPath: string): Promise<void>;
  listening(listener: ListenerName, port: number): void;
  recover?(order: RecoveryOrder): void;
  wake?(): void;
  log(level: LogLevel, actor: ActorName, message: string, fields: LogFields): void;
}

export interface ThreadsOptions {
  /** Each actor's compiled entry file and configuration. */
  readonly actors: Readonly<
    Record<ActorName, { readonly entry: URL; readonly config: unknown; readonly limits?: ResourceLimits }>
  >;
  readonly handlers: ThreadHandlers;
  /** When the threads start collections themselves. Default: never. */
  readonly bufferGrowth?: BufferGrowth | undefined;
  /** Default: true. */
  readonly preloads?: boolean | undefined;
}

/** An actor ended without being stopped. */
export class ActorEndedError extends Error {
  readonly actor: ActorName;
  readonly failure: ThreadFailure;
  readonly code: string | undefined;

  constructor(actor: ActorName, failure: ThreadFailure) {
    super(`the ${actor} actor ended: ${failure.message}`);
    this.name = "ActorEndedError";
    this.actor = actor;
    this.failure = failure;
    this.code = failure.code;
  }
}

interface Actor {
  readonly worker: Worker;
  readonly control: Remote<ThreadControl>;
  readonly exited: Promise<void>;
  /** Resolves when the actor has started. */
  readonly started: Promise<void>;
  readonly hasStarted: () => boolean;
  readonly ports: readonly MessagePort[];
}

/** The threads of one node. */
export class Threads {
  readonly #firstEnd = Promise.withResolvers<ActorEndedError>();
  readonly counterMemory: SharedArrayBuffer = createCounterMemory();
  /** Resolves with the first actor that ends unexpectedly. Never resolves after an orderly stop. */
  readonly firstEnd: Promise<ActorEndedError> = this.#firstEnd.promise;
  readonly #actors = new Map<ActorName, Actor>();
  #stopping = false;
  #keepsProcess = true;
  /** The number of calls to threads in flight. */
  #calls = 0;
  /** The main thread's end of its channel to ingress. */
  readonly #ingressPort: MessagePort;

  constructor(options: ThreadsOptions) {
    shareLookups();
    const channels = openChannels();
    const { port1, port2 } = new MessageChannel();
    this.#ingressPort = port1;
    Object.assign(channels.get("ingress") ?? {}, { main: port2 });
    try {
      for (const name of actorNames) this.#actors.set(name, this.#start(name, options, channels.get(name) ?? {}));
    } catch (cause) {
      // A thread could not be created. Do not leave the others running.
      void this.terminate();
      throw cause;
    }
  }

  /**
   * The threads keep the process alive until this is called. Afterwards they do so only during a call or a shutdown.
   */
  letProcessEnd(): void {
    this.#keepsProcess = false;
    this.#updateRefs();
  }

  /** Opens the main thread's data channel to ingress. Call it once. The channel does not keep the process alive. */
  async channelToIngress<Received, Sent>(
    onMessage: (message: Received) => void,
    onClose: () => void,
  ): Promise<ActorChannel<Received, Sent>> {
    // Imported lazily: it loads cbor-x, and most nodes have no such channel. Messages wait in the port meanwhile.
    const { ActorChannel } = await import("./channel.ts");
    const channel = new ActorChannel<Received, Sent>(this.#ingressPort, new SharedCounters(this.counterMemory), {
      own: "main",
      peer: "ingress",
    });
    channel.onMessages((messages) => {
      for (const message of messages) onMessage(message);
    });
    this.#ingressPort.once("close", onClose);
    this.#ingressPort.unref();
    return channel;
  }

  /** Resolves when all four have started; rejects with the first that could not. */
  async started(): Promise<void> {
    const ended = this.firstEnd.then((end) => Promise.reject(end));
    await Promise.race([Promise.all([...this.#actors.values()].map((actor) => actor.started)), ended]);
  }

  hasStarted(name: ActorName): boolean {
    return this.#actor(name).hasStarted();
  }

  /**
   * Stops the actors one by one, in the given order. An actor that exits instead counts as stopped. `onDrained` runs once
   * ingress acknowledges nothing more, and can still read changes.
   */
  async stop(
    order: readonly ActorName[],
    graceMs: number,
    requestsMsMax?: number,
    onDrained?: () => Promise<void>,
  ): Promise<void> {
    this.#startShutdown();
    for (const name of order) {
      const { worker, control } = this.#actor(name);
      const stop = async (): Promise<void> => {
        if (name === "ingress" && onDrained !== undefined)
          await control
            .drain(requestsMsMax)
            .then(onDrained)
            .catch(() => undefined);
        await control.stop(requestsMsMax);
      };
      await Promise.race([
        whileAlive(worker, stop()).catch(() => undefined),
        sleep(graceMs, undefined, { background: true }),
      ]);
    }
    await this.terminate();
  }

  /** Terminates all threads immediately. */
  async terminate(): Promise<void> {
    this.#startShutdown();
    const actors = [...this.#actors.values()];
    await Promise.all(actors.map(({ worker }) => terminateThread(worker)));
    await Promise.all(actors.map((actor) => actor.exited));
    for (const actor of actors) for (const port of actor.ports) port.close();
    this.#ingressPort.close();
  }

  /** Like `terminate`, while the process exits. */
  terminateNow(): void {
    terminateThreadsNow([...this.#actors.values()].map(({ worker }) => worker));
  }

  /** Ends one thread as if it had crashed. */
  crash(name: ActorName): void {
    void terminateThread(this.#actor(name).worker);
  }

  /** Blocks one thread completely for the given time. */
  async stall(name: ActorName, milliseconds: number): Promise<void> {
    await this.#callActor(name, (control) => control.stall(milliseconds));
  }

  /** In effect when it resolves. */
  async setCuts(cuts: LinkCuts): Promise<void> {
    await this.#callActor("raft", (control) => control.setCuts(cuts));
  }

  async setAddresses(advertised: AdvertisedAddresses): Promise<void> {
    for (const name of ["ingress", "raft"] as const) {
      await this.#callActor(name, (control) => control.setAddresses(advertised));
    }
  }

  /** Sets the credentials for new connections, after their files were replaced. */
  async setCredentials(port: TlsPortName, credentials: Credentials): Promise<void> {
    for (const name of port === "http" ? (["ingress"] as const) : (["raft", "ingress"] as const)) {
      await this.#callActor(name, (control) => control.setCredentials(port, credentials));
    }
  }

  async expectPeers(peers: readonly PeerAddress[]): Promise<void> {
    await this.#callActor("raft", (control) => control.expectPeers(peers));
  }

  /** Posts the report before it returns, so it also works in an `exit` listener. */
  async setInstance(report: InstanceReport): Promise<void> {
    const names = ["ingress", "raft"] as const;
    await Promise.all(names.map((name) => this.#callActor(name, (control) => control.setInstance(report))));
  }

  /** Posts the request before it returns, so it also works in an `exit` listener. */
  async prepareExit(): Promise<void> {
    await this.#callActor("raft", (control) => control.prepareExit());
  }

  readChanges(request: ChangesRequest): Promise<ChangesResult> {
    return this.#callActor<ChangesResult>("ingress", (control) => control.readChanges(request));
  }

  /** Like `readChanges`, for a main thread that is blocked. The function gives the result once, and otherwise null. */
  pollChanges(request: ChangesRequest): () => ChangesResult | null {
    const poll = this.#pollIngress((port) => ({ kind: "readChanges", request, port }));
    return () => {
      const response = poll();
      return response === undefined ? null : ((response.message as ChangesResult | null) ?? { kind: "behind" });
    };
  }

  /** For a main thread that is blocked: has ingress end its requests now. The function gives true once, when it has. */
  pollDrain(): () => boolean {
    const poll = this.#pollIngress((port) => ({ kind: "drain", port }));
    return () => poll() !== undefined;
  }

  #pollIngress(callTo: (port: MessagePort) => PolledCall): () => { readonly message: unknown } | undefined {
    const { port1, port2 } = new MessageChannel();
    this.#actor("ingress").worker.postMessage(callTo(port2), [port2]);
    return () => receiveMessageOnPort(port1);
  }

  /** Rejects if the thread ends before it responds. */
  async #callActor<Result>(
    name: ActorName,
    call: (control: Remote<ThreadControl>) => Promise<Result>,
  ): Promise<Result> {
    const { worker, control } = this.#actor(name);
    this.#calls += 1;
    this.#updateRefs();
    try {
      return await whileAlive(worker, call(control));
    } finally {
      this.#calls -= 1;
      this.#updateRefs();
    }
  }

  /** Keeps the process alive until all threads have ended. */
  #startShutdown(): void {
    this.#stopping = true;
    this.#keepsProcess = true;
    this.#updateRefs();
  }

  #updateRefs(): void {
    const keep = this.#keepsProcess || this.#calls > 0;
    for (const { worker } of this.#actors.values()) {
      if (keep) worker.ref();
      else worker.unref();
    }
  }

  #actor(name: ActorName): Actor {
    const actor = this.#actors.get(name);
    if (actor === undefined) throw new RangeError(`there is no actor ${name}`);
    return actor;
  }

  #start(name: ActorName, options: ThreadsOptions, channels: Readonly<Record<string, MessagePort>>): Actor {
    const control = new MessageChannel();
    const supervisor = new MessageChannel();
    const { entry, config } = options.actors[name];
    const latch = new TerminationLatch();
    const data: ThreadData = {
      name,
      config,
      bufferGrowth: options.bufferGrowth,
      counters: this.counterMemory,
      latch: latch.memory,
      channels,
      control: control.port2,
      supervisor: supervisor.port2,
      ...inheritedProxy(),
    };
    const inherited = threadOptions(options.preloads ?? true);
    const worker = new Worker(entry, {
      name: `balsa-${name}`,
      ...inherited,
      workerData: data,
      transferList: [...Object.values(channels), control.port2, supervisor.port2],
      resourceLimits: options.actors[name].limits,
    });
    const started = new Promise<void>((resolve) => {
      expose(supervisorFor(name, options.handlers, resolve), endpointOf(supervisor.port1));
    });
    let hasStarted = false;
    void started.then(() => {
      hasStarted = true;
    });
    let failure: ThreadFailure | undefined;
    const unexplained = (cause: ThreadFailure): ThreadFailure => ({
      ...cause,
      message: withPreloads(cause.message, inherited),
    });
    worker.on("message", (message: unknown) => {
      if (isThreadFailed(message)) failure = message.isUncaught ? unexplained(message.failure) : message.failure;
    });
    worker.on("error", (error) => {
      failure ??= unexplained(threadFailureOf(error));
    });
    const exited = new Promise<void>((resolve) => {
      worker.on("exit", (exitCode) => {
        resolve();
        const unknown = { name: "Error", message: `its thread exited with code ${exitCode}`, stack: "" };
        if (!this.#stopping) this.#firstEnd.resolve(new ActorEndedError(name, failure ?? unexplained(unknown)));
      });
    });
    const remote = remoteOf<ThreadControl>(control.port1);
    const askToExit = (): boolean => {
      if (hasStarted && name !== "ingress") return false;
      remote.exit().catch(() => undefined);
      return true;
    };
    registerThread(worker, { latch, exited, askToExit });
    const ports = [control.port1, supervisor.port1];
    // Only the worker decides whether the process stays alive.
    for (const port of ports) port.unref();
    return { worker, control: remote, exited, started, hasStarted: () => hasStarted, ports };
  }
}

/** Creates one MessageChannel per pair of actors. Returns each actor's ports, keyed by the actor at the other end. */
function openChannels(): Map<ActorName, Record<string, MessagePort>> {
  const ends = new Map<ActorName, Record<string, MessagePort>>(actorNames.map((name) => [name, {}]));
  for (const [one, other] of actorChannels) {
    const channel = new MessageChannel();
    Object.assign(ends.get(one) ?? {}, { [other]: channel.port1 });
    Object.assign(ends.get(other) ?? {}, { [one]: channel.port2 });
  }
  return ends;
}

function supervisorFor(name: ActorName, handlers: ThreadHandlers, started: () => void): SupervisorControl {
  return {
    started,
    keep: (realPath) => handlers.keep(realPath),
    release: (realPath) => handlers.release(realPath),
    listening: (port, listener) => handlers.listening(listener ?? name, port),
    recover: (order) => handlers.recover?.(order),
    wake: () => handlers.wake?.(),
    log: (level, message, fields) => handlers.log(level, name, message, fields),
  };
}
