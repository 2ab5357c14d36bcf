import { text } from "node:stream/consumers";
import { expect } from "chai";
import { describe, it } from "mocha";
import { createWorld } from "../../../src/workflow/index.ts";
import { failureOf } from "../../support/until.ts";
import {
  type App,
  begin,
  type Delivery,
  flowRoute,
  hang,
  type Runtime,
  send,
  workflowStage,
  write,
} from "../../support/workflow/stage.ts";

describe("a World's deliveries", () => {
  const stage = workflowStage();
  const countsOf = ({ deliveries }: App): unknown[] => deliveries.map(({ deliveryCount }) => deliveryCount);
  const delivered = (app: App, count: number, step?: number): Promise<void> =>
    stage.reach(`${count} deliveries`, () => app.deliveries.length >= count, step);
  const kill = ({ client }: App): void => stage.cluster.disconnect(client);

  it("run one orchestrator of a run at a time, beside its steps and other runs", async () => {
    const first = Promise.withResolvers<void>();
    const app = await stage.app(({ payload }) => (payload["isFirst"] === true ? first.promise : undefined));
    await send(stage.world, { runId: "a", isFirst: true });
    await delivered(app, 1);
    for (const payload of [{ runId: "a" }, { runId: "a", stepId: "s" }, { runId: "b" }])
      await send(stage.world, payload);
    await delivered(app, 3);
    expect(app.deliveries.map(({ payload }) => payload)).not.to.deep.include({ runId: "a" });
    first.resolve();
    await stage.drained();
    expect(app.deliveries.at(-1)?.payload).to.deep.equal({ runId: "a" });
  });

  it("wait for their delay, and come again with the same id when the SDK wants that or fails", async () => {
    await begin(stage.world, "a");
    const results = [{ timeoutSeconds: 0 }, { timeoutSeconds: 5 }, new Error("broken")];
    const app = await stage.app(() => (results[0] instanceof Error ? Promise.reject(results.pop()) : results.shift()));
    await send(stage.world, { runId: "a" }, { delaySeconds: 60 });
    await stage.cluster.advance("59s");
    expect(await app.client.queue("workflow.default").counts()).to.include({ running: 0 });
    await stage.drained(500);
    expect(countsOf(app)).to.deep.equal([1, 2, 3, 4]);
    expect(app.deliveries.map(({ attempt }) => attempt)).to.deep.equal([1, 1, 2, 3]);
    expect(new Set(app.deliveries.map(({ messageId }) => messageId))).to.have.length(1);
    expect(stage.reports).to.deep.equal(["delivery 2 for run a has failed: broken"]);
  });

  it("end without a report if their run is cancelled meanwhile", async () => {
    await begin(stage.world, "a");
    const app = await stage.app(async (_, world) => {
      await write(stage.world, "a", "run_cancelled");
      await write(world, "a", "step_created s");
    });
    await send(stage.world, { runId: "a" });
    await stage.drained(500);
    expect([countsOf(app), stage.reports]).to.deep.equal([[1], []]);
  });

  it("last 20 minutes without being repeated", async () => {
    const step = Promise.withResolvers<void>();
    const app = await stage.app(() => step.promise);
    await send(stage.world, { runId: "a", stepId: "s" });
    await delivered(app, 1);
    await stage.cluster.advance("21m");
    step.resolve();
    await stage.drained();
    expect([countsOf(app), stage.reports]).to.deep.equal([[1], []]);
  });

  it("keep to concurrency, which is 50 by default", async () => {
    for (let at = 0; at < 60; at++) await send(stage.world, { runId: `run${at}` });
    const apps = [await stage.app(hang), await stage.app(hang, { concurrency: 3 })];
    await stage.reach("both are busy", () => apps.flatMap(countsOf).length >= 53);
    await stage.cluster.advance("1s");
    expect(await stage.cluster.client.queue("workflow.default").counts()).to.include({ running: 53, waiting: 7 });
  });

  describe("after a fault", () => {
    it("of a killed process continue side by side after ttl, and count the lost delivery", async () => {
      const killed = await stage.app(hang, { ttl: "5s" });
      for (const runId of ["a", "b", "c"]) await send(stage.world, { runId });
      await delivered(killed, 3);
      const survivor = await stage.app(hang);
      kill(killed);
      const killedAt = stage.cluster.now.getTime();
      await stage.reach("the messages are taken", async () => stage.cluster.now.getTime() >= killedAt + 3_000, 1_000);
      expect(survivor.deliveries).to.deep.equal([]);
      await stage.cluster.advance("7s");
      await delivered(survivor, 3);
      expect(countsOf(survivor)).to.deep.equal([2, 2, 2]);
    });

    it("count each crash of a step that kills its process, which costs other steps two attempts", async () => {
      for (const stepId of ["poison", "b", "c"]) await send(stage.world, { runId: "a", stepId });
      const isPoison = ({ payload }: Delivery): boolean => payload["stepId"] === "poison";
      const all: Delivery[] = [];
      for (let round = 0; round < 4; round++) {
        // From the third round on, a step ends unless it runs beside the poison.
        const app = await stage.app((each) => (round < 2 || isPoison(each) ? hang() : undefined), { ttl: "1s" });
        await stage.reach("the poison runs", () => app.deliveries.some(isPoison), 20);
        if (round < 2) await delivered(app, 3, 20);
        kill(app);
        await stage.cluster.advance("2s");
        all.push(...app.deliveries);
      }
      const last = await stage.app();
      await stage.drained(100);
      all.push(...last.deliveries);
      expect(all.filter(isPoison).map(({ attempt }) => attempt)).to.deep.equal([1, 2, 3, 4, 5]);
      const others = all.filter((each) => !isPoison(each));
      expect(others.map(({ attempt }) => attempt)).to.deep.equal([1, 1, 2, 2, 3, 3]);
    });

    it("count a delivery that a stop has interrupted after drain", async () => {
      const stopped = await stage.app(hang, { drain: "2s" });
      await send(stage.world, { runId: "a", stepId: "s" });
      await delivered(stopped, 1);
      const next = await stage.app();
      let isClosed = false;
      void stopped.world.close().then(() => (isClosed = true));
      await stage.cluster.advance(1_999);
      expect([isClosed, next.deliveries]).to.deep.equal([false, []]);
      await stage.cluster.advance(1);
      await stage.reach("it is closed", () => isClosed);
      await delivered(next, 1, 10);
      expect(countsOf(next)).to.deep.equal([2]);
      expect(await stopped.client.get("open")).to.equal(undefined);
    });

    it("count a delivery whose client was closed", async () => {
      const closed = await stage.app(hang, { ttl: "1s" });
      await send(stage.world, { runId: "a", stepId: "s" });
      await delivered(closed, 1);
      closed.client.close();
      await closed.world.close();
      const next = await stage.app();
      await delivered(next, 1, 100);
      expect(next.deliveries[0]?.deliveryCount).to.be.at.least(2);
    });

    it("outlast an outage of the store, as do the SDK's calls", async () => {
      const app = await stage.app((_, world) => write(world, "a", "run_completed"));
      await begin(stage.world, "a");
      stage.cluster.disconnect(app.client);
      const sending = send(app.world, { runId: "a" });
      await stage.cluster.advance("20s");
      stage.cluster.reconnect(app.client);
      await stage.reach("the run ends", async () => (await stage.world.runs.get("a")).status === "completed", 500);
      await sending;
    });

    it("outlast a full disk, and never report too low a count", async () => {
      await begin(stage.world, "a");
      const app = await stage.app((_, world) => write(world, "a", "run_completed"));
      await send(stage.world, { runId: "a" }, { delaySeconds: 1 });
      stage.setFreeSpace("scarce");
      await stage.reach("a delivery has failed", () => stage.reports.length > 1, 200);
      stage.setFreeSpace("ample");
      await stage.drained(500);
      expect(await stage.world.runs.get("a")).to.include({ status: "completed" });
      for (const [at, count] of countsOf(app).entries()) expect(count).to.be.above(at);
    });

    it("do not keep close() waiting while the store is unreachable", async () => {
      const client = stage.cluster.connect();
      stage.cluster.disconnect(client);
      const world = createWorld({
        client,
        url: (await stage.listen()).url,
        onError: (error) => stage.errors.push(error),
      });
      await world.start();
      await stage.cluster.advance("1s");
      let isClosed = false;
      void world.close().then(() => (isClosed = true));
      await stage.settle();
      expect([isClosed, stage.errors]).to.deep.equal([true, []]);
    });
  });

  describe("and the flow route", () => {
    it("wait until the route is there, which is reported after 30 s", async () => {
      const listener = await stage.listen();
      const errors: unknown[] = [];
      const world = createWorld({ client: stage.cluster.client, url: listener.url, onError: (e) => errors.push(e) });
      await send(world, { runId: "a" });
      await world.start();
      await stage.cluster.advance("29s");
      expect(errors).to.deep.equal([]);
      await stage.cluster.advance("1s");
      expect(String(errors)).to.match(/runs no workflows, because it has not found its flow route/);
      const counts: unknown[] = [];
      listener.respond = flowRoute(world, ({ deliveryCount }) => void counts.push(deliveryCount));
      await stage.drained();
      expect(counts).to.deep.equal([1]);
    });

    it("are neither read nor acknowledged by a server that has taken the port", async () => {
      const app = await stage.app();
      const route = app.listener.respond;
      const bodies: string[] = [];
      app.listener.respond = (request, response) =>
        void text(request).then((body) => bodies.push(body) && response.end(body));
      await send(stage.world, { runId: "a", runInput: "confidential" });
      await stage.reach("a probe follows the message", () => bodies.length > 1);
      await send(stage.world, { runId: "b" });
      await stage.cluster.advance("5s");
      const sealed = bodies.map((body) => Buffer.from((JSON.parse(body) as { sealed: string }).sealed, "base64"));
      expect(/confidential|__wkf_workflow_/.test([...bodies, ...sealed].join())).to.equal(false);
      expect(await app.client.queue("workflow.default").counts()).to.include({ waiting: 2, running: 0 });
      app.listener.respond = route;
      await stage.drained(100);
      expect(app.deliveries.map(({ payload }) => payload["runId"])).to.have.members(["a", "b"]);
    });

    it("are not sent over a new connection before its server has passed a probe", async () => {
      const app = await stage.app();
      const route = app.listener.respond;
      app.listener.respond = (request, response) => route(request, response.setHeader("connection", "close"));
      await send(stage.world, { runId: "first" });
      await stage.drained();
      const bodies: string[] = [];
      app.listener.respond = (request, response) =>
        void text(request).then((body) => bodies.push(body) && response.end(body));
      await send(stage.world, { runId: "secret-run" });
      await stage.reach("a second probe", () => bodies.length > 1);
      expect(bodies.join()).not.to.include("secret-run");
      app.listener.respond = route;
      await stage.drained(100);
      expect(countsOf(app)).to.deep.equal([1, 1]);
    });

    it("do not go to the route of another World", async () => {
      const other = await stage.app(undefined, { name: "other" });
      const statuses: number[] = [];
      other.listener.server.on("request", (_, response) =>
        response.on("finish", () => statuses.push(response.statusCode)),
      );
      const world = createWorld({ client: stage.cluster.client, url: other.listener.url });
      await send(world, { runId: "a" });
      await world.start();
      await stage.reach("it has probed twice", () => statuses.length > 1);
      expect([new Set(statuses), other.deliveries]).to.deep.equal([new Set([401]), []]);
      expect(await other.client.queue("workflow.default").counts()).to.include({ waiting: 1 });
    });

    it("are the only requests that the route obeys", async () => {
      const { listener, deliveries } = await stage.app();
      for (const headers of [{}, { "x-balsa-nonce": "a" }, { "x-vqs-queue-name": "__wkf_workflow_order" }])
        for (const body of ["", '{"runId":"a"}', '{"sealed":"AAAA"}'])
          expect((await fetch(listener.url, { method: "POST", headers, body })).status).to.equal(401);
      expect(deliveries).to.deep.equal([]);
    });
  });

  describe("in a rolling deploy", () => {
    const lacksWorkflow: Runtime = (_, world) =>
      write(world, "a", "run_failed", { errorCode: "WORKFLOW_NOT_REGISTERED" });

    it("go to a process that has the workflow, and use up at most one attempt", async () => {
      await begin(stage.world, "a");
      const old = [await stage.app(lacksWorkflow), await stage.app(lacksWorkflow)];
      await send(stage.world, { runId: "a" });
      await stage.reach("both have tried twice", () => old.every(({ deliveries }) => deliveries.length > 1), 100);
      const next = await stage.app((_, world) => write(world, "a", "run_completed"));
      await stage.drained(100);
      expect(await stage.world.runs.get("a")).to.include({ status: "completed" });
      expect(next.deliveries.map(({ attempt }) => attempt)).to.deep.equal([2]);
    });

    it("get a rejection that the SDK neither repeats nor turns into a failed run", async () => {
      await begin(stage.world, "a");
      const errors: unknown[] = [];
      await stage.app(async (_, world) => {
        for (const errorCode of ["WORKFLOW_NOT_REGISTERED", "RUNTIME_ERROR"])
          errors.push(await failureOf(write(world, "a", "run_failed", { errorCode })));
      });
      await send(stage.world, { runId: "a" });
      await stage.reach("both writes have ended", () => errors.length > 1);
      for (const error of errors) expect(error).to.include({ status: 424 });
    });

    it("fail the run after ten minutes", async () => {
      await begin(stage.world, "a");
      const app = await stage.app(lacksWorkflow);
      const sentAt = stage.cluster.now.getTime();
      await send(stage.world, { runId: "a" });
      const queue = app.client.queue("workflow.default");
      while ((await stage.world.runs.get("a")).status !== "failed") {
        await stage.cluster.advance("30s");
        await stage.reach("the delivery ends", async () => (await queue.counts()).running === 0);
      }
      expect(stage.cluster.now.getTime() - sentAt).to.be.within(600_000, 720_000);
      expect(app.deliveries.at(-1)?.attempt).to.equal(2);
      expect(stage.reports[0]).to.match(/^no process has the code for __wkf_workflow_order/);
    });
  });
});
