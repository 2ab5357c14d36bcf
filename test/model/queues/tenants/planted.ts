/**
 * @module
 * A bug for each main guarantee of groups and batches. Each replaces a method while one test runs.
 */

import { groupFolder, ticketFolder } from "../../../../src/base/queue-format.ts";
import { BalsaClient } from "../../../../src/client/index.ts";
import { Batches } from "../../../../src/kv/queue/batches.ts";
import { Groups } from "../../../../src/kv/queue/groups.ts";
import { itemRecordOf, QueueKeys } from "../../../../src/kv/queue/keys.ts";
import { WaitingKeys } from "../../../../src/kv/queue/waiting.ts";
import type { Guarantee } from "./guarantees.ts";

export interface PlantedBug {
  readonly name: string;
  /** The check that must find it first. */
  readonly guarantee: Guarantee;
  /** Whether it shows only while all workers are busy. */
  readonly hasFewSlots?: true;
  /** The bug lasts until the result is disposed of. */
  readonly plant: () => Disposable;
}

function replace<T extends object, Name extends keyof T>(
  prototype: T,
  name: Name,
  faulty: (
    shipped: T[Name],
  ) => (this: T, ...given: Parameters<Extract<T[Name], (...given: never) => unknown>>) => unknown,
): Disposable {
  const shipped = prototype[name];
  Reflect.set(prototype, name, faulty(shipped));
  return { [Symbol.dispose]: () => void Reflect.set(prototype, name, shipped) };
}

export const plantedBugs: readonly PlantedBug[] = [
  {
    name: "an item with a place starts despite a lowered limit",
    guarantee: "the limit holds",
    plant: () =>
      replace(
        Groups.prototype,
        "start",
        (shipped) =>
          function* (item, ticket) {
            return ticket.place !== undefined || (yield* shipped.call(this, item, ticket));
          },
      ),
  },
  {
    name: "a raised limit is ignored",
    guarantee: "the limit is reached",
    plant: () =>
      replace(
        QueueKeys.prototype,
        "update",
        (shipped) =>
          function (name, value, expiresAt) {
            const [stored, given] = [itemRecordOf(this.get(name)), itemRecordOf({ value })];
            if (!name.startsWith(groupFolder) || stored === undefined)
              return shipped.call(this, name, value, expiresAt);
            const concurrency = Math.min(Number(stored["concurrency"]), Number(given?.["concurrency"]));
            return shipped.call(this, name, Buffer.from(JSON.stringify({ ...given, concurrency }), "latin1"));
          },
      ),
  },
  {
    name: "an item that gets a place goes before all due items",
    guarantee: "a backlog delays no other group",
    hasFewSlots: true,
    plant: () =>
      replace(
        WaitingKeys.prototype,
        "newPosition",
        (shipped) =>
          function () {
            return shipped.call(this).replace(/^\d+/, (time) => "0".repeat(time.length));
          },
      ),
  },
  {
    name: "a group keeps its key after its last item",
    guarantee: "an idle group costs nothing",
    plant: () =>
      replace(
        QueueKeys.prototype,
        "delete",
        (shipped) =>
          function (name) {
            return name.startsWith(groupFolder) || shipped.call(this, name);
          },
      ),
  },
  {
    name: "addBatch does not compare how many items are added",
    guarantee: "a batch is added once",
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
];
