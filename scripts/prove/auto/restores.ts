/**
 * @module
 * All instances stop under write load and lose their disks, again and again. Each time, new ones restore the backups.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { NodeTransport } from "../../../src/client/transport/node-transport.ts";
import { eventually } from "../../stage/stage.ts";
import { formatMs } from "../../stage/table.ts";
import { type Check, noneOf, note } from "../experiment.ts";
import type { Behaviour, Deployment, Destination } from "./deployment.ts";
import { lostAmong, runWriter } from "./writer.ts";

export const restores = 5;
const writers = 4;
/** Short, so that writes are in flight when the instances stop. */
const pauseMs = 5;
const writesPerCluster = 500;
const fencesPerCluster = 5;
const loadMsMax = 60_000;

export interface RestorePlan {
  readonly rounds: number;
  /** What differs for one of the three instances. Round 0 founds the first cluster. */
  readonly behaviourOf: (round: number, at: number) => Partial<Behaviour>;
}

/** The ways to end a process that save a final backup. A store needs the event loop, so it has fewer. */
function endsFor(destination: Destination): readonly Behaviour["onSigterm"][] {
  return destination.kind === "store" ? ["interrupt", "die"] : ["interrupt", "die", "exit", "throw"];
}

/** One client outside the deployment writes and takes a lock throughout, beside the instances' own writers. */
export async function restoreRepeatedly(
  deployment: Deployment,
  destination: Destination,
  { rounds, behaviourOf }: RestorePlan = { rounds: restores, behaviourOf: () => ({}) },
): Promise<readonly Check[]> {
  const ends = endsFor(destination);
  const startThree = async (round: number): Promise<number> => {
    const behaviour = { destination, onSigterm: ends[round % ends.length] ?? "die" };
    const started = [0, 1, 2].map((at) => deployment.start({ ...behaviour, ...behaviourOf(round, at) }));
    return Math.max(...(await Promise.all(started.map(({ ready }) => ready))));
  };
  deployment.logStep(`starting three instances with backups (${destination.kind})`);
  await startThree(0);
  const load = new Load(deployment);
  const stopMs: number[] = [];
  const readyMs: number[] = [];
  try {
    for (let round = 1; round <= rounds; round++) {
      await load.progress();
      const old = [...deployment.instances];
      deployment.logStep(`restore ${round} of ${rounds}: all stop (${old[0]?.onSigterm}), and lose their disks`);
      stopMs.push(...(await Promise.all(old.map((instance) => deployment.stop(instance)))));
      readyMs.push(await startThree(round));
    }
    await load.progress();
    return [
      note("from SIGTERM to exit, longest", formatMs(Math.max(...stopMs))),
      note(`three new instances are ready, longest of ${rounds}`, formatMs(Math.max(...readyMs))),
      ...(await load.check()),
    ];
  } finally {
    load.close();
  }
}

class Load {
  readonly #deployment: Deployment;
  readonly #client: BalsaClient;
  readonly #stopping = new AbortController();
  /** In the order in which the lock was held. */
  readonly #fences: number[] = [];
  #writes = 0;
  #lockError = "none";

  constructor(deployment: Deployment) {
    const { secret } = deployment;
    const endpoints = (): readonly string[] => deployment.instances.map(({ http }) => http);
    const transport = new NodeTransport({}, { secret });
    const hooks = { seedSource: endpoints };
    this.#deployment = deployment;
    this.#client = new BalsaClient({ endpoints: endpoints(), secret, followMembers: true }, transport, hooks);
    for (let index = 0; index < writers; index++) void this.#write(`outside-${index}`);
    void this.#takeLocks();
  }

  /** Resolves when the current cluster has acknowledged more writes, and granted the lock again. */
  async progress(): Promise<void> {
    const [writes, fences] = [this.#writes + writesPerCluster, this.#fences.length + fencesPerCluster];
    if (await eventually(loadMsMax, () => this.#writes >= writes && this.#fences.length >= fences)) return;
    if (this.#writes < writes) throw new Error(`fewer than ${writesPerCluster} writes in ${formatMs(loadMsMax)}`);
    throw new Error(`fewer than ${fencesPerCluster} locks in ${formatMs(loadMsMax)}; last error: ${this.#lockError}`);
  }

  async check(): Promise<readonly Check[]> {
    const keys = this.#deployment.acknowledged.map(({ key }) => key);
    const lost = await lostAmong(this.#client, keys);
    const fallen = this.#fences.filter((fence, at) => fence <= (this.#fences[at - 1] ?? 0));
    return [
      noneOf("acknowledged writes missing, wrong or applied twice", lost.length, keys.length, lost[0]),
      noneOf("fences that did not rise", fallen.length, this.#fences.length, fallen[0]?.toString()),
    ];
  }

  close(): void {
    this.#stopping.abort();
    this.#client.close();
  }

  async #write(name: string): Promise<void> {
    await runWriter(this.#client, {
      name,
      pauseMs,
      signal: this.#stopping.signal,
      onAcknowledged: (acknowledgement) => {
        this.#writes++;
        this.#deployment.acknowledged.push(acknowledgement);
      },
    });
  }

  /** A lock that could not be released comes back with the backup, and blocks the next one until its `ttl` ends. */
  async #takeLocks(): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      try {
        const lock = await this.#client.lock("fenced", { ttl: "5s" });
        this.#fences.push(lock.fence);
        await lock.release();
      } catch (cause) {
        this.#lockError = messageOf(cause);
      }
      await sleep(pauseMs);
    }
  }
}
