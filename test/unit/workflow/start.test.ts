import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { type BalsaWorld, createWorld, startWorld, type WorldOptions } from "../../../src/workflow/index.ts";
import { failureOf } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";
import { begin, flowRoute, hang, rejectionOf, send, workflowStage, write } from "../../support/workflow/stage.ts";

const sdkGlobal = (name: string): symbol => Symbol.for(`@workflow/world//${name}`);
const sdkWorld = (): BalsaWorld | undefined => Reflect.get(globalThis, sdkGlobal("cache")) as BalsaWorld | undefined;

describe("the start of a World", () => {
  const stage = workflowStage();

  afterEach(() => {
    for (const name of ["cache", "stubbedCache", "cachePromise"]) Reflect.deleteProperty(globalThis, sdkGlobal(name));
    delete process.env["WORKFLOW_LOCAL_BASE_URL"];
  });

  it("takes a client, an instance or a promise of either, and resolves without the app's server", async () => {
    const { client } = stage.cluster;
    const { url } = await stage.listen();
    await begin(stage.world, "a");
    for (const source of [client, { client }, Promise.resolve(client), Promise.resolve({ client })]) {
      const world = await startWorld(source, { url });
      expect(sdkWorld()).to.equal(world);
      expect(await world.runs.get("a")).to.include({ status: "running" });
    }
  });

  it("gives the SDK the World before it returns, whose calls wait for the client", async () => {
    const source = Promise.withResolvers<typeof stage.cluster.client>();
    const starting = startWorld(source.promise, { url: (await stage.listen()).url });
    const writing = begin(sdkWorld() ?? expect.fail("no World"), "a");
    source.resolve(stage.cluster.client);
    await Promise.all([starting, writing]);
    expect(await stage.world.runs.get("a")).to.include({ status: "running" });
  });

  it("rejects if the SDK has used another World, or is creating one", async () => {
    for (const name of ["cachePromise", "cache"]) {
      const other = {};
      Reflect.set(globalThis, sdkGlobal(name), other);
      expect(await failureOf(startWorld(stage.cluster.client))).to.include({ code: "BAD_REQUEST" });
      expect(sdkWorld()).to.equal(name === "cache" ? other : undefined);
    }
  });

  it("rejects for a source that is no client, fails, or is closed", async () => {
    for (const source of [undefined, {}, "127.0.0.1:1", Promise.resolve({ client: {} })])
      expect(await failureOf(startWorld(source as never))).to.include({ code: "BAD_REQUEST" });
    const error = new Error("no node");
    expect(await failureOf(startWorld(Promise.reject(error)))).to.equal(error);
    stage.cluster.client.close();
    expect(await failureOf(startWorld(stage.cluster.client))).to.include({ code: "UNREACHABLE" });
  });

  it("replaces the first World, whose route the SDK keeps, and counts the delivery that it interrupts", async () => {
    const listener = await stage.listen();
    const first = await startWorld(stage.cluster.client, { url: listener.url, drain: "0s" });
    const counts: unknown[] = [];
    listener.respond = flowRoute(first, ({ deliveryCount }) => (counts.push(deliveryCount) === 1 ? hang() : undefined));
    await send(first, { runId: "a" });
    await stage.reach("the delivery runs", () => counts.length > 0);
    await startWorld(stage.cluster.connect(), { url: listener.url });
    await stage.drained(10);
    const third = await startWorld(stage.cluster.client, { url: listener.url, name: "other" });
    await send(third, { runId: "b" });
    await send(stage.world, { runId: "left" });
    await stage.reach("the third World works", () => counts.length > 2, 10);
    expect(counts).to.deep.equal([1, 2, 1]);
    expect(await stage.cluster.client.queue("workflow.default").counts()).to.include({ waiting: 1 });
  });

  it("leaves missing code to others also if the SDK writes through a replaced World", async () => {
    const listener = await stage.listen();
    const options = { url: listener.url, onError: (error: unknown) => stage.errors.push(error) };
    const first = await startWorld(stage.cluster.client, options);
    await startWorld(stage.cluster.client, options);
    listener.respond = flowRoute(first, () =>
      write(first, "a", "run_failed", { errorCode: "WORKFLOW_NOT_REGISTERED" }),
    );
    await begin(first, "a");
    await send(first, { runId: "a" });
    const status = async (): Promise<string> => (await first.runs.get("a")).status;
    await stage.reach("the delivery ends", async () => stage.errors.length > 0 || (await status()) === "failed", 100);
    expect(await status()).to.equal("running");
  });

  it("starts nothing if the World is closed while it waits for the client", async () => {
    const source = Promise.withResolvers<typeof stage.cluster.client>();
    const starting = startWorld(source.promise, { url: (await stage.listen()).url });
    await sdkWorld()?.close();
    source.resolve(stage.cluster.client);
    await starting;
    await stage.settle();
    expect(stage.requests).to.deep.equal([]);
  });

  it("is left to start() by createWorld", async () => {
    const listener = await stage.listen();
    const world = createWorld({ client: stage.cluster.client, url: listener.url });
    listener.respond = flowRoute(world, () => undefined);
    await stage.cluster.advance("1m");
    expect([stage.requests, sdkWorld()]).to.deep.equal([[], undefined]);
    await send(world, { runId: "a" });
    await world.start();
    await stage.drained();
  });

  describe("with options", () => {
    const unusable: readonly unknown[] = [
      ...[null, "shop", { name: "" }, { name: {} }, { name: "n".repeat(5_000) }, { keep: "0s" }, { keep: "soon" }],
      ...[{ concurrency: 0 }, { concurrency: 1.5 }, { ttl: "1ms" }, { drain: "-1s" }, { onError: "log" }],
      ...[3000, "", "localhost:3000", "ftp://127.0.0.1", "http://127.0.0.1/?a"].map((url) => ({ url })),
    ];

    it("rejects unusable ones, and leaves the SDK alone", async () => {
      for (const options of unusable as WorldOptions[]) {
        const label = JSON.stringify(options).slice(0, 40);
        expect(await failureOf(startWorld(stage.cluster.client, options)), label).to.include({ code: "BAD_REQUEST" });
        expect(() => createWorld(options), label)
          .to.throw()
          .that.includes({ code: "BAD_REQUEST" });
      }
      process.env["WORKFLOW_LOCAL_BASE_URL"] = "3000";
      expect(String(await failureOf(startWorld(stage.cluster.client)))).to.include("WORKFLOW_LOCAL_BASE_URL is");
      expect(sdkWorld()).to.equal(undefined);
    });

    it("separates apps by name", async () => {
      const shop = createWorld({ client: stage.cluster.client, name: "shop" });
      await begin(shop, "a");
      expect(await rejectionOf(stage.world.runs.get("a"))).to.equal("WorkflowRunNotFoundError");
      const { items } = await stage.cluster.client.keysPage({ prefix: "" });
      expect(items.map(({ key }) => Buffer.from(key).toString().slice(0, 20))).to.satisfy(
        (prefixes: string[]) => prefixes.length > 0 && prefixes.every((each) => each === "balsa/workflow/shop/"),
      );
    });

    it("finds the route below url, or else below WORKFLOW_LOCAL_BASE_URL", async () => {
      const { url, server } = await stage.listen();
      const paths: unknown[] = [];
      server.on("request", (request) => paths.push(request.url));
      process.env["WORKFLOW_LOCAL_BASE_URL"] = `${url}/variable`;
      for (const [base, options] of Object.entries({ variable: {}, option: { url: new URL("/option/", url) } })) {
        await startWorld(stage.cluster.client, options);
        await stage.reach(base, () => paths.includes(`/${base}/.well-known/workflow/v1/flow`));
      }
    });

    it("warns without onError", async () => {
      await startWorld(stage.cluster.client, { url: (await stage.listen()).url });
      const warnings = await warningsDuring(() => stage.cluster.advance("31s"));
      expect(warnings.join()).to.include("has not found its flow route");
    });
  });
});
