/**
 * @module
 * A bug for each main guarantee of `job.postpone` and `tx.done`.
 */

import type { Operation, Transaction } from "../../../../../src/client/index.ts";
import { Attempt } from "../../../../../src/client/recipes/queue/attempt.ts";
import type { ForeignCommit } from "../../../../../src/client/recipes/queue/job.ts";
import { isAbsent } from "../../../../../src/client/recipes/queue/layout.ts";
import { Session } from "../../../../../src/client/recipes/queue/session.ts";
import { Lines } from "../../../../../src/kv/queue/lines.ts";
import { Tracker } from "../../../../../src/kv/queue/tracker.ts";
import { changed, type PlantedBug, replace, together } from "./plant.ts";

/** Changes the transaction of each `job.postpone`. `requeue` is its first operation. */
function inPostponement(change: (transaction: Transaction, requeue: Transaction) => Transaction): Disposable {
  return replace(
    Session.prototype,
    "decide",
    (shipped) =>
      function (transaction, ...rest) {
        const first = transaction.then?.[0];
        const isPostponement = String(transaction.if?.[0]?.key).includes("/held/") && first && "txn" in first;
        return shipped.call(this, isPostponement ? change(transaction, first.txn) : transaction, ...rest);
      },
  );
}

function inRequeue(change: (requeue: Transaction) => Transaction): Disposable {
  return inPostponement((transaction, requeue) => ({
    ...transaction,
    then: transaction.then?.with(0, { txn: change(requeue) }),
  }));
}

function countingAttempt(operation: Operation): Operation {
  if (!("put" in operation) || !String(operation.put.key).includes("/waiting/")) return operation;
  const value = changed(Buffer.from(operation.put.value), ({ attempts }) => ({ attempts: Number(attempts) + 1 }));
  return { put: { ...operation.put, value } };
}

/** The bug gets the ids of the items that were postponed, and may take them out. */
function afterPostpone(plant: (ids: Set<string>) => Disposable): Disposable {
  const ids = new Set<string>();
  const noting = replace(
    Attempt.prototype,
    "perform",
    (shipped) =>
      function (run) {
        return shipped.call(this, (value, job) => {
          const postpone: typeof job.postpone = (when) => {
            ids.add(job.id);
            return job.postpone(when);
          };
          return run(value, { ...job, postpone });
        });
      },
  );
  return together(noting, plant(ids));
}

/** Replaces the way in which `transact` sends an acknowledgement. */
function inTxDone(faulty: (commit: ForeignCommit) => ForeignCommit["send"]): Disposable {
  return replace(
    Attempt.prototype,
    "prepareDone",
    (shipped) =>
      function (result) {
        const acknowledge = shipped.call(this, result);
        return (commit: ForeignCommit) => acknowledge({ ...commit, send: faulty(commit) });
      },
  );
}

export const attemptBugs: readonly PlantedBug[] = [
  {
    name: "postpone counts the attempt",
    guarantee: "a postponed attempt does not count",
    plant: () => inRequeue((requeue) => ({ ...requeue, else: requeue.else?.map(countingAttempt) })),
  },
  {
    name: "a postponed item keeps its place",
    guarantee: "an idle group costs nothing",
    plant: () =>
      afterPostpone((ids) =>
        replace(
          Tracker.prototype,
          "vacate",
          (shipped) =>
            function* (id, wasRunning) {
              if (!ids.delete(id)) yield* shipped.call(this, id, wasRunning);
            },
        ),
      ),
  },
  {
    name: "a postponed item counts in its batch",
    guarantee: "each item counts once",
    plant: () =>
      afterPostpone((ids) =>
        replace(
          Tracker.prototype,
          "vacate",
          (shipped) =>
            function* (id, wasRunning) {
              yield* shipped.call(this, id, wasRunning);
              if (ids.delete(id)) yield* this.end(id, "dead");
            },
        ),
      ),
  },
  {
    name: "an add to a line passes a postponed front",
    guarantee: "the front of a line stays its front",
    run: { seed: 2 },
    plant: () =>
      afterPostpone((ids) =>
        replace(
          Lines.prototype,
          "join",
          (shipped) =>
            function* (item, position) {
              for (const id of ids) yield* this.leave(id);
              yield* shipped.call(this, item, position);
            },
        ),
      ),
  },
  {
    name: "postpone overlooks a pending value",
    guarantee: "a pending value wins",
    plant: () => inRequeue((requeue) => ({ then: requeue.else })),
  },
  {
    name: "postpone is not fenced",
    guarantee: "only its holder ends an attempt, once",
    run: { seed: 2 },
    plant: () => inPostponement((transaction) => ({ ...transaction, if: [] })),
  },
  {
    name: "tx.done leaves the item out of its commit",
    guarantee: "tx.done acknowledges in its commit",
    plant: () =>
      inTxDone(
        ({ send }) =>
          (held) =>
            send(held, { operations: [] }),
      ),
  },
  {
    name: "tx.done is not fenced",
    guarantee: "tx.done acknowledges in its commit",
    plant: () =>
      inTxDone(
        ({ send }) =>
          (_held, ending) =>
            send(isAbsent("any key"), ending),
      ),
  },
  {
    name: "a run acknowledges its item after an unknown outcome of tx.done",
    guarantee: "tx.done acknowledges in its commit",
    plant: () =>
      replace(
        Attempt.prototype,
        "prepareDone",
        (shipped) =>
          function (result) {
            const acknowledge = shipped.call(this, result);
            return async (commit: ForeignCommit) => {
              let sent = Promise.resolve(false);
              // Only `transact` gets the error.
              await acknowledge({ ...commit, send: (...given) => (sent = commit.send(...given)).catch(() => false) });
              return await sent;
            };
          },
      ),
  },
];
