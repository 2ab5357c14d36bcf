/**
 * @module
 * Probes of the recipes that take turns: locks, elections, singletons and schedules.
 */

import { sleep } from "../../../../src/base/async/timer.ts";
import type { BalsaClient } from "../../../../src/client/index.ts";
import { eventually } from "../../../stage/stage.ts";
import { Arrivals, type Probe, type Round, ttl } from "./probe.ts";

/** How long a holder stays after its successor has queued, so that the successor has to wait. */
const holdMs = 200;

export const turnProbes: readonly Probe[] = [
  {
    name: "a short lock for each order",
    callers: 16,
    async run({ app, name, ledger }) {
      const lock = await ledger.within("a lock without a holder is granted", app.lock(name, { ttl }));
      await sleep(100);
      ledger.never("locks lost by their holder", lock.lost.aborted);
      await lock.release();
    },
  },
  {
    name: "a contended lock",
    run: (round) =>
      handOver(round, "lock", async (client) => {
        const lock = await client.lock(round.name, { ttl });
        return { fence: lock.fence, leave: () => lock.release() };
      }),
  },
  {
    name: "an election",
    run: (round) =>
      handOver(round, "election", async (client) => {
        const leadership = await client.elect(round.name, { ttl });
        return { fence: leadership.fence, leave: () => leadership.resign() };
      }),
  },
  {
    name: "a singleton",
    run: (round) =>
      handOver(round, "singleton", async (client) => {
        const fences = new Arrivals<number>();
        const task = client.singleton(round.name, ({ fence }) => fences.add(fence), round.taskOptions);
        return { fence: await fences.at(0), leave: () => task.stop() };
      }),
  },
  {
    name: "a lock whose key is deleted",
    async run({ app, other, name, ledger }) {
      await using lock = await app.lock(name, { ttl });
      const lost = new Promise((resolve) => lock.lost.addEventListener("abort", resolve));
      await sleep(holdMs);
      await other.delete(lock.key);
      await ledger.within("a holder learns that its key is deleted", lost);
    },
  },
  {
    name: "a schedule",
    async run({ app, name, ledger, taskOptions }) {
      const ticks = new Arrivals<number>();
      const run = ({ tick }: { readonly tick: Date }): void => {
        ledger.never("ticks that ran early or again", Date.now() < +tick || ticks.values.includes(+tick));
        ticks.add(+tick);
      };
      const task = app.schedule(name, "* * * * * *", run, taskOptions);
      await ledger.within("a due tick runs", ticks.at(0), 1_000);
      await task.stop();
    },
  },
];

interface Holder {
  readonly fence: number;
  leave(): Promise<void>;
}

/** `other` holds the name until `app` has queued behind it. */
async function handOver(
  { app, other, name, ledger }: Round,
  kind: "lock" | "election" | "singleton",
  acquire: (client: BalsaClient) => Promise<Holder>,
): Promise<void> {
  const first = await ledger.within(`the first candidate gets its ${kind}`, acquire(other));
  let isSettled = false;
  const waiting = acquire(app);
  const onSettled = (): boolean => (isSettled = true);
  waiting.then(onSettled, onSettled);
  const prefix = `balsa/${kind}/${name}/`;
  const hasQueued = async (): Promise<boolean> => isSettled || (await other.keysPage({ prefix })).items.length === 2;
  if (!(await eventually(60_000, hasQueued))) throw new Error(`no second key appears below ${prefix}`);
  await sleep(holdMs);
  const wasEarly = isSettled;
  await first.leave();
  const second = await ledger.within(`a free ${kind} is granted to its waiter`, waiting);
  ledger.never(`${kind}s with two holders, or a fence that does not rise`, wasEarly || second.fence <= first.fence);
  await second.leave();
}
