import { expect } from "chai";
import { type DrainConfig, JobDrain } from "../../../../src/auto/hand-over/job-drain.ts";
import { loggerOf } from "../../../../src/base/logger.ts";
import { internalsOf } from "../../../../src/client/internals.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";

describe("the wait for the jobs of a stopping instance", () => {
  const stage = queueStage();
  const job = 'item "a" of queue("q").work';

  /** A worker runs the item `a`, and `b` waits. */
  async function setUp(config: Partial<DrainConfig> = {}, drain: "0s" | "1h" = "1h") {
    await stage.queue.addMany(["a", "b"].map((id) => ({ id, value: id })));
    const { runs } = stage.hold({ drain });
    await stage.settle();
    const [run] = runs;
    if (run === undefined) expect.fail("no job runs");
    run.job.signal.addEventListener("abort", () => run.fail(run.job.signal.reason));
    const lines: string[] = [];
    const log = loggerOf(({ message }) => void lines.push(message));
    const defaults = { graceMs: 120_000, isAlone: false, startHandOver: () => 60_000, onEnd: () => undefined, log };
    return { jobs: new JobDrain(internalsOf(stage.cluster.client).runtime, { ...defaults, ...config }), run, lines };
  }

  async function untilEnded(wait: Promise<void> | null): Promise<void> {
    let hasEnded = false;
    const ended = wait?.then(() => (hasEnded = true));
    while (!hasEnded) await Promise.race([ended, stage.settle().then(() => new Promise(setImmediate))]);
  }

  it("lets a job finish, while no worker takes an item, and subscriptions go on", async () => {
    const { client } = stage.cluster;
    const { jobs, run, lines } = await setUp();
    const messages: unknown[] = [];
    await client.channel("news").subscribe((message) => void messages.push(message));
    const wait = jobs.start();
    const later = stage.hold();
    await client.channel("news").publish("hello");
    await stage.settle();
    expect([run.job.signal.aborted, messages]).to.eql([false, ["hello"]]);
    run.finish();
    await untilEnded(wait);
    expect([await stage.queue.get("a"), (await stage.queue.get("b"))?.state]).to.eql([undefined, "waiting"]);
    expect([later.runs, jobs.hasCut, lines]).to.eql([[], false, [`waiting up to 60 s for these jobs: ${job}`]]);
  });

  for (const [cause, limitMs] of [
    ["half of `grace`", 0],
    ["second signal", 60_000],
  ] as const) {
    it(`ends after a ${cause}, and the cut attempt does not count`, async () => {
      const { jobs, lines } = await setUp({ startHandOver: () => limitMs });
      const wait = jobs.start();
      if (limitMs > 0) jobs.cancel();
      await untilEnded(wait);
      await stage.settle();
      expect(await stage.queue.get("a")).to.include({ state: "waiting", attempts: 0 });
      expect([jobs.hasCut, lines.length, stage.errors]).to.eql([true, 2, []]);
      expect(lines[1]).to.include(job).and.to.include(cause);
    });
  }

  for (const config of [{ graceMs: undefined }, { isAlone: true }]) {
    it(`is left out with ${Object.entries(config).flat().map(String).join(": ")}, and one warning names the job`, async () => {
      const { jobs, lines } = await setUp(config);
      expect(jobs.start()).to.equal(null);
      jobs.warnOfIgnoredDrain();
      jobs.warnOfIgnoredDrain();
      expect(lines).to.have.length(1);
      expect(lines[0]).to.include(job).and.to.include("`grace`");
    });
  }

  it("of another instance makes a worker without `drain` return its item, and take no other", async () => {
    const { jobs } = await setUp({}, "0s");
    jobs.stopTakingWork();
    await stage.settle();
    for (const id of ["a", "b"]) expect(await stage.queue.get(id)).to.include({ state: "waiting", attempts: 0 });
  });

  it("is left out for workers without `drain`", async () => {
    const { jobs, run, lines } = await setUp({}, "0s");
    expect([jobs.start(), run.job.signal.aborted, lines]).to.eql([null, false, []]);
  });
});
