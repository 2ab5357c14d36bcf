/**
 * @module
 * A bug for each main guarantee of cancellations, changed limits and pauses.
 */

import { pausedKey, stoppingFolder } from "../../../../../src/base/queue-format.ts";
import { Attempt } from "../../../../../src/client/recipes/queue/attempt.ts";
import { CancelWatch } from "../../../../../src/client/recipes/queue/monitors/cancel-watch.ts";
import { Session } from "../../../../../src/client/recipes/queue/session.ts";
import { Batches } from "../../../../../src/kv/queue/batches.ts";
import { GroupRate } from "../../../../../src/kv/queue/group-rate.ts";
import { GroupStore } from "../../../../../src/kv/queue/group-store.ts";
import { Groups } from "../../../../../src/kv/queue/groups.ts";
import { QueueKeys } from "../../../../../src/kv/queue/keys.ts";
import { Pauses } from "../../../../../src/kv/queue/pauses.ts";
import { StoppingAttempts } from "../../../../../src/kv/queue/stopping.ts";
import { changed, type PlantedBug, replace } from "./plant.ts";

const run = { hasControls: true, hasRates: true };

/** Leaves a field out of the key of each cancelled attempt. */
function stoppingWithout(field: string): Disposable {
  return replace(
    QueueKeys.prototype,
    "updateFor",
    (shipped) =>
      function (name, value, ttlMs) {
        const written = name.startsWith(stoppingFolder) ? changed(value, () => ({ [field]: undefined })) : value;
        shipped.call(this, name, written, ttlMs);
      },
  );
}

const stopBugs: readonly PlantedBug[] = [
  {
    name: "a worker looks for cancellations every five seconds",
    guarantee: "a cancelled job's signal fires within a second",
    plant: () => replace(CancelWatch.prototype, "onStart", () => () => undefined),
  },
  {
    name: "a cancellation frees its place in the group at once",
    guarantee: "a cancelled job counts in its group",
    plant: () => stoppingWithout("group"),
  },
  {
    name: "a cancellation frees its slot of globalConcurrency at once",
    guarantee: "a cancelled job counts in globalConcurrency",
    run: { globalConcurrency: 3 },
    plant: () =>
      replace(
        StoppingAttempts,
        "of",
        (shipped) =>
          function* (keys) {
            const attempts = yield* shipped(keys);
            return attempts && Object.assign(attempts, { count: 0 });
          },
      ),
  },
  {
    name: "a cancellation lets its line go on at once",
    guarantee: "a line waits for a cancelled job",
    plant: () => stoppingWithout("line"),
  },
  {
    name: "a cancellation lets finally start at once",
    guarantee: "finally waits for a cancelled job",
    run: { seed: 3 },
    plant: () => stoppingWithout("finallyOf"),
  },
  {
    name: "the end of a cancelled run frees nothing",
    guarantee: "the limit is reached",
    orElse: ["the rate is reached", "an item starts when it is due", "a wait for a rate costs others nothing"],
    plant: () =>
      replace(
        Session.prototype,
        "txn",
        (shipped) =>
          function (transaction, ...rest) {
            const endsWait = JSON.stringify(transaction).includes(stoppingFolder);
            return shipped.call(this, endsWait ? { then: [] } : transaction, ...rest);
          },
      ),
  },
  {
    name: "cancelBatch leaves no mark",
    guarantee: "addBatch rejects a cancelled batch",
    run: { seed: 3 },
    plant: () => replace(Batches.prototype, "cancel", () => () => undefined),
  },
];

const limitBugs: readonly PlantedBug[] = [
  {
    name: "updateGroup changes nothing",
    guarantee: "group shows the limits",
    orElse: ["the limit holds", "no window has more than max starts"],
    plant: () => replace(Groups.prototype, "update", () => () => [].values()),
  },
  {
    name: "a shorter per applies from the next window on",
    guarantee: "group shows what holds it",
    orElse: ["the rate is reached", "an idle group costs nothing"],
    plant: () =>
      replace(
        GroupRate.prototype,
        "setLimit",
        (shipped) =>
          function (limit) {
            const { ratePerMs } = this.limit;
            const given = { ...limit, ratePerMs: Math.max(ratePerMs, limit.ratePerMs) };
            shipped.call(this, given);
            given.ratePerMs = limit.ratePerMs;
          },
      ),
  },
  {
    name: "an older item brings a removed rate back",
    guarantee: "group shows the limits",
    orElse: ["the rate is reached", "the limit is reached"],
    plant: () =>
      replace(
        GroupStore.prototype,
        "save",
        (shipped) =>
          function (group) {
            shipped.call(this, Object.assign(group, { noRate: false }));
          },
      ),
  },
];

const pauseBugs: readonly PlantedBug[] = [
  {
    name: "a take overlooks the pause of a group",
    guarantee: "no item is taken in a pause",
    plant: () =>
      replace(
        Pauses.prototype,
        "waitMsOf",
        (shipped) =>
          function* (group) {
            yield* shipped.call(this, group);
            return 0;
          },
      ),
  },
  {
    name: "a timed pause of the queue ends early",
    guarantee: "no item is taken in a pause",
    run: { seed: 3 },
    plant: () =>
      replace(
        QueueKeys.prototype,
        "updateFor",
        (shipped) =>
          function (name, value, ttlMs) {
            shipped.call(this, name, value, name === pausedKey ? Math.ceil(ttlMs / 2) : ttlMs);
          },
      ),
  },
  {
    name: "a pause replaces a longer one",
    guarantee: "group shows what holds it",
    orElse: ["no item is taken in a pause"],
    plant: () => replace(QueueKeys.prototype, "stored", () => () => undefined),
  },
  {
    name: "resumeGroup leaves its item parked",
    guarantee: "the limit is reached",
    orElse: ["the rate is reached", "a wait for a rate costs others nothing"],
    plant: () => replace(Groups.prototype, "onHoldChanged", () => () => [].values()),
  },
  {
    name: "job.postponements stops at 1",
    guarantee: "an item counts its postponements",
    plant: () =>
      replace(
        Attempt.prototype,
        "perform",
        (shipped) =>
          function (work) {
            return shipped.call(this, (value, job) =>
              work(value, { ...job, postponements: Math.min(1, job.postponements) }),
            );
          },
      ),
  },
];

export const controlBugs: readonly PlantedBug[] = [...stopBugs, ...limitBugs, ...pauseBugs].map((bug) => ({
  ...bug,
  run: { ...run, ...bug.run },
}));
