/**
 * @module
 * A bug for each main guarantee of groups and their rates.
 */

import { groupFolder } from "../../../../../src/base/queue-format.ts";
import { IdleWatch } from "../../../../../src/client/recipes/queue/monitors/idle-watch.ts";
import { GroupRate } from "../../../../../src/kv/queue/group-rate.ts";
import { Groups } from "../../../../../src/kv/queue/groups.ts";
import { parseItemRecord, QueueKeys } from "../../../../../src/kv/queue/keys.ts";
import { RateWindow } from "../../../../../src/kv/queue/rate.ts";
import { WaitingKeys } from "../../../../../src/kv/queue/waiting.ts";
import { changed, type PlantedBug, replace, together } from "./plant.ts";

export const groupBugs: readonly PlantedBug[] = [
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
            const [stored, given] = [parseItemRecord(this.get(name)), parseItemRecord({ value })];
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
    run: { hasFewSlots: true, seed: 4 },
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
];

const run = { hasRates: true };

export const rateBugs: readonly PlantedBug[] = [
  {
    name: "an idle group forgets its window",
    guarantee: "no window has more than max starts",
    run: { ...run, seed: 4 },
    plant: () =>
      replace(
        QueueKeys.prototype,
        "updateFor",
        (shipped) =>
          function (name, ...rest) {
            if (name.startsWith(groupFolder)) this.delete(name);
            else shipped.call(this, name, ...rest);
          },
      ),
  },
  {
    name: "an add ends its group's window",
    guarantee: "no window has more than max starts",
    run,
    plant: () =>
      replace(
        Groups.prototype,
        "add",
        (shipped) =>
          function* (id, ticket) {
            using _ = replace(GroupRate, "of", (of) => (keys, fields) => of(keys, fields));
            yield* shipped.call(this, id, ticket);
          },
      ),
  },
  {
    name: "a parked item waits beyond the end of its window",
    guarantee: "the rate is reached",
    run,
    plant: () =>
      replace(
        WaitingKeys.prototype,
        "park",
        (shipped) =>
          function (item, marks, delayMs) {
            shipped.call(this, item, marks, delayMs + 1_000);
          },
      ),
  },
  {
    name: "a parked item loses an attempt",
    guarantee: "a wait for a rate costs others nothing",
    run,
    plant: () =>
      replace(
        WaitingKeys.prototype,
        "park",
        (shipped) =>
          function ({ id, record }, ...rest) {
            shipped.call(
              this,
              { id, record: changed(record, ({ attempts }) => ({ attempts: Number(attempts) + 1 })) },
              ...rest,
            );
          },
      ),
  },
  {
    name: "a parked item counts against the queue's rate",
    guarantee: "a wait for a rate costs others nothing",
    run: { ...run, queueRate: { max: 6, per: "2000ms" } },
    plant: () => {
      let parked = 0;
      return together(
        replace(
          WaitingKeys.prototype,
          "park",
          (shipped) =>
            function (...given) {
              parked += 1;
              shipped.apply(this, given);
            },
        ),
        replace(
          RateWindow.prototype,
          "count",
          (shipped) =>
            function (items) {
              shipped.call(this, items + parked);
              parked = 0;
            },
        ),
      );
    },
  },
  {
    name: "an idle worker looks for parked items every 200 ms",
    guarantee: "workers do not poll",
    run,
    plant: () =>
      replace(
        IdleWatch.prototype,
        "onResponse",
        (shipped) =>
          function (response) {
            shipped.call(this, Number.isFinite(response.nextTime) ? { ...response, waitMs: 200 } : response);
          },
      ),
  },
  {
    name: "an idle group's key outlasts its window",
    guarantee: "an idle group costs nothing",
    run,
    plant: () =>
      replace(
        QueueKeys.prototype,
        "updateFor",
        (shipped) =>
          function (name, value, ttlMs) {
            shipped.call(this, name, value, ttlMs + 1_000);
          },
      ),
  },
];
