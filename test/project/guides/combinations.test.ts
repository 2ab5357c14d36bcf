/**
 * @module
 * Checks each cell of the table "What combines" in the guide to queues.
 */

import { readFileSync } from "node:fs";
import { addOperation, type BalsaClient, type Job, type Queue } from "balsa/client";
import { memoryCluster } from "balsa/testing";
import { expect } from "chai";
import { describe, it } from "mocha";
import { failureOf } from "../../support/until.ts";

const guide = readFileSync(new URL("../../../docs/guides/queues.md", import.meta.url), "utf8");
const table = /^## What combines\n.*?^(\|.*?)\n\n/ms.exec(guide)?.[1] ?? "";
const [header = [], , ...rows] = table.split("\n").map((line) => line.split("|").slice(1, -1));
const namesIn = (cell = ""): string[] => [...cell.matchAll(/`(.+?)`/g)].map(([, name = ""]) => name);

const options: Record<string, object> = {
  id: { id: "a" },
  delay: { delay: "1s" },
  at: { at: new Date(0) },
  priority: { priority: 1 },
  replace: { id: "a", replace: true },
  uniqueFor: { id: "a", uniqueFor: "1h" },
  attempts: { attempts: 2 },
  backoff: { backoff: "1s" },
  orderingKey: { orderingKey: "line" },
  group: { group: { id: "acme", concurrency: 1, rate: { max: 10, per: "1s" } } },
};

type Add = (client: BalsaClient, queue: Queue<number>, given: object) => Promise<unknown>;
const adds: Record<string, Add> = {
  addBatch: (_, queue, given) => queue.addBatch("batch", [{ value: 1, ...given }]),
  addOperation: (client, queue, given) => client.txn({ then: [addOperation(queue, 1, given)] }),
  "tx.add": (client, queue, given) => client.transact((tx) => tx.add(queue, 1, given)),
  repeat: (_, queue, given) => queue.repeat("repeat", "* * * * *", 1, given),
};

/** How a job ends its first run. */
const endings: Record<string, (client: BalsaClient, job: Job) => Promise<unknown>> = {
  "job.postpone": (_, job) => job.postpone("1s"),
  "job.done": (_, job) => job.done(),
  "tx.done": (client, job) => client.transact((tx) => tx.done(job)),
};

/** "yes" if the item runs to its end, and "no" if it is rejected. */
async function tryOut(row: string, column: string): Promise<string> {
  expect({ ...options, ...endings }).to.have.any.keys(row);
  expect({ ...options, ...adds }).to.have.any.keys(column);
  await using cluster = await memoryCluster();
  const { client } = cluster;
  const queue = client.queue<number>("q");
  const given = { ...options[row], ...options[column] };
  try {
    await (adds[column]?.(client, queue, given) ?? queue.add(1, given));
  } catch (error) {
    expect(error).to.include({ code: "BAD_REQUEST" });
    return "no";
  }
  const attempts: number[] = [];
  const errors: unknown[] = [];
  const run = async (_: number, job: Job): Promise<void> => {
    await queue.unrepeat("repeat");
    if (attempts.push(job.attempt) === 1) await endings[row]?.(client, job);
  };
  queue.work(run, { rate: { max: 10, per: "1s" }, onError: (error) => errors.push(error) });
  await cluster.advance(column === "repeat" ? "65s" : "5s");
  expect([attempts, errors], column).to.eql([row === "job.postpone" ? [1, 1] : [1], []]);
  return "yes";
}

describe("the table of what combines in a queue", () => {
  it("has a row for each option and each ending", () => {
    expect(rows.flatMap(([title]) => namesIn(title))).to.have.members(Object.keys({ ...options, ...endings }));
  });

  it("is right that an item of a line, a group or a batch cannot be replaced later", async () => {
    await using cluster = await memoryCluster();
    const queue = cluster.client.queue<number>("q");
    await queue.addMany([options["orderingKey"], options["group"]].map((given) => ({ value: 1, ...given })));
    await queue.addBatch("batch", [{ value: 1 }]);
    const ids: string[] = [];
    for await (const { id } of queue.list("waiting")) ids.push(id);
    expect(ids).to.have.length(3);
    for (const id of ids)
      expect(await failureOf(queue.add(2, { id, replace: true }))).to.include({ code: "BAD_REQUEST" });
  });

  for (const cells of rows) {
    for (const row of namesIn(cells[0])) {
      it(`is right about ${row}`, async () => {
        for (const [at, title] of header.entries())
          for (const column of namesIn(title).filter((name) => name !== row))
            expect(await tryOut(row, column), column).to.equal(cells[at]?.trim());
      });
    }
  }
});
