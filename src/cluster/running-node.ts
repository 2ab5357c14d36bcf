/**
 * @module
 * A running node: its four actors, and its lifecycle from joining and readiness to shutdown or failure.
 */

import { randomBytes, randomInt } from "node:crypto";
import type { Addresses, StoredIdentity } from "../actors/protocol/config.ts";
import type { IngressToMain, MainToIngress } from "../actors/protocol/main-ingress.ts";
import { smallGrowth, usualGrowth } from "../actors/runtime/buffer-collection.ts";
import type { ActorChannel } from "../actors/runtime/channel.ts";
import type { ActorName, InstanceReport, LinkCuts, ListenerName } from "../actors/runtime/context.ts";
import { watchEventLoop } from "../actors/runtime/loop-delay.ts";
import { SharedCounters } from "../actors/runtime/shared-counters.ts";
import { ActorEndedError, Threads } from "../actors/runtime/threads.ts";
import { ownPorts } from "../base/address/own-ports.ts";
import { onAbort } from "../base/async/abort.ts";
import { realClock } from "../base/async/clock.ts";
import { sleep } from "../base/async/timer.ts";
import { LostDataError, StartError } from "../base/errors/balsa-error.ts";
import { loggerOf } from "../base/logger.ts";
import { etcdTlsOf } from "../base/tls/mode.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import { checkArguments, warnOfCallback } from "../client/check/arguments.ts";
import type { ChangesRequest, ChangesResult } from "../storage/backup/changes-format.ts";
import { type DataDirectory, type NodeOrigin, newIncarnation } from "../storage/directory/data-directory.ts";
import type { DirectoryWatch } from "../storage/directory/directory-watch.ts";
import { actorSpecsOf, type NodeConfig } from "./actor-configs.ts";
import { joinOrReclaim } from "./heal/lost-member.ts";
import { updateHealingRecord } from "./heal/record.ts";
import { removeSetAside, resetDirectory } from "./heal/set-aside.ts";
import { isMemoryScarce } from "./host/container-memory.ts";
import { isDivergence, isLoss, LostBootstrapNodeError } from "./host/end-cause.ts";
import { giveHeadroomOnDemand, mayGiveHeadroom } from "./host/heap-headroom.ts";
import { MainLevelHandles } from "./host/level-handles.ts";
import { LocalAccess, makeLocalClient } from "./host/local-access.ts";
import { LocalPort } from "./host/local-port.ts";
import type { NodeCredentials } from "./host/node-credentials.ts";
import { readNodeStatus, statusLogFields } from "./host/node-status.ts";
import { isTestRunner } from "./host/process.ts";
import { ReadCaches } from "./host/recent-reads.ts";
import { catchUpOf, logSlowStart } from "./host/start-log.ts";
import { removeDirectory } from "./host/temporary-directory.ts";
import { type AnnounceDependencies, announce, discoverMembers, type NodeLocation } from "./join/announce.ts";
import type { CallMethod, JsonResponse } from "./join/http-exchange.ts";
import { warnOfIgnoredJoin } from "./join/ignored-join.ts";
import { join, seedUrlsOf } from "./join/join.ts";
import { ManagedMember, type ManagedOptions, type MemberContact } from "./join/managed-member.ts";
import { type NodeCallOptions, type NodeCalls, type NodeEndpoint, readinessPauseMs } from "./join/node-calls.ts";
import { yieldToOlderCluster } from "./join/other-cluster.ts";
import { watchForReplacement } from "./join/replaced.ts";
import { localAddress, localUrl, withPorts } from "./options/addresses.ts";
import { checkActor, checkCuts, checkDuration } from "./options/check-arguments.ts";
import { healSilenceMs } from "./options/defaults.ts";
import type { BalsaNode, NodeOptions, NodeStanding } from "./options/options.ts";
import { ProgramLoader } from "./options/program-caches.ts";

/** Ingress stops first, so no new requests arrive. Then raft transfers leadership, and then the disk actors stop. */
const stopOrder: readonly ActorName[] = ["ingress", "raft", "store", "log"];
const stopGraceMs = 4_000;
/** Raft gives up sooner, unless its thread hangs. */
const prepareExitMsMax = 1_000;
const startPollMs = 10;
/** How long a ready node waits for the response to its join request. */
const joinResponseMsMax = 1_000;

export class RunningNode implements BalsaNode {
  readonly #closed = Promise.withResolvers<void>();
  readonly id: string;
  readonly data: string;
  readonly closed: Promise<void> = this.#closed.promise;
  readonly counters: SharedCounters;
  readonly messagePort: LocalPort;
  /** Set once a node of a managed cluster has started. */
  managed: ManagedMember | null = null;
  readonly #isTemporary: boolean;
  readonly #options: NodeOptions;
  #addresses: Addresses;
  /** The ports that the OS assigned. */
  readonly #ports = new Map<ListenerName, number>();
  readonly #begin: NodeOrigin;
  readonly #directory: DataDirectory;
  readonly #directoryWatch: DirectoryWatch;
  readonly #identity: StoredIdentity;
  readonly #credentials: NodeCredentials;
  readonly #calls: NodeCalls;
  readonly #levelHandles: MainLevelHandles;
  readonly #localAccess: LocalAccess;
  readonly #threads: Threads;
  readonly #cancellation = new AbortController();
  readonly #loopTimer: NodeJS.Timeout;
  readonly #endHeadroom: (() => void) | undefined;
  #channel: Promise<ActorChannel<IngressToMain, MainToIngress>> | undefined;
  #endStartLog: (() => void) | undefined;
  #client: BalsaClient | null = null;
  #joining: Promise<void> = Promise.resolve();
  #readiness: Promise<void> | null = null;
  #closing: Promise<void> | null = null;

  constructor(
    config: Omit<NodeConfig, "origin" | "seed" | "localTokenHash">,
    { isTemporary, localToken }: { readonly isTemporary: boolean; readonly localToken: string },
  ) {
    const { options, addresses, begin, identity } = config;
    this.id = options.id;
    this.data = options.data;
    this.#isTemporary = isTemporary;
    this.#localAccess = new LocalAccess(localToken, config.directoryWatch);
    this.#levelHandles = new MainLevelHandles(config.containerBytes);
    this.#options = options;
    this.#addresses = addresses;
    this.#begin = begin;
    this.#directory = config.directory;
    this.#directoryWatch = config.directoryWatch;
    this.#identity = identity;
    this.#credentials = config.credentials;
    this.#calls = config.calls;
    // Prevents an unhandled rejection. Callers that await `closed` still receive the error.
    this.closed.catch(() => undefined);
    const hasHeadroom = !config.hasProgram && mayGiveHeadroom(config.containerBytes);
    const bufferGrowth = isMemoryScarce(config.containerBytes) ? smallGrowth : usualGrowth;
    this.#threads = new Threads({
      actors: actorSpecsOf({
        ...config,
        localTokenHash: this.#localAccess.hash,
        origin: randomInt(1, 2 ** 47),
        seed: randomBytes(4).readUInt32BE(),
      }),
      // Beside the headroom, young collections cost more than they save.
      bufferGrowth: hasHeadroom ? undefined : bufferGrowth,
      preloads: options.preloads,
      handlers: {
        keep: (realPath) => this.#levelHandles.acquire(realPath),
        release: (realPath) => this.#levelHandles.release(realPath),
        listening: (listener, port) => this.#onListening(listener, port),
        recover: (order) => config.managed?.onRecoveryRequest?.(order),
        wake: () => config.managed?.onWake?.(),
        log: (level, actor, message, fields) => options.log({ level, actor, message, fields }),
      },
    });
    config.managed?.onThreads?.(() => {
      this.#threads.terminateNow();
      return this.#levelHandles.paths;
    });
    this.counters = new SharedCounters(this.#threads.counterMemory);
    this.messagePort = new LocalPort(() => this.#connect(), new ReadCaches(this.counters, identity.clusterId));
    if (options.caches !== undefined) this.#connect().catch((cause: unknown) => this.#fail(cause));
    this.#loopTimer = watchEventLoop(this.counters, "loopDelay:main");
    this.#endHeadroom = hasHeadroom ? giveHeadroomOnDemand(this.counters) : undefined;
    const { replaced } = config.directoryWatch;
    onAbort(replaced, () => this.#fail(replaced.reason));
    void this.#threads.firstEnd.then((end) => this.#fail(end));
  }

  get httpUrl(): string {
    return localUrl(this.#addresses.httpListen, this.#credentials.of("http").mode);
  }

  get etcdUrl(): string | undefined {
    const { etcdListen } = this.#addresses;
    return etcdListen === undefined ? undefined : localUrl(etcdListen, etcdTlsOf(this.#credentials.of("http")).mode);
  }

  get raftAddr(): string {
    return this.#addresses.raftListen;
  }

  get standing(): NodeStanding {
    return readNodeStatus(this.counters);
  }

  get contact(): MemberContact {
    const { localNode, clusterId, own } = this.#membership;
    return { localNode, clusterId, own, localToken: this.#localAccess.token };
  }

  get client(): BalsaClient {
    this.#client ??= this.makeClient();
    return this.#client;
  }

  /** Creates a client like `client`. The caller must close it. */
  makeClient(): BalsaClient {
    return makeLocalClient({ endpoints: [this.httpUrl], token: this.#localAccess.token }, () => this.messagePort);
  }

  /** Sends an HTTP request to this node with its local token. */
  request(method: CallMethod, path: string, body: unknown, limits: NodeCallOptions): Promise<JsonResponse> {
    return this.#calls.request(method, localAddress(this.#addresses.httpListen), path, body, limits);
  }

  /** Waits for the actors, then joins or announces in the background. Aborting `signal` meanwhile stops the node. */
  async start(cuts: LinkCuts, signal?: AbortSignal, managed?: ManagedOptions): Promise<void> {
    const abort = (): void => this.#fail(signal?.reason);
    signal?.addEventListener("abort", abort, { once: true });
    const starting = { counters: this.counters, isLogOpen: () => this.#threads.hasStarted("log") };
    this.#endStartLog = logSlowStart(starting, loggerOf(this.#options.log));
    try {
      // Sent first, so the cuts apply before any peer is dialled.
      const cut = this.#threads.setCuts(cuts);
      cut.catch(() => undefined); // If the thread fails, `started` reports the cause.
      await Promise.race([this.#threads.started(), this.closed]);
      await cut;
      await this.#publishAddresses();
      if (!this.#isTemporary) await this.#localAccess.publish(this.#directory.path, this.httpUrl);
    } catch (cause) {
      // A failed actor stops the node itself. A failure on this thread, as on a full disk, does not.
      if (cause instanceof StartError) this.#fail(cause);
      await this.closed.catch(() => undefined);
      throw startErrorOf(cause);
    } finally {
      signal?.removeEventListener("abort", abort);
    }
    if (isTestRunner()) this.#threads.letProcessEnd();
    // `setCredentials` rejects only if the thread has stopped, which stops the node too.
    this.#credentials.watch((port, renewed) => void this.#threads.setCredentials(port, renewed).catch(() => undefined));
    this.#joining = managed === undefined ? this.#joinOrAnnounce() : this.#runManaged(managed);
  }

  /** Sets what the HTTP port reports about the instance of `auto`. Rejects if the node has stopped. */
  setInstance(report: InstanceReport): Promise<void> {
    return this.#threads.setInstance(report);
  }

  /** Encodes the changes since a position as a change file. Rejects once ingress has stopped. */
  readChanges(request: ChangesRequest): Promise<ChangesResult> {
    return this.#threads.readChanges(request);
  }

  /** See `Threads.pollChanges`. */
  pollChanges(request: ChangesRequest): () => ChangesResult | null {
    return this.#threads.pollChanges(request);
  }

  /** See `Threads.pollDrain`. */
  pollDrain(): () => boolean {
    return this.#threads.pollDrain();
  }

  /**
   * For a main thread that will not return to its event loop: has the cluster time recorded, so that leases keep their
   * remaining time. Returns a function that tells whether the process may end.
   */
  prepareExit(): () => boolean {
    if (this.counters.get("leases") === 0) return () => true;
    const giveUpAt = realClock.monotonic() + prepareExitMsMax;
    this.#threads.prepareExit().catch(() => undefined);
    return () => this.counters.get("exitPrepared") === 1 || realClock.monotonic() >= giveUpAt;
  }

  /** Closes the node once `signal` aborts. */
  closeOn(signal: AbortSignal): void {
    const unsubscribe = onAbort(signal, () => void this.close());
    this.closed.then(unsubscribe, unsubscribe);
  }

  /** Reports a resync in `GET /status` and `GET /metrics` until the node is ready. */
  publishResync(): void {
    const end = (): void => this.counters.set("resyncing", 0);
    this.counters.set("resyncing", 1);
    this.ready().then(end, end);
  }

  async ready(): Promise<void> {
    checkArguments(arguments, 0, "await node.ready()");
    // Concurrent callers share one poll: the CLI, scheduled backups and the resync.
    this.#readiness ??= this.#untilReady().finally(() => {
      this.#readiness = null;
    });
    return await this.#readiness;
  }

  async #untilReady(): Promise<void> {
    const ended = this.closed.then(() => Promise.reject(new StartError("the node was closed before it was ready")));
    ended.catch(() => undefined);
    const startedAtMs = realClock.monotonic();
    while (!(await Promise.race([this.#isReady(), ended])))
      await sleep(readinessPauseMs(realClock.monotonic() - startedAtMs));
    // The join response arrives once the other members also know this node.
    if (this.#begin.kind === "join" && this.managed === null)
      await Promise.race([this.#joining, sleep(joinResponseMsMax), ended]);
  }

  close(): Promise<void> {
    warnOfCallback(arguments, "await node.close()");
    return this.stop();
  }

  /** Like `close`. `requestsMsMax` shortens the wait for open requests. `onDrained` runs after that wait. */
  stop(requestsMsMax?: number, onDrained?: () => Promise<void>): Promise<void> {
    // An orderly stop writes files. If the check finds another directory, the node has failed by now.
    this.#directoryWatch.isReplaced();
    this.#closing ??= this.#close(requestsMsMax, onDrained);
    return this.#closing;
  }

  async crash(actor?: ActorName): Promise<void> {
    checkArguments(arguments, 1, "crash(actor)");
    if (actor !== undefined) checkActor(actor);
    if (this.#closing === null && actor !== undefined) this.#threads.crash(actor);
    else this.#fail(new Error(`${this.id} was crashed on purpose`));
    await this.closed.catch(() => undefined);
  }

  async stall(actor: ActorName, milliseconds: number): Promise<void> {
    checkArguments(arguments, 2, "stall(actor, milliseconds)");
    checkActor(actor);
    checkDuration(milliseconds);
    await this.#threads.stall(actor, milliseconds).catch(() => undefined);
  }

  async setCuts(cuts: LinkCuts): Promise<void> {
    checkArguments(arguments, 1, "setCuts(cuts)");
    checkCuts(cuts);
    // A stopped node has no links.
    if (this.#closing === null) await this.#threads.setCuts(cuts);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Opens the channel to ingress, once the program needs it. */
  #connect(): Promise<ActorChannel<IngressToMain, MainToIngress>> {
    this.#channel ??= this.#openChannel();
    return this.#channel;
  }

  async #openChannel(): Promise<ActorChannel<IngressToMain, MainToIngress>> {
    const loader = new ProgramLoader(this.#options.caches ?? {}, this.#options);
    const onMessage = (message: IngressToMain): void => {
      if (message.kind === "loadValue") void loader.handleLoad(message).then((result) => channel.send([result]));
      else this.messagePort.onMessage(message);
    };
    const channel = await this.#threads.channelToIngress<IngressToMain, MainToIngress>(onMessage, () =>
      this.messagePort.close(),
    );
    return channel;
  }

  /** Sends the actors their advertised addresses if the OS assigned a port. They already know fixed ports. */
  async #publishAddresses(): Promise<void> {
    const before = this.#addresses;
    this.#addresses = withPorts(before, this.#ports);
    this.#calls.setOwn(this.#ownEndpoint, this.#localAccess.token);
    const { httpAdvertise, raftAdvertise } = this.#addresses;
    if (httpAdvertise === before.httpAdvertise && raftAdvertise === before.raftAdvertise) return;
    await this.#threads.setAddresses({ httpAdvertise, raftAdvertise });
  }

  async #close(requestsMsMax: number | undefined, onDrained?: () => Promise<void>): Promise<void> {
    this.messagePort.isOpen = false;
    this.#cancellation.abort();
    try {
      await this.#threads.stop(stopOrder, stopGraceMs, requestsMsMax, onDrained);
      await this.#release();
      await this.#joining;
      this.#closed.resolve();
    } catch (cause) {
      this.#closed.reject(cause);
    }
  }

  #onListening(listener: ListenerName, port: number): void {
    this.#ports.set(listener, port);
    ownPorts.add(port);
    const forget = (): void => void ownPorts.delete(port);
    this.closed.then(forget, forget);
  }

  /** Does nothing if the node is already stopping. */
  #fail(cause: unknown): void {
    this.#closing ??= this.#terminate(cause);
    this.#closing.catch(() => undefined); // `closed` and `close()` report the error.
  }

  /** Stops all threads immediately, and rejects `closed` with the cause. */
  async #terminate(first: unknown): Promise<void> {
    let cause = first;
    this.messagePort.close();
    this.#cancellation.abort();
    try {
      await this.#threads.terminate();
      // Another directory's files cause all kinds of errors, and none of them may lead to a repair.
      if (this.#directoryWatch.isReplaced()) cause = this.#directoryWatch.replaced.reason;
      const { path } = this.#directory;
      if (isLoss(cause) && !this.#isTemporary) await updateHealingRecord(path, { loss: cause.failure.message });
      if (isDivergence(cause) && !this.#isTemporary)
        await updateHealingRecord(path, { divergence: cause.failure.message });
      await this.#release();
      if (cause instanceof LostBootstrapNodeError && !this.#isTemporary) {
        const { clusterId, begin } = cause;
        await resetDirectory(this.#directory, { nodeId: this.id, clusterId, incarnation: newIncarnation(), begin });
        await removeSetAside(this.#directory); // The old log held no data.
      }
    } finally {
      this.#closed.reject(cause);
    }
  }

  async #release(): Promise<void> {
    clearInterval(this.#loopTimer);
    this.#endStartLog?.();
    this.#endHeadroom?.();
    this.messagePort.close();
    this.#credentials.close();
    this.#localAccess.close();
    this.#client?.close();
    await this.#levelHandles.releaseAll();
    if (this.#isTemporary && !this.#directoryWatch.isReplaced()) await removeDirectory(this.data);
  }

  /** What joining and announcing need from this node. */
  get #membership(): Omit<AnnounceDependencies, "peerUrls"> & { readonly localNode: NodeLocation } {
    const { httpAdvertise: httpAddr, raftAdvertise: raftAddr } = this.#addresses;
    const { clusterId, incarnation } = this.#identity;
    return {
      localNode: { id: this.id, httpAddr, raftAddr, incarnation },
      clusterId,
      calls: this.#calls,
      own: this.#ownEndpoint,
      signal: this.#cancellation.signal,
      expectPeers: (peerAddresses) => this.#threads.expectPeers(peerAddresses),
      log: loggerOf(this.#options.log, () => statusLogFields(this.standing)),
    };
  }

  #runManaged(options: ManagedOptions): Promise<void> {
    const { localNode, ...membership } = this.#membership;
    this.managed = new ManagedMember(localNode, {
      ...membership,
      peerUrls: () => options.peerUrls(),
      displaces: options.displaces ?? [],
      joinUrl: this.#begin.kind === "join" ? this.#begin.url : null,
      hasNeverJoined: () => this.#hasNeverJoined(),
    });
    return this.managed.run().catch((cause: unknown) => this.#fail(cause));
  }

  /** Joins the cluster, or announces this node's addresses. Never rejects: a rejected join stops the node. */
  async #joinOrAnnounce(): Promise<void> {
    const begin = this.#begin;
    const { localNode, ...membership } = this.#membership;
    const { clusterId, calls, own, signal, expectPeers, log } = membership;
    const { heal, peers = [] } = this.#options;
    // Call only once it is a member: until a rejoin completes, the cluster lists the old incarnation.
    const stopWhenReplaced = (): void => {
      const check = { ...localNode, clusterId, calls, own, peers, silenceMs: healSilenceMs(this.#options), signal };
      watchForReplacement(check).catch((cause: unknown) => this.#fail(cause));
    };
    void warnOfIgnoredJoin(this.#options, begin, membership);
    try {
      if ((await this.#hasNeverJoined()) && begin.kind === "join") {
        const request = { ...localNode, role: begin.learner ? "learner" : "voter" } as const;
        const dependencies = { calls, peers, log, signal, silenceMs: healSilenceMs(this.#options) };
        const beforeRequest = async (url: string): Promise<void> => {
          if (this.#credentials.of("peer").mode !== "off") await discoverMembers({ calls, expectPeers, signal }, url);
        };
        const urls = [begin.url, ...seedUrlsOf(this.#options.begin)];
        const seeds = { urls, clusterId, beforeRequest, catchUp: () => catchUpOf(this.counters) };
        if (heal) await joinOrReclaim(seeds, request, { ...dependencies, onLost: () => this.publishResync() });
        else await join(calls, seeds, request, signal, (reason) => log.info(`not joined yet: ${reason}`));
        stopWhenReplaced();
      } else {
        stopWhenReplaced();
        const announced = announce(localNode, { ...membership, peerUrls: peers });
        if (begin.kind === "bootstrap" && peers.length > 0)
          await yieldToOlderCluster({ ...membership, localNode, peers, mayHeal: heal });
        await announced;
      }
    } catch (cause) {
      this.#fail(cause);
    }
  }

  /** A node with a non-empty log was a member once. It must not rejoin by itself, because it may have been removed. */
  async #hasNeverJoined(): Promise<boolean> {
    while (this.counters.get("raftStarted") === 0 && !this.#cancellation.signal.aborted) await sleep(startPollMs);
    return this.counters.get("lastLogIndex") === 0;
  }

  async #isReady(): Promise<boolean> {
    return (await this.#calls.tryGet(this.#ownEndpoint, "/readyz", { timeoutMs: 1_000 }))?.status === 200;
  }

  /** This node's HTTP endpoint for the main thread. */
  get #ownEndpoint(): NodeEndpoint {
    return localAddress(this.#addresses.httpListen);
  }
}

function startErrorOf(cause: unknown): unknown {
  if (!(cause instanceof ActorEndedError)) return cause;
  const { name, message } = cause.failure;
  if (isLoss(cause)) return new LostDataError(message, { cause });
  return name === "StartError" || name === "StorageError" || isDivergence(cause)
    ? new StartError(message, { cause })
    : cause;
}
