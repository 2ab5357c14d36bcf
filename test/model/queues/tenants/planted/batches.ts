/**
 * @module
 * A bug for each main guarantee of batches.
 */

import { ticketFolder } from "../../../../../src/base/queue-format.ts";
import { BalsaClient, type Operation, type Queue } from "../../../../../src/client/index.ts";
import { Attempt } from "../../../../../src/client/recipes/queue/attempt.ts";
import { Batches } from "../../../../../src/kv/queue/batches.ts";
import { QueueKeys } from "../../../../../src/kv/queue/keys.ts";
import { changed, type PlantedBug, replace } from "./plant.ts";

/** Changes the operations of each `txn`. */
function inOperations(change: (operation: Operation) => Operation | []): Disposable {
  return replace(
    BalsaClient.prototype,
    "txn",
    (shipped) =>
      function (transaction, ...rest) {
        return shipped.call(this, { ...transaction, then: transaction.then?.flatMap(change) }, ...rest);
      },
  );
}

/** Replaces methods of each queue. */
function inQueue(faulty: (shipped: Queue<unknown>) => Partial<Queue<unknown>>): Disposable {
  return replace(
    BalsaClient.prototype,
    "queue",
    (shipped) =>
      function (name) {
        return Object.assign(shipped.call(this, name), faulty(shipped.call(this, name)));
      },
  );
}

/** Lets `cancelBatch` start with a `cancel` of each item in these states, in the order of their ids. */
function cancellingFirst(...states: ("waiting" | "running" | "dead")[]): Disposable {
  return inQueue((queue) => ({
    async cancelBatch(batch) {
      let count = 0;
      const ids: string[] = [];
      if ((await queue.batch(batch)) !== undefined)
        for (const state of states) for await (const { id } of queue.list(state, { batch })) ids.push(id);
      for (const id of ids.sort()) count += Number(await queue.cancel(id));
      return count + (await queue.cancelBatch(batch));
    },
  }));
}

export const batchBugs: readonly PlantedBug[] = [
  {
    name: "addBatch does not compare how many items are added",
    guarantee: "a batch is added once",
    run: { seed: 4 },
    plant: () =>
      replace(
        BalsaClient.prototype,
        "txn",
        (shipped) =>
          function (transaction, ...rest) {
            const compares = transaction.if?.filter(({ key }) => !String(key).endsWith("/added"));
            return shipped.call(this, { ...transaction, if: compares }, ...rest);
          },
      ),
  },
  {
    name: "a dead item counts again when it is retried or removed",
    guarantee: "each item counts once",
    run: { seed: 4 },
    plant: () =>
      replace(
        QueueKeys.prototype,
        "update",
        (shipped) =>
          function (name, value, expiresAt) {
            const hasToken = (bytes?: Uint8Array): boolean => new TextDecoder().decode(bytes).includes('"token"');
            const dropsToken = name.startsWith(ticketFolder) && hasToken(this.get(name)?.value) && !hasToken(value);
            if (!dropsToken) shipped.call(this, name, value, expiresAt);
          },
      ),
  },
  {
    name: "an empty batch waits for an item to end",
    guarantee: "finally is added exactly once",
    plant: () => replace(Batches.prototype, "open", () => () => undefined),
  },
  {
    name: "only the job of a first attempt has batchId",
    guarantee: "a job shows its group and batch",
    plant: () =>
      replace(
        Attempt.prototype,
        "perform",
        (shipped) =>
          function (run) {
            return shipped.call(this, (value, job) => run(value, job.attempt === 1 ? job : { ...job, batchId: "" }));
          },
      ),
  },
  {
    name: "a listing of dead items ignores the batch",
    guarantee: "a listing has the items of its batch",
    plant: () => inQueue((queue) => ({ list: (state, options) => queue.list(state, state === "dead" ? {} : options) })),
  },
  {
    name: "cancelBatch removes dead items too",
    guarantee: "cancelBatch ends the items that wait or run",
    plant: () => cancellingFirst("dead"),
  },
  {
    name: "cancelBatch goes by the order of ids",
    guarantee: "cancelling makes no item start",
    plant: () => cancellingFirst("waiting", "running"),
  },
  {
    name: "cancelBatch lets an adder go on",
    guarantee: "each item counts once",
    plant: () =>
      replace(
        BalsaClient.prototype,
        "txn",
        (shipped) =>
          function (transaction, ...rest) {
            const [first, second] = transaction.then ?? [];
            const stopsAdders = second === undefined && JSON.stringify(first ?? {}).includes('/added"');
            return shipped.call(this, stopsAdders ? { ...transaction, then: [] } : transaction, ...rest);
          },
      ),
  },
  {
    name: "a batch's record lacks the digest",
    guarantee: "a complete batch rejects other values",
    plant: () =>
      inOperations((operation) => {
        if (!("put" in operation) || !String(operation.put.key).endsWith("/counts")) return operation;
        const value = changed(Buffer.from(operation.put.value), () => ({ digest: undefined }));
        return { put: { ...operation.put, value } };
      }),
  },
];
