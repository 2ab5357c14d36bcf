import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type Cluster, startCluster } from "../../../src/index.ts";
import { until } from "../../support/until.ts";

describe("adds over HTTP while the leader is killed", function () {
  this.timeout(120_000);
  let cluster: Cluster;

  before(async () => {
    cluster = await startCluster({ tickMs: 50 });
  });
  after(() => cluster.close());

  it("run once each and in order, when they are retried under one Idempotency-Key at other nodes", async () => {
    const [callers, itemsEach] = [6, 8];
    const leader = await cluster.leader();
    const urls = cluster.nodes.map(({ httpUrl }) => httpUrl);
    const runs: string[][] = Array.from({ length: callers }, () => []);
    const queue = cluster.client.queue<number>("jobs");
    const worker = queue.work((caller, job) => void runs[caller]?.push(job.id), {
      concurrency: callers,
      onError: () => 0,
    });

    /** Each attempt goes to the next node. */
    const addAt = (first: number, caller: number, key: string): Promise<{ readonly id: string }> => {
      let attempt = first;
      return until(
        `${key} is added`,
        async () => {
          const url = `${urls[attempt++ % urls.length]}/queue/jobs/items?orderingKey=${caller}`;
          const init = { method: "POST", body: String(caller), headers: { "idempotency-key": key } };
          const response = await fetch(url, init).catch(() => undefined);
          const body: unknown = await response?.json().catch(() => undefined);
          return response?.status === 200 ? (body as { readonly id: string } | undefined) : undefined;
        },
        60_000,
      );
    };
    const addAll = async (_: unknown, caller: number): Promise<string[]> => {
      const ids: string[] = [];
      for (let at = 0; at < itemsEach; at++) {
        const key = `${caller}-${at}`;
        const first = await addAt(caller + at, caller, key);
        // The other callers have requests in flight.
        if (caller === 0 && at === 2) await leader.crash();
        expect(await addAt(caller + at + 1, caller, key)).to.deep.equal({ id: first.id, added: true });
        ids.push(first.id);
      }
      return ids;
    };
    const ids = await Promise.all(Array.from({ length: callers }, addAll));

    const isEmpty = async (): Promise<true | undefined> => {
      const { waiting, running } = await queue.counts();
      return waiting + running === 0 || undefined;
    };
    await until("the queue is empty", isEmpty, 60_000);
    await worker.stop();
    expect(runs).to.deep.equal(ids);
  });
});
