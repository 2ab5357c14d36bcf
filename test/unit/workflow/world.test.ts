import {
  IN_BAND_SEQ_AT_RUN_CREATION,
  orchestratorRunIdOf,
  QUEUE_MIN_STEP_KEY_DEDUPE_WINDOW_MS,
  SPEC_VERSION_SINGLE_ORCHESTRATOR,
} from "@workflow/world";
import { expect } from "chai";
import { describe, it } from "mocha";
import { orchestrates } from "../../../src/workflow/queue/message.ts";
import { failureOf } from "../../support/until.ts";
import { begin, eventOf, send, workflowStage, write } from "../../support/workflow/stage.ts";

// test/project/install/workflow.ts runs the SDK's own suites.
describe("a World", () => {
  const stage = workflowStage();

  it("delivers a run's message to its route, and tells another process the result", async () => {
    const output = new Uint8Array([4, 2]);
    await stage.app((_, world) => write(world, "a", "run_completed", { output }));
    await begin(stage.world, "a");
    const ended = stage.world.runs.waitForTerminalStatus?.("a");
    await send(stage.world, { runId: "a" });
    await stage.drained();
    expect(await ended).to.deep.include({ status: "completed", output });
    expect(stage.reports).to.deep.equal([]);
  });

  it("has the SDK's spec version, capabilities and first count", async () => {
    expect(stage.world.specVersion).to.equal(SPEC_VERSION_SINGLE_ORCHESTRATOR);
    expect(stage.world.capabilities).to.have.all.keys("inBandFence", "maxConcurrency", "batchOutcomeBarrier");
    await write(stage.world, "a", "run_created", { workflowName: "order" });
    const { snapshot } = await stage.world.events.list({ runId: "a" });
    expect(snapshot).to.deep.equal({ seq: 1, seqInBand: IN_BAND_SEQ_AT_RUN_CREATION });
  });

  it("takes the same messages for an orchestrator's as the SDK", () => {
    const waits = [{}, { resumeAtMs: 1 }, { resumeAtMs: Number.NaN }].map((waitContinuation) => ({ waitContinuation }));
    const fields = [{}, { stepId: "s" }, { stepId: undefined }, { runInput: {} }, { __healthCheck: true }, ...waits];
    for (const payload of [...fields, ...fields.map((each) => ({ ...each, runId: "a" }))])
      expect(orchestrates(payload), JSON.stringify(payload)).to.equal(orchestratorRunIdOf(payload) !== undefined);
  });

  it("drops a second message with one key for as long as the SDK needs", async () => {
    const sendStep = (): Promise<unknown> => send(stage.world, { runId: "a", stepId: "s" }, { idempotencyKey: "s" });
    const { world, client, deliveries } = await stage.app();
    await sendStep();
    await stage.drained();
    await world.close();
    client.close();
    await stage.cluster.advance(QUEUE_MIN_STEP_KEY_DEDUPE_WINDOW_MS - 1);
    await sendStep();
    expect(deliveries).to.have.length(1);
    expect(await stage.cluster.client.queue("workflow.default").counts()).to.include({ waiting: 0 });
  });

  it("starts no run of another spec version", async () => {
    const event = { ...eventOf("run_created", { workflowName: "order" }), specVersion: 8 };
    await stage.world.events.create("a", event as never);
    expect(String(await failureOf(write(stage.world, "a", "run_started")))).to.include("only spec version 9");
  });
});
