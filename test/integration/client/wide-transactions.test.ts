import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import type { Operation } from "../../../src/client/index.ts";
import { startCluster } from "../../../src/index.ts";

const numbers = (length: number): number[] => Array.from({ length }, (_, at) => at);
const ticket = { key: "balsa/queue/q/ticket/1", value: '{"group":"YQ","concurrency":1}', track: true };

describe("transactions in a new cluster", () => {
  let cluster: Awaited<ReturnType<typeof startCluster>>;

  before(async () => {
    cluster = await startCluster();
  });

  after(() => cluster.close());

  const rejectionOf = (then: readonly Operation[]): Promise<unknown> =>
    cluster.client.txn({ then }).catch((cause: unknown) => cause);

  it("have 1024 operations and compares", async () => {
    const { client } = cluster;
    const keys = numbers(1024).map((at) => `widest/${at}`);
    const { succeeded, results } = await client.txn({
      if: keys.map((key) => ({ key, target: "version", op: "=", operand: 0 })),
      then: keys.map((key) => ({ put: { key, value: key, expires: "1h" } })),
    });
    expect([succeeded, results?.length]).to.deep.equal([true, 1024]);
    const read = await client.txn({ then: keys.map((key) => ({ get: { key } })) });
    expect(read.results?.filter((result) => "get" in result && result.get !== null)).to.have.length(1024);
  });

  it("give 128 puts their own lease, wherever they stand, and reject more", async () => {
    const puts = (name: string, count: number, ttl?: string) =>
      numbers(count).map((at) => ({ put: { key: `${name}/${at}`, value: "", ttl } }));
    const responses = await Promise.all(
      ["a", "b"].map((name) => cluster.client.txn({ then: [...puts(`${name}1`, 896), ...puts(name, 128, "1h")] })),
    );
    const leases = responses.flatMap(({ results }) => results ?? []).flatMap((r) => ("put" in r && r.put.lease) || []);
    expect(new Set(leases).size).to.equal(256);
    expect(String(await rejectionOf(puts("c", 129, "1h")))).to.include("more than 128 puts with a ttl");
  });

  it("are applied once under an idempotency key, although their results are too large to store", async () => {
    const then = numbers(1024).map((at) => ({ put: { key: `once/${at}`, value: "" } }));
    const { revision } = await cluster.client.txn({ then }, { idempotencyKey: "once" });
    const repeated = await cluster.client.txn({ then }, { idempotencyKey: "once" });
    expect(repeated).to.deep.equal({ succeeded: true, revision, results: null });
  });

  it("reject track on any other put than of a new ticket or a batch's record", async () => {
    const wrongValues = ["", '{"group":"YQ"}', '{"group":"YQ","concurrency":1,"place":1}'].map((value) => ({ value }));
    for (const wrong of [{ key: "other" }, { ttl: "1m" }, { expires: "1m" }, { joinsLine: true }, ...wrongValues])
      expect(await rejectionOf([{ put: { ...ticket, ...wrong } }])).to.include({ code: "BAD_REQUEST" });
    expect(await rejectionOf([{ put: ticket }])).to.include({ succeeded: true });
  });
});
