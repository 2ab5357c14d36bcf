/**
 * @module
 * A running node: its four actors, and its lifecycle from joining and readiness to shutdown or failure.
 */

import { randomBytes, randomInt } from "node:crypto";
import type { Addresses, Identity } from "../actors/protocol/config.ts";
import type { IngressToMain, MainToIngress } from "../actors/protocol/main-ingress.ts";
import type { ActorName, LinkCuts, PeerPlace } from "../actors/runtime/context.ts";
import { watchEventLoop } from "../actors/runtime/loop-delay.ts";
import { Board } from "../actors/runtime/shared-counters.ts";
import { ActorEndedError, Crew } from "../actors/runtime/threads.ts";
import { sleep } from "../base/async/timer.ts";
import { LostDataError, StartError } from "../base/errors/balsa-error.ts";
import type { BalsaClient } from "../client/balsa-client.ts";
import { type Beginning, type DataDirectory, newIncarnation } from "../storage/directory/data-directory.ts";
import { actorsOf, type NodeMakings } from "./actor-configs.ts";
import { joinOrReclaim } from "./heal/lost-place.ts";
import { noteDivergence, noteLoss } from "./heal/record.ts";
import { beginAnew, removeSetAside } from "./heal/set-aside.ts";
import { isDivergence, isLoss, LostFounderError } from "./host/end-cause.ts";
import { Keepers } from "./host/level-handles.ts";
import { LocalAccess, makeOwnClient } from "./host/local-access.ts";
import type { NodeCredentials } from "./host/node-credentials.ts";
import { isTestRunner } from "./host/process.ts";
import { standingFields, standingOn } from "./host/standing.ts";
import { removeDirectory } from "./host/temporary-directory.ts";
import { announce, meetMembers } from "./join/announce.ts";
import type { JsonAnswer, Method } from "./join/http-exchange.ts";
import { join } from "./join/join.ts";
import { type CallLimits, type NodeCalls, type NodePlace, pollPauseMs } from "./join/node-calls.ts";
import { yieldToOlderCluster } from "./join/other-cluster.ts";
import { endWhenReplaced } from "./join/replaced.ts";
import { addressHere, urlHere, withPorts } from "./options/addresses.ts";
import { checkActor, checkCuts, checkDuration } from "./options/check-arguments.ts";
import { healSilenceMs } from "./options/defaults.ts";
import type { BalsaNode, LogLine, NodeOptions, NodeStanding, ProgramCaches } from "./options/options.ts";
import { ProgramValues } from "./options/program-caches.ts";

/** Ingress stops first, so no new requests arrive. Then raft transfers leadership, and then the disk actors stop. */
const stopOrder: readonly ActorName[] = ["ingress", "raft", "store", "log"];
const stopGraceMs = 4_000;
const startPollMs = 10;
/** How long a ready node waits for the response to its join request. */
const joinAnswerMsMax = 1_000;

export class RunningNode implements BalsaNode {
  readonly id: string;
  readonly data: string;
  readonly closed: Promise<void>;
  readonly board: Board;
  readonly #isTemporary: boolean;
  readonly #options: NodeOptions;
  #addresses: Addresses;
  /** The ports that the OS assigned, by actor. */
  readonly #ports = new Map<ActorName, number>();
  readonly #begin: Beginning;
  readonly #directory: DataDirectory;
  readonly #identity: Identity;
  readonly #credentials: NodeCredentials;
  readonly #calls: NodeCalls;
  readonly #keepers = new Keepers();
  readonly #localAccess: LocalAccess;
  readonly #crew: Crew;
  readonly #abandon = new AbortController();
  readonly #loopTimer: NodeJS.Timeout;
  #client: BalsaClient | null = null;
  #joining: Promise<void> = Promise.resolve();
  #gettingReady: Promise<void> | null = null;
  #closing: Promise<void> | null = null;
  #settleClosed: { resolve: () => void; reject: (cause: unknown) => void } = { resolve() {}, reject() {} };

  constructor(
    makings: Omit<NodeMakings, "origin" | "seed" | "localTokenHash">,
    { isTemporary, localToken }: { readonly isTemporary: boolean; readonly localToken: string },
  ) {
    const { options, addresses, begin, identity } = makings;
    this.id = options.id;
    this.data = options.data;
    this.#isTemporary = isTemporary;
    this.#localAccess = new LocalAccess(localToken);
    this.#options = options;
    this.#addresses = addresses;
    this.#begin = begin;
    this.#directory = makings.directory;
    this.#identity = identity;
    this.#credentials = makings.credentials;
    this.#calls = makings.calls;
    this.closed = new Promise((resolve, reject) => {
      this.#settleClosed = { resolve, reject };
    });
    // Prevents an unhandled rejection. Callers that await `closed` still receive the error.
    this.closed.catch(() => undefined);
    this.#crew = new Crew({
      actors: actorsOf({
        ...makings,
        localTokenHash: this.#localAccess.hash,
        origin: randomInt(1, 2 ** 47),
        seed: seed(),
      }),
      handlers: {
        keep: (realPath) => this.#keepers.keep(realPath),
        release: (realPath) => this.#keepers.release(realPath),
        listening: (actor, port) => void this.#ports.set(actor, port),
        log: (level, actor, message, fields) => options.log({ level, actor, message, fields }),
      },
    });
    this.board = new Board(this.#crew.boardMemory);
    if (options.caches !== undefined) this.#serve(options.caches);
    this.#loopTimer = watchEventLoop(this.board, "loopDelay:main");
    void this.#crew.firstEnd.then((end) => this.#endBecause(end));
  }

  get httpUrl(): string {
    return urlHere(this.#addresses.httpListen, this.#credentials.of("http").mode);
  }

  get raftAddr(): string {
    return this.#addresses.raftListen;
  }

  get standing(): NodeStanding {
    return standingOn(this.board);
  }

  get client(): BalsaClient {
    this.#client ??= this.makeClient();
    return this.#client;
  }

  /** Creates a client like `client`. The caller must close it. */
  makeClient(): BalsaClient {
    return makeOwnClient({ endpoints: [this.httpUrl], token: this.#localAccess.token });
  }

  /** Sends an HTTP request to this node with its local token. */
  ask(method: Method, path: string, body: unknown, limits: CallLimits): Promise<JsonAnswer> {
    return this.#calls.ask(method, addressHere(this.#addresses.httpListen), path, body, limits);
  }

  /**
   * Waits for the actors to start, then joins or announces in the background. Aborting `signal` meanwhile stops the
   * node.
   */
  async start(cuts: LinkCuts, signal?: AbortSignal): Promise<void> {
    const abort = (): void => this.#endBecause(signal?.reason);
    signal?.addEventListener("abort", abort, { once: true });
    try {
      // Sent first, so the cuts apply before any peer is dialled.
      const cut = this.#crew.setCuts(cuts);
      cut.catch(() => undefined); // If the thread fails, `started` reports the cause.
      await Promise.race([this.#crew.started(), this.closed]);
      await cut;
      await this.#tellAddresses();
      if (!this.#isTemporary) await this.#localAccess.show(this.data, this.httpUrl);
    } catch (cause) {
      // A failed actor stops the node itself. A failure on this thread, as on a full disk, does not.
      if (cause instanceof StartError) this.#endBecause(cause);
      await this.closed.catch(() => undefined);
      throw startErrorOf(cause);
    } finally {
      signal?.removeEventListener("abort", abort);
    }
    if (isTestRunner()) this.#crew.letProcessEnd();
    // `setCredentials` rejects only if the thread has stopped, which stops the node too.
    this.#credentials.watch((port, renewed) => void this.#crew.setCredentials(port, renewed).catch(() => undefined));
    this.#joining = this.#takePlace();
  }

  /** Closes the node once `signal` aborts. */
  closeOn(signal: AbortSignal): void {
    const close = (): void => void this.close();
    if (signal.aborted) close();
    signal.addEventListener("abort", close, { once: true });
    const forget = (): void => signal.removeEventListener("abort", close);
    this.closed.then(forget, forget);
  }

  /** Reports a resync in `GET /status` and `GET /metrics` until the node is ready. */
  showResync(): void {
    const end = (): void => this.board.set("resyncing", 0);
    this.board.set("resyncing", 1);
    this.ready().then(end, end);
  }

  ready(): Promise<void> {
    // Concurrent callers share one poll: the CLI, scheduled backups and the resync.
    this.#gettingReady ??= this.#untilReady().finally(() => {
      this.#gettingReady = null;
    });
    return this.#gettingReady;
  }

  async #untilReady(): Promise<void> {
    const ended = this.closed.then(() => Promise.reject(new StartError("the node was closed before it was ready")));
    ended.catch(() => undefined);
    const startedAtMs = performance.now();
    while (!(await Promise.race([this.#isReady(), ended]))) await sleep(pollPauseMs(performance.now() - startedAtMs));
    // The join response arrives once the other members also know this node.
    if (this.#begin.kind === "join") await Promise.race([this.#joining, sleep(joinAnswerMsMax), ended]);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async crash(actor?: ActorName): Promise<void> {
    if (actor !== undefined) checkActor(actor);
    if (this.#closing === null && actor !== undefined) this.#crew.crash(actor);
    else this.#endBecause(new Error(`${this.id} was crashed on purpose`));
    await this.closed.catch(() => undefined);
  }

  async stall(actor: ActorName, milliseconds: number): Promise<void> {
    checkActor(actor);
    checkDuration(milliseconds);
    await this.#crew.stall(actor, milliseconds).catch(() => undefined);
  }

  async setCuts(cuts: LinkCuts): Promise<void> {
    checkCuts(cuts);
    // A stopped node has no links.
    if (this.#closing === null) await this.#crew.setCuts(cuts);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #serve(caches: ProgramCaches): void {
    const values = new ProgramValues(caches, this.#options);
    const edge = this.#crew.edgeToIngress<IngressToMain, MainToIngress>((messages) => {
      for (const message of messages) void values.answer(message).then((answer) => edge.send([answer]));
    });
  }

  /** Sends the actors their advertised addresses if the OS assigned a port. They already know fixed ports. */
  async #tellAddresses(): Promise<void> {
    const before = this.#addresses;
    this.#addresses = withPorts(before, this.#ports);
    this.#calls.setOwn(this.#own, this.#localAccess.token);
    const { httpAdvertise, raftAdvertise } = this.#addresses;
    if (httpAdvertise === before.httpAdvertise && raftAdvertise === before.raftAdvertise) return;
    await this.#crew.setAddresses({ httpAdvertise, raftAdvertise });
  }

  async #close(): Promise<void> {
    this.#abandon.abort();
    try {
      await this.#crew.stop(stopOrder, stopGraceMs);
      await this.#release();
      await this.#joining;
      this.#settleClosed.resolve();
    } catch (cause) {
      this.#settleClosed.reject(cause);
    }
  }

  /** Does nothing if the node is already stopping. */
  #endBecause(cause: unknown): void {
    this.#closing ??= this.#end(cause);
    this.#closing.catch(() => undefined); // `closed` and `close()` report the error.
  }

  /** Stops all threads immediately, and rejects `closed` with the cause. */
  async #end(cause: unknown): Promise<void> {
    this.#abandon.abort();
    try {
      await this.#crew.terminate();
      if (isLoss(cause) && !this.#isTemporary) await noteLoss(this.data, cause.failure.message);
      if (isDivergence(cause) && !this.#isTemporary) await noteDivergence(this.data, cause.failure.message);
      await this.#release();
      if (cause instanceof LostFounderError && !this.#isTemporary) {
        const { clusterId, begin } = cause;
        await beginAnew(this.#directory, { nodeId: this.id, clusterId, incarnation: newIncarnation(), begin });
        await removeSetAside(this.#directory); // The old log held no data.
      }
    } finally {
      this.#settleClosed.reject(cause);
    }
  }

  async #release(): Promise<void> {
    clearInterval(this.#loopTimer);
    this.#credentials.close();
    this.#localAccess.close();
    this.#client?.close();
    await this.#keepers.releaseAll();
    if (this.#isTemporary) await removeDirectory(this.data);
  }

  /** Joins the cluster, or announces this node's addresses. Never rejects: a rejected join stops the node. */
  async #takePlace(): Promise<void> {
    const begin = this.#begin;
    const { httpAdvertise: httpAddr, raftAdvertise: raftAddr } = this.#addresses;
    const here = { id: this.id, httpAddr, raftAddr, incarnation: this.#identity.incarnation };
    const say = (level: LogLine["level"], message: string): void => {
      this.#options.log({ level, actor: "main", message, fields: standingFields(this.standing) });
    };
    const { signal } = this.#abandon;
    const { heal, peers = [] } = this.#options;
    const { clusterId } = this.#identity;
    const [calls, own] = [this.#calls, this.#own];
    const expectPeers = (places: readonly PeerPlace[]): Promise<void> => this.#crew.expectPeers(places);
    // Call only once it is a member: until a rejoin completes, the cluster lists the old incarnation.
    const endsWhenReplaced = (): void => {
      const place = { ...here, clusterId, calls, own, peers, silenceMs: healSilenceMs(this.#options), signal };
      endWhenReplaced(place).catch((cause: unknown) => this.#endBecause(cause));
    };
    try {
      if ((await this.#hasNeverBeenTakenIn()) && begin.kind === "join") {
        const request = { ...here, role: begin.learner ? "learner" : "voter" } as const;
        const surroundings = { calls, peers, say, signal, silenceMs: healSilenceMs(this.#options) };
        if (this.#credentials.of("peer").mode !== "off") await meetMembers({ calls, expectPeers, signal }, begin.url);
        if (heal)
          await joinOrReclaim(begin.url, request, clusterId, { ...surroundings, onLost: () => this.showResync() });
        else await join(calls, begin.url, request, signal, (why) => say("info", `not joined yet: ${why}`));
        endsWhenReplaced();
      } else {
        endsWhenReplaced();
        const announced = announce(here, {
          clusterId,
          calls,
          own,
          peerUrls: peers,
          expectPeers,
          signal,
          say,
        });
        const founder = { here, clusterId, calls, own, peers, mayHeal: heal, signal };
        if (begin.kind === "bootstrap" && peers.length > 0)
          await yieldToOlderCluster({ ...founder, say: (message) => say("error", message) });
        await announced;
      }
    } catch (cause) {
      this.#endBecause(cause);
    }
  }

  /** A node with a non-empty log was a member once. It must not rejoin by itself, because it may have been removed. */
  async #hasNeverBeenTakenIn(): Promise<boolean> {
    while (this.board.get("raftStarted") === 0 && !this.#abandon.signal.aborted) await sleep(startPollMs);
    return this.board.get("lastLogIndex") === 0;
  }

  async #isReady(): Promise<boolean> {
    const asked = this.#calls.ask("GET", this.#own, "/readyz", undefined, { timeoutMs: 1_000 });
    return (await asked.catch(() => null))?.status === 200;
  }

  /** This node's HTTP endpoint for the main thread. */
  get #own(): NodePlace {
    return addressHere(this.#addresses.httpListen);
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

function seed(): number {
  return randomBytes(4).readUInt32BE();
}
