import { expect } from "chai";
import { describe, it } from "mocha";
import { begin, rejectionOf, send, workflowStage, write } from "../../support/workflow/stage.ts";

describe("a World's retention", () => {
  const stage = workflowStage();
  const large = new Uint8Array(40_000).fill(7);
  const keysAre = (expected: string[], step = 0): Promise<void> =>
    stage.reach(`the keys are ${expected.join()}`, async () => (await stage.keys()).join() === expected.join(), step);

  /** A run with each kind of key. */
  async function complete(runId: string, attributes = {}): Promise<void> {
    const { world } = stage;
    await begin(world, runId, { input: large, attributes });
    await write(world, runId, "hook_created h", { token: "door", metadata: Buffer.from("confidential") });
    await write(world, runId, "step_completed s", { result: Buffer.from("confidential") });
    await world.streams.write(runId, "out", large);
    await write(world, runId, "run_completed", { output: Buffer.from("confidential") });
  }

  it("keeps an ended run for ever by default", async () => {
    await complete("a");
    await stage.cluster.advance("400d");
    await stage.app();
    await stage.cluster.advance("2m");
    expect(await stage.world.runs.get("a")).to.include({ status: "completed" });
  });

  it("deletes a run that ended before keep was set, and leaves a marker for 30 days", async () => {
    await complete("a");
    await stage.cluster.advance("50s");
    const { world } = await stage.app(undefined, { keep: "1m" });
    await stage.cluster.advance("9s");
    expect(await stage.world.runs.get("a")).to.include({ status: "completed" });
    await stage.cluster.advance("20s");
    expect(await stage.keys()).to.deep.equal(["gone/a", "secret"]);
    await world.close();
    await stage.cluster.advance("30d");
    expect([await stage.keys(), stage.reports]).to.deep.equal([["secret"], []]);
  });

  it("never deletes an unfinished run", async () => {
    await begin(stage.world, "a");
    await stage.app(undefined, { keep: "1s" });
    await stage.cluster.advance("10s");
    expect(await stage.world.runs.get("a")).to.include({ status: "running" });
  });

  it("lets no late message or write revive a deleted run", async () => {
    await complete("a");
    const data = { workflowName: "order" };
    const app = await stage.app((_, world) => write(world, "a", "run_started", data), { keep: "1s" });
    await keysAre(["gone/a", "secret"], 500);
    for (const event of ["run_created", "run_started", "step_completed s", "hook_received h"])
      expect(await rejectionOf(write(stage.world, "a", event, data)), event).to.equal("RunExpiredError");
    expect(await rejectionOf(write(stage.world, "a", "step_completed t", { result: large }))).to.equal(
      "RunExpiredError",
    );
    for (const name of ["out", "new"]) await stage.world.streams.write("a", name, "late");
    await send(stage.world, { runId: "a", runInput: data });
    await stage.drained();
    expect([await stage.keys(), app.deliveries.length, stage.reports]).to.deep.equal([["gone/a", "secret"], 1, []]);
  });

  for (const requests of [1, 3, 5, 7])
    it(`finishes a deletion whose process died ${requests} requests after it began`, async () => {
      await complete("a");
      const dying = await stage.app(undefined, { keep: "1s" });
      let seen = 0;
      stage.losesResponse = (request) => {
        if ((seen > 0 || request.includes("gone/a")) && ++seen === requests) dying.client.close();
        return false;
      };
      await stage.reach("it has died", () => seen >= requests, 250);
      expect(await stage.keys()).to.include("data/a/log/0000000001");
      await stage.app(undefined, { keep: "1s" });
      await keysAre(["gone/a", "secret"], 250);
    });

  it("frees the space of a full disk, and adds the marker later", async () => {
    await complete("a");
    await stage.app(undefined, { keep: "1s" });
    stage.setFreeSpace("scarce");
    await stage.reach("three keys remain", async () => (await stage.keys()).length === 3, 500);
    stage.setFreeSpace("ample");
    expect(await rejectionOf(write(stage.world, "a", "run_created", { workflowName: "a" }))).to.equal(
      "RunExpiredError",
    );
    await keysAre(["gone/a", "secret"], 500);
  });

  it("deletes the payloads of a run with a retention of 0 when it ends", async () => {
    await complete("a", { $retention: "0" });
    const run = await stage.world.runs.get("a");
    expect(run.expiredAt).to.be.an.instanceOf(Date);
    expect([run.status, run.input, run.output]).to.deep.equal(["completed", undefined, undefined]);
    expect((await stage.world.events.list({ runId: "a" })).data).to.have.length(5);
    expect(await rejectionOf(write(stage.world, "a", "step_completed t", { result: large }))).to.equal(
      "RunExpiredError",
    );
    const values = await Array.fromAsync(stage.cluster.client.list({ prefix: "balsa/" }), ({ value }) => value);
    const stored = Buffer.concat(values);
    expect([stored.includes("confidential"), stored.length < large.length]).to.deep.equal([false, true]);
  });
});
