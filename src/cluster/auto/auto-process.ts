/**
 * @module
 * One process that has called `auto`. The process with the directory's lock runs the instance. Others on the same
 * directory are clients of its cluster, and keep trying to take the lock.
 */

import { randomBytes } from "node:crypto";
import { Agent } from "node:https";
import { onAbort } from "../../base/async/abort.ts";
import { holdProcess, sleep } from "../../base/async/timer.ts";
import { StartError } from "../../base/errors/balsa-error.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { BalsaClient } from "../../client/balsa-client.ts";
import { stopTasksOf } from "../../client/tasks/runtime.ts";
import { NodeCredentials } from "../host/node-credentials.ts";
import { isTestRunner } from "../host/process.ts";
import { requireSupportedByRuntime } from "../host/runtime.ts";
import { removeDirectory } from "../host/temporary-directory.ts";
import { exchangeJson } from "../join/http-exchange.ts";
import type { LogLine, NodeOptions } from "../options/options.ts";
import { completeOptions } from "../options/start-options.ts";
import { loadLevel, threadEntry } from "../package-files.ts";
import { type NodeEnvironment, singleNodeEnvironment } from "../start-node-in.ts";
import { chooseAddresses, type InstanceAddresses } from "./addresses.ts";
import { type CheckedOptions, requireSecured } from "./check-options.ts";
import { makeClusterClient } from "./client.ts";
import { emptyRecord } from "./decide/instance.ts";
import { DefaultLog } from "./default-log.ts";
import { InstanceDirectory, type Owner } from "./directory.ts";
import { PeerList } from "./discovery.ts";
import { startExit } from "./hand-over/exit.ts";
import { onProcessEnd, type Participant } from "./hand-over/process-end.ts";
import { Siblings } from "./hand-over/siblings.ts";
import { Instance } from "./instance.ts";
import type { AutoInstance } from "./options.ts";
import { aloneLine, chooseAloneAddresses } from "./setup/alone.ts";
import { WaitLog } from "./wait-log.ts";

const retryMs = 200;
const conflictsMax = 8;
/** How long `close` waits for tasks whose `run` ignores its signal. Their turns then end with their leases. */
const tasksStopMsMax = 10_000;
/** How long a process that stops waits for its directory's node to start, so that the node can hand over. */
const takeOverMsMax = 10_000;

/** Skips verification: the request stays on this machine, and carries no credentials. */
const probeAgent = new Agent({ rejectUnauthorized: false });

export interface StartedInstance extends AutoInstance {
  /** Where the instance was when it became ready. */
  readonly owner: Owner;
}

export class AutoProcess implements Participant {
  isClosing = false;
  readonly #checked: CheckedOptions;
  readonly #options: NodeOptions;
  readonly #environment: NodeEnvironment;
  readonly #directory: InstanceDirectory;
  readonly #siblings: Siblings;
  readonly #nodeObstacle = obstacleToNode();
  readonly #startedAtMs = Date.now();
  readonly #stop = new AbortController();
  readonly #waitLog = new WaitLog((text) => this.#log(this.#isReady ? "warn" : "info", `waiting: ${text}`));
  #instance: Instance | null = null;
  #owner: Owner | null = null;
  #readyAtMs: number | null = null;
  #isAskedToStop = false;
  /** Set when a signal is about to end the process. */
  #isEnding = false;
  #stopped: Promise<void> = Promise.resolve();
  #onReady: (owner: Owner) => void = () => undefined;

  private constructor(
    checked: CheckedOptions,
    options: NodeOptions,
    environment: NodeEnvironment,
    directory: InstanceDirectory,
  ) {
    this.#checked = checked;
    this.#options = options;
    this.#environment = environment;
    this.#directory = directory;
    this.#siblings = new Siblings(directory.root);
  }

  /** Resolves when the instance is ready. Everything has stopped if it rejects. */
  static async start(checked: CheckedOptions, overrides: Partial<NodeEnvironment> = {}): Promise<StartedInstance> {
    checked.node.signal?.throwIfAborted();
    requireSupportedByRuntime(checked.node);
    threadEntry("store"); // Throws if a bundler has left the threads out.
    const defaultLog = checked.node.log === undefined ? new DefaultLog() : null;
    const release = holdProcess();
    try {
      const { options, temporary } = await completeOptions({
        ...checked.node,
        ...(defaultLog && { log: defaultLog.log }),
      });
      const directory = await InstanceDirectory.open(options.data);
      const environment = { ...singleNodeEnvironment, ...overrides };
      return await new AutoProcess(checked, options, environment, directory).#start(temporary);
    } finally {
      defaultLog?.endStart();
      release();
    }
  }

  get #isReady(): boolean {
    return this.#readyAtMs !== null;
  }

  /** Whether this process starts the directory's node, or has to because the last owner relies on it. */
  get #isTakingOver(): boolean {
    return this.#isReady && (this.#instance?.isStarting ?? this.#siblings.isPassedOn);
  }

  onStopRequest(): void {
    if (this.#isAskedToStop) return;
    this.#isAskedToStop = true;
    this.#siblings.withdraw();
    this.#instance?.markClosing();
    void this.#leaveUnlessPassedOn();
  }

  async prepareExit(): Promise<void> {
    await this.#awaitNode();
    await this.#instance?.refreshList();
    // The program's store needs the event loop. The client stays open, so that its calls do not fail meanwhile.
    if (typeof this.#instance?.finalBackup()?.destination !== "object") return;
    this.#isEnding = true;
    this.#stop.abort();
    await this.#stopped.catch(() => undefined);
  }

  startExit(): () => boolean {
    // An error of the program's `log` must not change how the process ends.
    const log = (level: LogLine["level"], message: string): void => {
      try {
        this.#log(level, message);
      } catch {
        // It cannot be reported.
      }
    };
    try {
      this.#siblings.withdraw();
      if (this.#checked.backups?.restore === true && this.#siblings.isPassedOn && !this.#instance?.finalBackup())
        log("error", `no final backup was saved: the process exits while it takes over ${this.#directory.root}`);
      else if (this.#isTakingOver)
        log(
          "warn",
          `the process exits while it takes over ${this.#directory.root}. Unless another process runs that node next, ` +
            "its vote is not handed over. Await close() before process.exit()",
        );
      if (this.#instance !== null) return startExit(this.#instance, log);
    } catch (cause) {
      log("error", `this instance could not hand over: ${messageOf(cause)}`);
    }
    return () => true;
  }

  /** A sibling that stays takes the node over later, but it may yet be asked to stop too. */
  async #leaveUnlessPassedOn(): Promise<void> {
    const { signal } = this.#stop;
    while (!signal.aborted) {
      const instance = this.#instance;
      if (instance !== null && !(await this.#siblings.hasLiveOffer())) return instance.startLeaving();
      await sleep(retryMs, signal, { background: true });
    }
  }

  async #awaitNode(): Promise<void> {
    this.#siblings.withdraw();
    const deadlineMs = performance.now() + takeOverMsMax;
    while (this.#isTakingOver && performance.now() < deadlineMs) await sleep(retryMs / 10);
  }

  async #start(isTemporary: boolean): Promise<StartedInstance> {
    const { signal, data } = this.#options;
    const ready = new Promise<Owner>((resolve) => {
      this.#onReady = resolve;
    });
    let client: BalsaClient | undefined;
    const unsubscribe = onAbort(signal, () => void this.#stopAfterTasks(client));
    if (!this.#checked.handOver && this.#checked.backups?.restore === true)
      this.#log("warn", "with handOver: false, only an awaited close() saves a final backup");
    const endParticipation = this.#checked.handOver ? onProcessEnd(this) : () => undefined;
    const stopped = withCleanup(this.#run(), async () => {
      unsubscribe();
      endParticipation();
      this.#siblings.withdraw();
      if (!this.#isEnding) client?.close();
      if (isTemporary) await removeDirectory(data);
    });
    this.#stopped = stopped;
    const close = (): Promise<void> => {
      void this.#stopAfterTasks(client);
      return stopped;
    };
    try {
      await Promise.race([ready, stopped]);
      this.#readyAtMs = Date.now();
      this.#waitLog.update(null);
      signal?.throwIfAborted();
      client = await makeClusterClient(this.#options, {
        seedSource: () => this.#instance?.endpoints ?? this.#owner?.endpoints ?? [],
        localNode: () => this.#instance?.localNode,
        successorSource: () => this.#recordedClusterId(),
      });
      signal?.throwIfAborted();
      if (this.#checked.isAlone) this.#log("info", aloneLine(await ready, this.#directory.root));
    } catch (cause) {
      client?.close();
      await close().catch(() => undefined);
      signal?.throwIfAborted();
      throw cause;
    }
    stopped.catch((cause: unknown) => this.#log("error", `the instance did not close in order: ${messageOf(cause)}`));
    const role = (): AutoInstance["role"] => this.#instance?.role ?? "client";
    return {
      client,
      get role() {
        return role();
      },
      owner: await ready,
      close,
      [Symbol.asyncDispose]: close,
    };
  }

  /** The client's tasks make way first, while the node can still commit that. */
  async #stopAfterTasks(client: BalsaClient | undefined): Promise<void> {
    this.isClosing = true;
    this.#isAskedToStop = true;
    this.#siblings.withdraw();
    this.#instance?.markClosing();
    if (client !== undefined) {
      await sleep(tasksStopMsMax, undefined, { until: stopTasksOf(client) });
      await this.#awaitNode();
    }
    this.#stop.abort();
  }

  /** A member's former address may pass to a cluster of another name. The record changes only after `balsa recover`. */
  async #recordedClusterId(): Promise<string | undefined> {
    const stage = (await this.#directory.readRecord())?.stage;
    return stage?.kind === "settled" ? stage.clusterId : undefined;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    let conflicts = 0;
    while (!signal.aborted) {
      try {
        const release = await this.#directory.tryLock();
        if (release === null) await this.#followOwner();
        else await withCleanup(this.#runInstance(), release);
      } catch (cause) {
        // Instances on one machine may choose the same free entry of the list at the same time.
        const isConflict = this.#checked.node.http === undefined && messageOf(cause).includes("EADDRINUSE");
        // A process that takes over has resolved long ago, so it can only log.
        const mayRetry = this.#isReady || (isConflict && ++conflicts <= conflictsMax);
        if (!mayRetry || signal.aborted) throw cause;
        this.#waitLog.update(`this process cannot run the instance: ${messageOf(cause)}`);
      }
      await sleep(retryMs, signal, { background: isTestRunner() });
    }
  }

  async #followOwner(): Promise<void> {
    if (this.#isReady && this.#nodeObstacle === null) this.#siblings.offer();
    this.#owner = (await this.#directory.readOwner()) ?? this.#owner;
    if (this.#isReady) return;
    const owner = this.#owner;
    // The file may be from an earlier run, and another cluster may have its port by now.
    if (owner === null || !(await isReadyAt(owner.url, await this.#recordedClusterId()))) {
      this.#waitLog.update(`another process runs the instance in ${this.#directory.root}, and is not ready`);
      return;
    }
    const { name, expect } = this.#checked.cluster;
    if (owner.name !== name || owner.expect !== expect) {
      throw new StartError(
        `another process uses ${this.#directory.root} for "${owner.name}" with expect ${owner.expect}, not for "${name}" with expect ${expect}`,
      );
    }
    this.#log("info", `another process runs the instance in ${this.#directory.root}: this one is a client`);
    if (this.#nodeObstacle === null) this.#siblings.offer();
    this.#onReady(owner);
  }

  async #runInstance(): Promise<void> {
    const directory = this.#directory;
    const { peers, cluster, node, isAlone } = this.#checked;
    const alone = isAlone ? await chooseAloneAddresses(node, await directory.readOwner()) : null;
    const list = new PeerList(alone === null ? peers : { kind: "list", addresses: [alone.advertiseHttp] });
    const addresses = alone ?? (await this.#awaitAddresses(list));
    if (addresses === null) return;
    requireSecured(this.#options, [addresses.http, addresses.raft]);
    const stored = await directory.readRecord();
    const record = stored ?? emptyRecord(cluster.name, randomBytes(16).toString("hex"));
    if (stored === null) await directory.writeRecord(record);
    // Peers and clients may call this instance by any listed name.
    const names = peers.kind === "dns" ? [peers.host] : list.addresses.filter((address) => /^[^[]*[a-z]/.test(address));
    const allowedHosts = [...this.#options.allowedHosts, ...names];
    const options = { ...this.#options, ...addresses, id: record.id, allowedHosts };
    const credentials = await NodeCredentials.read(options, { admitsAnyNode: true });
    this.#instance = new Instance({
      cluster: { ...cluster, httpAddr: addresses.advertiseHttp, raftAddr: addresses.advertiseRaft },
      options,
      environment: this.#environment,
      directory,
      record,
      list,
      credentials,
      siblings: this.#siblings,
      backups: this.#checked.backups,
      nodeObstacle: this.#nodeObstacle,
      startedAtMs: this.#startedAtMs,
      readyAtMs: this.#readyAtMs,
      onReady: this.#onReady,
    });
    if (this.#isAskedToStop) this.#instance.markClosing();
    try {
      await this.#instance.run(this.#stop.signal);
    } finally {
      this.#instance = null;
      credentials.close();
    }
  }

  /** Null if the process stops first. */
  async #awaitAddresses(list: PeerList): Promise<InstanceAddresses | null> {
    const { signal } = this.#stop;
    const previous = (await this.#directory.readOwner())?.httpAddr;
    while (!signal.aborted) {
      await sleep(10 * retryMs, signal, { until: list.refresh() });
      list.requireWellFormed();
      const { addresses: peers, isFixed } = list;
      const chosen = await chooseAddresses({ given: this.#checked.node, peers, isFixed, previous });
      if (!("waitsFor" in chosen)) return signal.aborted ? null : chosen;
      this.#waitLog.update(list.failure ?? chosen.waitsFor);
      await sleep(retryMs, signal, { background: isTestRunner() });
    }
    return null;
  }

  #log(level: LogLine["level"], message: string): void {
    this.#options.log({ level, actor: "main", message, fields: {} });
  }
}

/** Why this process cannot run a node; null if it can. It can still be a client of five voters. */
function obstacleToNode(): StartError | null {
  try {
    loadLevel();
    return null;
  } catch (cause) {
    if (cause instanceof StartError) return cause;
    throw cause;
  }
}

async function withCleanup(work: Promise<void>, cleanUp: () => void | Promise<void>): Promise<void> {
  try {
    await work;
  } finally {
    await cleanUp();
  }
}

async function isReadyAt(url: string, clusterId: string | undefined): Promise<boolean> {
  const options = { timeoutMs: 1_000, clusterId, ...(url.startsWith("https:") && { agent: probeAgent }) };
  return (await exchangeJson("GET", `${url}/readyz`, undefined, options).catch(() => null))?.status === 200;
}
