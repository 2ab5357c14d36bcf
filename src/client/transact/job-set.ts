/**
 * @module
 * The jobs that one attempt of `transact` acknowledges. Its commit holds only while each of them has its item.
 */

import { formatValue } from "../../base/errors/format-value.ts";
import { type Compare, type Operation, parseTransactionResult, transactionRequest } from "../api/transaction.ts";
import { isNotApplied } from "../call/call.ts";
import { expectJson } from "../call/cluster-link.ts";
import type { Contender } from "../call/contender.ts";
import { type AttemptEnding, attemptOfHeld, type ForeignCommit, type Job, notHeld } from "../recipes/queue/job.ts";
import { badRequest } from "../support/call-error.ts";
import type { WriteSet } from "./write-set.ts";

/** Sends the commit with further compares and operations. False if it certainly was not applied, because of a conflict. */
type Send = (fences: readonly Compare[], endings: readonly Operation[]) => Promise<boolean>;

interface FencedEnding extends AttemptEnding {
  readonly held: Compare;
}

export class JobSet {
  /** By the attempt's slot and fence. */
  readonly #dones = new Map<string, (commit: ForeignCommit) => Promise<boolean>>();
  /** The ids of the jobs, by their items' keys. */
  readonly #ids = new Map<string, string>();

  get isEmpty(): boolean {
    return this.#dones.size === 0;
  }

  /** The last result of a job wins. Whether the job has its item is left to the commit, since `run` could catch an error. */
  add(job: Job | undefined, result: unknown): void {
    const attempt = job?.held && attemptOfHeld.get(job.held);
    if (!attempt)
      throw badRequest(`the job is ${formatValue(job)}, and has to be from a queue's work of the same copy of Balsa`);
    this.#dones.set(`${String(job.held.key)} ${job.fence}`, attempt.prepareDone(result));
    this.#ids.set(attempt.itemKey, job.id);
  }

  /** The node would reject the commit too, but could name only one of the queue's keys. */
  checkNotAddedBy(writes: WriteSet): void {
    for (const [itemKey, id] of this.#ids)
      if (writes.adds(itemKey))
        throw badRequest(
          `tx.done and tx.add both have the item ${formatValue(id)}; add another id, or call job.postpone to run it again`,
        );
  }

  /** Resolves as `send` does. Fails with `PRECONDITION_FAILED` if a job has lost its item. */
  commit(contender: Contender, send: Send): Promise<boolean> {
    if (this.isEmpty) return send([], []);
    // Each job stays reserved while the next is awaited. In one order, two calls cannot wait for each other.
    const dones = [...this.#dones].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, done]) => done);
    const reserveNext = (endings: readonly FencedEnding[]): Promise<boolean> =>
      dones[endings.length]?.({
        wait: (earlier) => contender.wait(earlier),
        send: (held, ending) => reserveNext([...endings, { ...ending, held }]),
      }) ?? sendEndings(contender, endings, send);
    return reserveNext([]);
  }
}

async function sendEndings(contender: Contender, endings: readonly FencedEnding[], send: Send): Promise<boolean> {
  const fences = endings.map(({ held }) => held);
  const complete = endings.flatMap(({ operations }) => operations);
  const smallest = endings.flatMap(({ operations, smaller }) => smaller ?? operations);
  const isApplied = await send(fences, complete).catch((cause: unknown) => {
    if (smallest.length === complete.length || !isNotApplied(cause) || cause.code !== "STORAGE_FULL") throw cause;
    return send(fences, smallest);
  });
  if (isApplied) return true;
  // A lost item never returns to its attempt. So if the fences hold now, they held in the commit.
  const call = transactionRequest({ if: fences });
  const response = await contender.read((limits) => contender.link.sendRead({ ...call, ...limits }));
  if (parseTransactionResult(expectJson(response)).succeeded) return false;
  throw notHeld();
}
