/**
 * @module
 * One use of each recipe. A step waits for its effect without a time limit, so only Balsa can report what is missing.
 */

import { sleep } from "../../../src/base/async/timer.ts";
import type { BalsaClient } from "../../../src/client/index.ts";
import { everySecond, generations, type Subject, type SubjectContext } from "./subject.ts";

/** Resolves once `test` is true. */
export async function untilTrue(test: () => boolean): Promise<void> {
  while (!test()) await sleep(20);
}

/** Enough for a worker that takes five items a second. A full disk would reject them later. */
export async function fillBacklogs(client: BalsaClient): Promise<void> {
  const items = Array.from({ length: 1_000 }, (_, value) => ({ value }));
  for (const generation of generations) await client.queue(`backlog-${generation}`).addMany(items);
}

/** After a gap, an app goes on with its next message. */
async function channel({ client, name, onError, open, repeat }: SubjectContext, durable: boolean): Promise<void> {
  const messages = client.channel<number>(name, { durable });
  let [received, gaps] = [0, 0];
  await open(() => messages.subscribe((count) => (received = count), { onError, onGap: () => gaps++ }));
  repeat(async (count) => {
    const gapsBefore = gaps;
    await messages.publish(count);
    await untilTrue(() => received === count || gaps > gapsBefore);
    if (received !== count) throw new Error("a gap");
  });
}

export const recipes: Readonly<Record<string, Subject>> = {
  counter: ({ client, name, repeat }) => repeat(() => client.increment(name)),
  update: ({ client, name, repeat }) => repeat((count) => client.update(name, () => count)),
  lock: ({ client, name, repeat }) => repeat(() => Promise.all([1, 2].map(() => client.lock(name, () => sleep(50))))),
  election: ({ client, name, repeat }) => repeat(async () => await (await client.elect(name)).resign()),

  singleton: ({ client, name, onWork, onError }) =>
    client.singleton(
      name,
      async ({ signal, held }) => {
        for (; !signal.aborted; await sleep(200, signal)) if ((await client.txn({ if: [held] })).succeeded) onWork();
      },
      { onError },
    ),

  schedule: ({ client, name, onTick, onError }) =>
    client.schedule(name, everySecond, ({ tick }) => onTick(tick), { onError }),

  backlog: ({ client, name, onWork, onError }) =>
    client.queue(name).work((_, job) => sleep(200).then(() => job.done().then(onWork)), { keep: "1s", onError }),

  worker({ client, name, onError, repeat }) {
    let last = 0;
    client.queue<number>(name).work((count) => (last = Math.max(last, count)), { onError });
    repeat((count) =>
      client
        .queue(name)
        .add(count)
        .then(() => untilTrue(() => last >= count)),
    );
  },

  async follow({ client, name, open, repeat }) {
    const flags = await open(() => client.follow<number>(`${name}/`));
    repeat((count) => client.putJson(`${name}/a`, count).then(() => untilTrue(() => flags.get("a") === count)));
  },

  async service({ client, name, onError, open, repeat }) {
    const instances = await open(() => client.discover<number>(name));
    repeat(async (count) => {
      const registration = await client.register(name, count, { onError });
      await untilTrue(() => [...instances.values()].includes(count));
      await registration.stop();
    });
  },

  channel: (context) => channel(context, true),
  relay: (context) => channel(context, false),
};
