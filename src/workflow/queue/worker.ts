/**
 * @module
 * Takes messages from the queue while the app's flow route responds, and delivers them there.
 */

import { randomUUID } from "node:crypto";
import type { Clock } from "../../base/async/clock.ts";
import { messageOf } from "../../base/errors/caught.ts";
import type { Operation } from "../../client/api/transaction.ts";
import { addOperation } from "../../client/recipes/queue/adding/add-operation.ts";
import { type Job, pauseWorkerOf } from "../../client/recipes/queue/job.ts";
import { countsInterruptions, type WorkOptions } from "../../client/recipes/queue/options.ts";
import type { Queue } from "../../client/recipes/queue/queue-types.ts";
import { hasCode } from "../../client/support/thrown.ts";
import type { TaskContext } from "../../client/tasks/task.ts";
import { partsOf } from "../payloads.ts";
import { addOptionsOf, bodyOf, type Message } from "./message.ts";
import type { RouteResponse } from "./route.ts";
import type { AppServer } from "./server.ts";

const backoffSecondsMax = 300;
/** How long a run may look for a process with its code. */
const unclaimedMsMax = 10 * 60_000;
/** How long a worker that lacks a message's code takes nothing, so that another one gets that message. */
const standAsideMs = 250;

/** The SDK limits the attempts, and a dead item would strand its run. */
const fixedOptions = { attempts: 1_000_000, backoff: "10ms", timeout: "1d", [countsInterruptions]: true };

interface Dependencies {
  readonly queue: Queue<Message>;
  readonly server: AppServer;
  readonly task: TaskContext;
  /** The cluster's. */
  readonly clock: Clock;
}

/** A message's next delivery. */
interface Repeat {
  readonly message: Message;
  readonly delaySeconds?: number;
}

export class DeliveryWorker {
  readonly #id = randomUUID();
  readonly #on: Dependencies;

  constructor(dependencies: Dependencies) {
    this.#on = dependencies;
  }

  /** Resolves when the task has stopped, and its deliveries have ended or were given back. */
  async run(options: WorkOptions<Message>): Promise<void> {
    const { queue, server, task } = this.#on;
    try {
      await server.find();
      if (task.signal.aborted) return;
      const worker = queue.work((message, job) => this.#perform(message, job), { ...options, ...fixedOptions });
      await task.sleep(Number.POSITIVE_INFINITY);
      await worker.stop();
    } finally {
      server.close();
    }
  }

  async #perform(taken: Message, job: Job): Promise<void> {
    const repeat = await this.#deliver(taken, job);
    const prefix = partsOf(bodyOf(taken));
    const operations: Operation[] = [];
    if (repeat !== undefined)
      operations.push(addOperation(this.#on.queue, repeat.message, addOptionsOf(taken, repeat.delaySeconds)));
    else if (prefix !== undefined) operations.push({ delete: { prefix } });
    // A return is acknowledged in the worker's next take.
    if (operations.length === 0) return;
    await job.done(operations).catch((cause: unknown) => {
      // Without a `cause`, since the queue would not count an attempt that has met a stop or a full disk.
      if (!hasCode(cause, "PRECONDITION_FAILED")) throw new Error(`run ${taken.runId}: ${messageOf(cause)}`);
    });
  }

  /** Returns undefined if the message needs no further delivery. */
  async #deliver(taken: Message, job: Job): Promise<Repeat | undefined> {
    const { server, clock } = this.#on;
    // A worker runs the items of a crashed process one at a time. After the first crash, they become new items, which
    // run side by side. After the second, the one that causes it is kept from the others.
    if (job.attempt > 1 && taken.hasCrashed !== true)
      return { message: { ...taken, deliveries: taken.deliveries + job.attempt - 1, hasCrashed: true } };
    const unsent = { message: { ...taken, deliveries: taken.deliveries + job.attempt - 1 } };
    const message = {
      ...taken,
      deliveries: taken.deliveries + job.attempt,
      hasCrashed: undefined,
      unclaimed: undefined,
    };
    const mayLeave = clock.now() - (taken.unclaimed?.sinceMs ?? clock.now()) < unclaimedMsMax;
    if (mayLeave && taken.unclaimed?.triedBy.includes(this.#id) === true) return this.#endRound(unsent.message);
    let response: RouteResponse | undefined;
    try {
      response = await server.send({ kind: "delivery", message, mayLeave }, job.signal);
    } catch (cause) {
      if (job.signal.aborted) return { message };
      pauseWorkerOf(job, server.find());
      return this.#backOff(message, messageOf(cause));
    }
    switch (response?.kind) {
      case undefined:
        if (!job.signal.aborted) pauseWorkerOf(job, server.find());
        return unsent;
      case "done":
        return undefined;
      case "again":
        return { message: response.seconds === 0 ? uncounted(message) : message, delaySeconds: response.seconds };
      case "lacksCode":
        return this.#leave({ ...message, unclaimed: taken.unclaimed }, job);
      case "failed":
        return this.#backOff(message, response.error);
    }
  }

  #backOff(message: Message, error: string): Repeat {
    const attempt = message.deliveries - message.uncounted;
    this.#on.task.report(new Error(`delivery ${attempt} for run ${message.runId} has failed: ${error}`));
    return { message, delaySeconds: Math.min(2 ** (attempt - 1), backoffSecondsMax) };
  }

  /** Passes the message on at once. This worker stands aside, or the one nearest to the leader would always get it. */
  #leave(message: Message, job: Job): Repeat {
    const { task, clock } = this.#on;
    const { sinceMs = clock.now(), triedBy = [] } = message.unclaimed ?? {};
    if (triedBy.includes(this.#id)) return this.#endRound(uncounted(message));
    pauseWorkerOf(job, task.sleep(standAsideMs));
    // The first counts, because the SDK sends again what an earlier attempt may have left unsent.
    const counted = message.unclaimed === undefined ? message : uncounted(message);
    return { message: { ...counted, unclaimed: { sinceMs, triedBy: [...triedBy, this.#id] } } };
  }

  /** No other worker has wanted the message. */
  #endRound(message: Message): Repeat {
    const { task, clock } = this.#on;
    const sinceMs = message.unclaimed?.sinceMs ?? clock.now();
    task.report(new Error(`no process has the code for ${message.queueName}; its runs wait for up to ten minutes`));
    const delaySeconds = Math.min(Math.max((clock.now() - sinceMs) / 4_000, 1), 30);
    return { message: { ...message, unclaimed: { sinceMs, triedBy: [] } }, delaySeconds };
  }
}

function uncounted(message: Message): Message {
  return { ...message, uncounted: message.uncounted + 1 };
}
