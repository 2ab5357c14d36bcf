import type { BatchEventRequest, ListWorkflowRunsParams } from "@workflow/world";
import { expect } from "chai";
import { describe, it } from "mocha";
import { type BalsaWorld, createWorld } from "../../../src/workflow/index.ts";
import { failureOf } from "../../support/until.ts";
import { begin, eventOf, rejectionOf, send, workflowStage, write } from "../../support/workflow/stage.ts";

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

describe("a World's storage", () => {
  const stage = workflowStage();
  const another = (): BalsaWorld => createWorld({ client: stage.cluster.connect() });

  describe("of a log", () => {
    it("lets no step begin or end again after its result", async () => {
      await begin(stage.world, "a");
      const late = another();
      await write(late, "a", "step_started s");
      await write(stage.world, "a", "step_completed s", { result: new Uint8Array([1]) });
      for (const type of ["step_started", "step_retrying", "step_completed", "step_failed"])
        expect(await rejectionOf(write(late, "a", `${type} s`)), type).to.equal("EntityConflictError");
      expect(await late.steps.get("a", "s")).to.deep.include({ status: "completed", output: new Uint8Array([1]) });
    });

    it("takes the write of only one of two orchestrators", async () => {
      await begin(stage.world, "a");
      const params = { inBand: true, expectedSeqInBand: 1 };
      const writes = [stage.world, another()].map((world) =>
        failureOf(write(world, "a", "step_started s", {}, params)),
      );
      const names = (await Promise.all(writes)).map((error) => (error as Error | undefined)?.name);
      expect(names).to.have.members([undefined, "InBandSupersededError"]);
    });

    it("stores an event once although its response was lost", async () => {
      await begin(stage.world, "a");
      let losses = 1;
      stage.losesResponse = () => losses-- > 0;
      let isDone = false;
      const writing = write(stage.world, "a", "step_started s").finally(() => (isDone = true));
      await stage.reach("the write ends", () => isDone, 100);
      expect((await writing).event?.eventType).to.equal("step_started");
      expect((await stage.world.events.list({ runId: "a" })).data).to.have.length(3);
    });

    it("fails with a status from 500 on when the disk is full or the client is closed, so that no run fails", async () => {
      await begin(stage.world, "a");
      stage.setFreeSpace("scarce");
      const calls = [write(stage.world, "a", "step_started s"), send(stage.world, { runId: "a" })];
      const errors = await Promise.all([...calls, stage.world.streams.write("a", "out", "x")].map(failureOf));
      stage.cluster.client.close();
      errors.push(await failureOf(stage.world.runs.get("a")), await failureOf(send(stage.world, { runId: "a" })));
      for (const error of errors) expect(error).to.include({ name: "WorkflowWorldError", status: 503 });
    });

    it("keeps no part of a large payload whose event was rejected", async () => {
      const data = { workflowName: "order", input: new Uint8Array(100_000) };
      await write(stage.world, "a", "run_started", data);
      const keys = await stage.keys();
      expect(await rejectionOf(write(stage.world, "a", "run_created", data))).to.equal("EntityConflictError");
      await write(stage.world, "a", "run_started", data);
      await rejectionOf(write(stage.world, "unknown", "step_completed s", { result: data.input }));
      expect(await stage.keys()).to.deep.equal(keys);
    });
  });

  describe("beyond one transaction", () => {
    it("has large payloads in events, messages and chunks", async () => {
      const large = new Uint8Array(2_200_000).map((_, at) => at % 251);
      const isLarge = (bytes: unknown): boolean => bytes instanceof Uint8Array && Buffer.compare(bytes, large) === 0;
      const { deliveries } = await stage.app();
      await begin(stage.world, "a", { input: large });
      expect(isLarge((await another().runs.get("a")).input)).to.equal(true);
      const keys = await stage.keys();
      await send(stage.world, { runId: "a", runInput: large });
      await stage.drained();
      expect(isLarge(deliveries[0]?.payload["runInput"])).to.equal(true);
      expect(await stage.keys()).to.deep.equal(keys);
      await stage.world.streams.write("a", "out", large);
      expect(isLarge((await another().streams.getChunks("a", "out")).data[0]?.data)).to.equal(true);
    });

    it("has 1100 parallel steps, and a batch of 3 MB, without a hole", async () => {
      await begin(stage.world, "a");
      const other = another();
      await Promise.all(upTo(1_100).map((at) => write(at % 2 ? other : stage.world, "a", `step_completed s${at}`)));
      const input = new Uint8Array(30_000);
      const batch = upTo(100).map((at) => ({ event: eventOf(`step_created t${at}`, { input }) }) as BatchEventRequest);
      await other.events.createBatch?.("a", batch, { inBand: true, expectedSeqInBand: 1 });
      const slots: number[] = [];
      for (let cursor = "", hasMore = true; hasMore;) {
        const page = await other.events.list({ runId: "a", pagination: { cursor } });
        slots.push(...page.data.map(({ eventId }) => Number(eventId.slice("evnt_".length)) - 1));
        [cursor, hasMore] = [page.cursor ?? "", page.hasMore];
      }
      expect(slots).to.deep.equal(upTo(1_202));
    });

    it("has 400 open hooks, which end with their run", async () => {
      await begin(stage.world, "a");
      await Promise.all(upTo(400).map((at) => write(stage.world, "a", `hook_created h${at}`, { token: `t${at}` })));
      expect((await stage.world.hooks.list({ pagination: { limit: 1_000 } })).data).to.have.length(400);
      await write(stage.world, "a", "run_cancelled");
      expect((await stage.keys()).filter((key) => /hooks|tokens|cleanups/.test(key))).to.deep.equal([]);
    });
  });

  describe("of a hook's token", () => {
    const claim = async (world: BalsaWorld, runId: string, hookId = runId): Promise<string | undefined> =>
      (await write(world, runId, `hook_created ${hookId}`, { token: "door" })).event?.eventType;

    it("has one owner among processes, until the hook is disposed", async () => {
      const ids = ["a", "b", "c"];
      for (const runId of ids) await begin(stage.world, runId);
      const types = await Promise.all(ids.map((runId) => claim(another(), runId)));
      expect(types).to.have.members(["hook_created", "hook_conflict", "hook_conflict"]);
      const { runId } = await stage.world.hooks.getByToken("door");
      expect(runId).to.equal(ids[types.indexOf("hook_created")]);
      await write(stage.world, runId, `hook_disposed ${runId}`);
      expect(await rejectionOf(write(stage.world, runId, `hook_received ${runId}`))).to.equal("HookNotFoundError");
      expect(await claim(stage.world, "a", "again")).to.equal("hook_created");
    });

    it("is free once its run ends, although the process dies before its cleanup", async () => {
      for (const runId of ["a", "b"]) await begin(stage.world, runId);
      const client = stage.cluster.connect();
      const dying = createWorld({ client });
      await claim(dying, "a");
      const release = stage.holdNextResponse("POST");
      const ending = failureOf(write(dying, "a", "run_completed"));
      await stage.settle();
      client.close();
      release();
      await ending;
      expect(await stage.keys()).to.include("cleanups/a");
      expect(await rejectionOf(stage.world.hooks.getByToken("door"))).to.equal("HookNotFoundError");
      expect(await claim(stage.world, "b")).to.equal("hook_created");
      await stage.app();
      await stage.reach("the sweep cleans up", async () => !(await stage.keys()).includes("cleanups/a"));
      expect(await stage.keys()).not.to.include("hooks/a");
      expect(await stage.world.hooks.getByToken("door")).to.include({ runId: "b" });
    });
  });

  describe("of a stream", () => {
    const read = async (index?: number): Promise<string[]> =>
      await Array.fromAsync(await another().streams.get("a", "out", index), (chunk) => Buffer.from(chunk).toString());

    it("gives each reader each chunk once, in one order, from any index", async () => {
      const live = [0, 7, 450, 999].map(read);
      const writers = [stage.world, another()].map(async ({ streams }, writer) => {
        for (const at of upTo(120)) await streams.writeMulti?.("a", "out", [`${writer} ${at} a`, `${writer} ${at} b`]);
      });
      await Promise.all(writers);
      await stage.world.streams.close("a", "out");
      await another().streams.write("a", "out", "late");
      const all = await read();
      expect([all.length, new Set(all).size]).to.deep.equal([480, 480]);
      expect(await Promise.all(live)).to.deep.equal([0, 7, 450, 999].map((index) => all.slice(index)));
      for (const index of [1, 479, 480, -3, -999])
        expect(await read(index), String(index)).to.deep.equal(all.slice(index));
    });

    it("resumes a reader after an outage", async () => {
      const client = stage.cluster.connect();
      const chunks: string[] = [];
      const stream = await createWorld({ client }).streams.get("a", "out");
      const reading = Array.fromAsync(stream, (chunk) => chunks.push(Buffer.from(chunk).toString()));
      await stage.world.streams.write("a", "out", "before");
      await stage.reach("the first chunk", () => chunks.length > 0);
      stage.cluster.disconnect(client);
      await stage.world.streams.write("a", "out", "during");
      await stage.world.streams.close("a", "out");
      await stage.cluster.advance("2m");
      stage.cluster.reconnect(client);
      await stage.reach("the second chunk", () => chunks.length > 1, 1_000);
      await reading;
      expect(chunks).to.deep.equal(["before", "during"]);
    });

    it("gives each chunk its own memory, which a reader may transfer", async () => {
      for (const bytes of [10, 40_000])
        await stage.world.streams.writeMulti?.("a", "out", [new Uint8Array(bytes), new Uint8Array(bytes)]);
      const { data } = await stage.world.streams.getChunks("a", "out");
      expect(data.map((chunk) => chunk.data.buffer.byteLength)).to.deep.equal([10, 10, 40_000, 40_000]);
    });
  });

  it("reads a page of runs by status or name without reading the other runs", async () => {
    const idOf = (at: number): string => `run${100 + at}`;
    await Promise.all(upTo(90).map((at) => begin(stage.world, idOf(at), { workflowName: at < 6 ? "rare" : "order" })));
    for (const at of [1, 3, 50, 60]) await write(stage.world, idOf(at), "run_failed");
    const client = stage.cluster.connect();
    const txn = client.txn.bind(client);
    let keysRead = 0;
    client.txn = async (...args) => {
      const result = await txn(...args);
      for (const each of result.results ?? []) keysRead += "range" in each ? each.range.items.length : 1;
      return result;
    };
    const page = async (filter: ListWorkflowRunsParams, cursor = ""): Promise<unknown[]> => {
      [keysRead, stage.requests] = [0, []];
      const params = { ...filter, resolveData: "none", pagination: { limit: 3, cursor } } as const;
      const { data, hasMore } = await createWorld({ client }).runs.list(params);
      expect(keysRead + stage.requests.length).to.be.within(1, 12);
      return [...data.map(({ runId }) => Number(runId.slice(3)) - 100), hasMore];
    };
    expect(await page({ status: "failed" })).to.deep.equal([60, 50, 3, true]);
    expect(await page({ status: "failed" }, idOf(3))).to.deep.equal([1, false]);
    expect(await page({ workflowName: "rare" })).to.deep.equal([5, 4, 3, true]);
    expect(await page({ workflowName: "rare", status: ["failed", "pending"] })).to.deep.equal([3, 1, false]);
    expect(await page({})).to.deep.equal([89, 88, 87, true]);
    expect((await stage.world.runs.list({ status: [] })).data).to.deep.equal([]);
  });
});
