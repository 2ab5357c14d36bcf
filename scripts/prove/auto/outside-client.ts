/**
 * @module
 * A program outside the deployment. It knows only the first instances, and writes, watches and holds a lock throughout.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import { messageOf } from "../../../src/base/errors/caught.ts";
import { BalsaClient, type Lock, textOf } from "../../../src/client/index.ts";
import { NodeTransport } from "../../../src/client/transport/node-transport.ts";
import { eventually } from "../../stage/stage.ts";
import { type Check, noneOf, same } from "../experiment.ts";
import type { Deployment, Instance } from "./deployment.ts";
import { lostAmong, runWriter, writtenPrefix } from "./writer.ts";

const writers = 4;
/** All instances share this machine, so the load must leave them processor time to start. */
const pauseMs = 100;
const giveUpMs = 30_000;

export class OutsideClient {
  readonly client: BalsaClient;
  readonly #deployment: Deployment;
  readonly #stopping = new AbortController();
  /** How often the watch has reported each key. */
  readonly #watched = new Map<string, number>();
  #watchState = "running";
  #writers: readonly Promise<void>[] = [];
  #lock: Lock | undefined;
  #usesService = false;

  constructor(deployment: Deployment) {
    const { instances, secret } = deployment;
    this.#deployment = deployment;
    const transport = new NodeTransport({}, { secret });
    const endpoints = instances.map(({ http }) => http);
    const seedSource = (): string[] => (this.#usesService ? deployment.instances.map(({ http }) => http) : []);
    this.client = new BalsaClient({ endpoints, secret, followMembers: true }, transport, { seedSource });
  }

  async start(): Promise<void> {
    this.#lock = await this.client.lock("held throughout", { ttl: "60s" });
    this.#watch().catch((cause: unknown) => {
      this.#watchState = messageOf(cause);
    });
    this.#writers = Array.from({ length: writers }, (_, index) =>
      runWriter(this.client, {
        name: `outside-${index}`,
        pauseMs,
        signal: this.#stopping.signal,
        onAcknowledged: (acknowledgement) => this.#deployment.acknowledged.push(acknowledgement),
      }),
    );
  }

  /**
   * Resolves once the client lists a running instance besides `leaving`. A fast machine can replace all instances
   * between two refreshes of that list, and this client has no name to fall back on.
   */
  async knowsAnotherThan(leaving: Instance): Promise<void> {
    const isListed = ({ http }: Instance): boolean => this.client.endpoints.some(({ host }) => host === http);
    const knows = (): boolean => this.#deployment.instances.some((other) => other !== leaving && isListed(other));
    if (!(await eventually(giveUpMs, knows))) throw new Error("the outside client does not follow the members");
  }

  /** From now on it knows the current instances, as if its endpoint were the name of a service. */
  useService(): void {
    this.#usesService = true;
  }

  /** Stops the writers, and checks every write that any process has had acknowledged. */
  async finish(): Promise<readonly Check[]> {
    this.#stopping.abort();
    const stopped = Promise.all(this.#writers).then(() => "yes");
    const writersEnd = (await Promise.race([stopped, sleep(giveUpMs, undefined, { background: true })])) ?? "no";
    const keys = this.#deployment.acknowledged.map(({ key }) => key);
    const lost = await lostAmong(this.client, keys);
    await eventually(giveUpMs, () => this.#watchState !== "running" || keys.every((key) => this.#watched.has(key)));
    const missed = keys.filter((key) => this.#watched.get(key) !== 1);
    const lockLost = this.#lock?.lost;
    return [
      noneOf("acknowledged writes missing, wrong or applied twice", lost.length, keys.length, lost[0]),
      same("the last writes are acknowledged", "yes", writersEnd),
      same("one watch, from the start", "running", this.#watchState),
      noneOf("writes that it missed or repeated", missed.length, keys.length, missed[0]),
      same("one lock, from the start", "held", lockLost?.aborted === false ? "held" : messageOf(lockLost?.reason)),
    ];
  }

  async #watch(): Promise<void> {
    for await (const { key } of this.client.watch({ prefix: writtenPrefix }, { since: 0 }))
      this.#watched.set(textOf(key), (this.#watched.get(textOf(key)) ?? 0) + 1);
    this.#watchState = "ended";
  }
}
