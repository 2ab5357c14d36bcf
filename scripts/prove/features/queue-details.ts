/**
 * @module
 * The failed, dead and kept items of workers of two builds, as the listings of both see them.
 */

import type { BalsaClient, ListedItem, ListedState } from "../../../src/client/index.ts";
import { eventually } from "../../stage/stage.ts";
import { type Check, same } from "../experiment.ts";

const giveUpMs = 60_000;
const states = ["delayed", "dead", "done"] as const;

export async function detailsChecks(oldClient: BalsaClient, newClient: BalsaClient, when: string): Promise<Check[]> {
  const name = `details ${when}`;
  const list = async (client: BalsaClient, state: ListedState, options: object): Promise<ListedItem<unknown>[]> => {
    const items = await Array.fromAsync(client.queue(name).list(state, options));
    return items.sort((one, other) => one.id.localeCompare(other.id));
  };
  const run = (state: unknown): unknown => (state === "done" ? "result" : Promise.reject(new Error("it fails")));
  const queue = newClient.queue(name);
  for (const [round, [build, client]] of Object.entries({ new: newClient, old: oldClient }).entries()) {
    for (const state of states) await queue.add(state, { id: `${build} ${state}`, attempts: state === "dead" ? 1 : 2 });
    const worker = client.queue(name).work(run, { backoff: "1h", keep: "1h", onError: () => undefined });
    for (const state of states) await eventually(giveUpMs, async () => (await queue.count(state)) > round);
    await worker.stop();
  }
  const all = async (client: BalsaClient, options: object): Promise<ListedItem<unknown>[]> =>
    (await Promise.all(states.map((state) => list(client, state, options)))).flat();
  const detailed = await all(newClient, { stacks: true, startTimes: true });
  const idsWith = (field: string): string => detailed.flatMap((item) => (field in item ? item.id : [])).join();
  const [oldText, newText] = await Promise.all(
    [oldClient, newClient].map(async (client) => JSON.stringify(await all(client, { times: true }))),
  );
  return [
    same(
      `queue: both builds list the same items ${when}`,
      "true",
      String(oldText === newText && detailed.length === 6),
    ),
    same(`queue: the items with a stack ${when}`, "new delayed,old delayed,new dead,old dead", idsWith("stack")),
    same(`queue: the items with a start time ${when}`, "new dead,old dead,new done,old done", idsWith("startedAt")),
  ];
}
