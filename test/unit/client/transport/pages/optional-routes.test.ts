import { expect } from "chai";
import { describe, it } from "mocha";
import { ProxyStage, statuses } from "../../../../support/client/proxy-pages.ts";
import { warningsDuring } from "../../../../support/warnings.ts";

for (const status of statuses) {
  describe(`an optional route that a proxy blocks with ${status}`, () => {
    const stage = new ProxyStage();
    const fallbackMs = status === 404 ? 100 : 7_000;

    function block(route: string): void {
      stage.rule = (line) => (line.includes(` ${route}`) ? { status } : undefined);
    }

    it("delays only the first count", async () => {
      block("/count");
      const queue = stage.connect().queue("q");
      await queue.add(1);
      expect(await stage.finish(queue.counts(), fallbackMs)).to.include({ waiting: 1 });
      expect(await stage.finish(queue.counts(), 100)).to.include({ waiting: 1 });
    });

    it("lets the client count any range by listing it", async () => {
      block("/count");
      const client = stage.connect();
      const { revision } = await client.putAll({ a: "", b: "", c: "" });
      await client.delete("b");
      expect(await stage.finish(client.count({ prefix: "" }), fallbackMs)).to.equal(2);
      expect(await stage.finish(client.count({ end: "c" }, { revision, level: "stale" }), 100)).to.equal(2);
    });

    it("lets a worker take by transaction, at once only after a 404", async () => {
      block("/queue/take");
      const queue = stage.connect().queue("q");
      const runs: unknown[] = [];
      await queue.addMany([{ value: 1 }, { value: 2 }]);
      queue.work((value) => runs.push(value));
      await stage.advance(4_900);
      expect(runs).to.have.length(status === 404 ? 2 : 0);
      await stage.advance(3_000);
      expect(runs).to.have.members([1, 2]);
    });

    it("lets a lock use plain requests", async () => {
      block("/txn");
      expect(
        await stage.finish(
          stage.connect().lock("a", () => 7),
          fallbackMs,
        ),
      ).to.equal(7);
    });

    it("lets a channel send durably", async () => {
      block("/channel");
      const channel = stage.connect().channel("c", { durable: false });
      const seen: unknown[] = [];
      const warnings = await warningsDuring(async () => {
        await stage.finish(
          channel.subscribe((value) => seen.push(value)),
          fallbackMs,
        );
        await stage.finish(channel.publish(1), fallbackMs);
        await stage.advance(2_000);
      });
      expect(seen).to.deep.equal([1]);
      expect(warnings.join()).to.contain("durable");
    });
  });
}

describe("a worker with a rate of two items, behind a proxy", () => {
  const stage = new ProxyStage();

  async function runsOf(name: string, errors: unknown[] = []): Promise<number> {
    await stage.direct.queue(name).addMany([1, 2, 3, 4, 5].map((value) => ({ value })));
    let runs = 0;
    stage
      .connect()
      .queue(name)
      .work(() => ++runs, { rate: { max: 2, per: "1h" }, onError: (cause) => errors.push(cause) });
    await stage.advance(15_000);
    return runs;
  }

  for (const status of [403, 404, 405, 502]) {
    for (const upstreams of ["x.", "xx.", "x.x..", "xxxx."]) {
      it(`keeps it if each x in the rotation "${upstreams}" responds ${status}`, async () => {
        let requests = 0;
        stage.rule = (line) =>
          /take|probe/.test(line) && upstreams[requests++ % upstreams.length] === "x" ? { status } : undefined;
        expect(await runsOf("q")).to.equal(2);
      });
    }

    it(`takes nothing, and reports the status, if every take gets ${status}`, async () => {
      stage.rule = (line) => (line === "POST /queue/take" ? { status } : undefined);
      const errors: unknown[] = [];
      expect(await runsOf("q", errors)).to.equal(0);
      expect(String(errors[0])).to.include(String(status)).and.include("POST /queue/take");
    });
  }
});
