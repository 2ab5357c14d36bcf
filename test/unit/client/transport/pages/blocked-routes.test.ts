import { once } from "node:events";
import { expect } from "chai";
import { describe, it } from "mocha";
import { ProxyStage, statuses } from "../../../../support/client/proxy-pages.ts";
import { failureOf } from "../../../../support/until.ts";

for (const status of [400, 403, 405, 501, ...statuses]) {
  describe(`a route that a proxy blocks with ${status}`, () => {
    const stage = new ProxyStage();

    function block(route: string): void {
      stage.rule = (line) => (line.includes(` ${route}`) ? { status } : undefined);
    }

    async function expectAdvice(call: Promise<unknown>, route: string): Promise<unknown> {
      const error = await stage.finish(failureOf(call));
      expect(String(error)).to.include(`a proxy responded ${status}`).and.include(`has to allow ${route}`);
      return error;
    }

    it("is named by a count", async () => {
      block("/count");
      await expectAdvice(stage.connect().count({ prefix: "a/" }), "GET /count");
    });

    it("is named by a lock, whose function does not run", async () => {
      block("/txn");
      await expectAdvice(
        stage.connect().lock("a", () => expect.fail("it ran")),
        "POST /txn",
      );
    });

    it("is named by a message that is not durable, which is not stored", async () => {
      block("/channel");
      const error = await expectAdvice(stage.connect().channel("c", { durable: false }).publish(1), "PUT /channel");
      expect(error).to.include({ outcome: status === 403 ? "not-applied" : "unknown" });
      expect(await stage.direct.count({ prefix: "" })).to.equal(0);
    });

    it("is named by a subscriber of such messages", async () => {
      block("/channel");
      const errors: unknown[] = [];
      const channel = stage.connect().channel("c", { durable: false });
      await stage.finish(
        channel.subscribe(() => undefined, { onError: (cause) => errors.push(cause), onGap: () => undefined }),
      );
      await stage.advance(30_000);
      expect(String(errors[0])).to.include("has to allow POST /channel");
    });

    it("does not keep durable messages from a subscriber", async () => {
      block("/channel");
      const channel = stage.connect().channel("c");
      const seen: unknown[] = [];
      await stage.finish(
        channel.subscribe((value) => seen.push(value)),
        1_500,
      );
      await stage.finish(channel.publish(1));
      await stage.advance(2_000);
      expect(seen).to.deep.equal([1]);
    });

    it("is named by a worker, which keeps its running item and continues afterwards", async () => {
      const queue = stage.connect().queue("q");
      const errors: unknown[] = [];
      const runs: [value: unknown, signal: AbortSignal][] = [];
      await queue.add(1);
      const finish = new AbortController();
      queue.work(
        (value, { signal }) => {
          runs.push([value, signal]);
          return once(finish.signal, "abort");
        },
        { concurrency: 2, onError: (cause) => errors.push(cause) },
      );
      await stage.advance(100);
      block("/queue/take");
      await queue.add(2);
      await stage.advance(30_000);
      expect(String(errors[0])).to.include("has to allow POST /queue/take");
      expect(runs).to.have.length(1);
      stage.rule = () => undefined;
      await stage.advance(3_000);
      expect(runs.map(([value, { aborted }]) => [value, aborted])).to.deep.equal([
        [1, false],
        [2, false],
      ]);
      finish.abort();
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
          line.includes("take") && upstreams[requests++ % upstreams.length] === "x" ? { status } : undefined;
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
