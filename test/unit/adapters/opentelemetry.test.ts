/**
 * @module
 * `balsa/opentelemetry` with OpenTelemetry's SDK, on a cluster in memory.
 */

import {
  context,
  createTraceState,
  propagation,
  ROOT_CONTEXT,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  trace,
} from "@opentelemetry/api";
import { NodeTracerProvider, type ReadableSpan, type SpanProcessor } from "@opentelemetry/sdk-trace-node";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { instrument } from "../../../src/adapters/opentelemetry/index.ts";
import { textOf } from "../../../src/base/bytes.ts";
import { addOperation } from "../../../src/client/index.ts";
import { queueStage } from "../../support/client/queue-stage.ts";
import { failureOf } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";

const idOf = (span: ReadableSpan | undefined) => span?.spanContext().spanId;
const parentOf = (span: ReadableSpan) => span.parentSpanContext?.spanId;
const errorOf = (span: ReadableSpan) => span.attributes["error.type"];
const hang = () => new Promise(() => undefined);
const request = { traceId: "a".repeat(32), spanId: "b".repeat(16), traceFlags: 1 };

function fail(): never {
  throw new RangeError("no");
}

function inRequest<T>(callback: () => T, changes: Partial<SpanContext> = {}): T {
  return context.with(trace.setSpanContext(ROOT_CONTEXT, { ...request, ...changes }), callback);
}

function untilAborted({ signal }: { signal: AbortSignal }): Promise<never> {
  return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
}

describe("instrument", () => {
  const stage = queueStage();
  let spans: ReadableSpan[];
  let processor: SpanProcessor;
  let endTracing: () => void;
  const named = (name: string) => spans.filter((span) => span.name === name);
  const waiting = async () => (await stage.cluster.client.listPage({ prefix: "balsa/queue/q/index/waiting/" })).items;

  beforeEach(() => {
    const ended: ReadableSpan[] = [];
    spans = ended;
    const resolve = () => Promise.resolve();
    processor = {
      onStart: () => undefined,
      onEnd: (span) => void ended.push(span),
      forceFlush: resolve,
      shutdown: resolve,
    };
    endTracing = instrument(stage.cluster.client);
    new NodeTracerProvider({ spanProcessors: [processor] }).register();
  });

  afterEach(() => {
    for (const api of [trace, context, propagation]) api.disable();
  });

  it("gives background requests the baggage of their context, but not its span", async () => {
    const seen = new Set<string>();
    const baggage = propagation.createBaggage({ tenant: { value: "ann" } });
    await inRequest(() =>
      context.with(propagation.setBaggage(context.active(), baggage), async () => {
        const client = stage.cluster.connect();
        await client.lock("a");
        stage.losesRequest = (sent) => {
          const tenant = propagation.getActiveBaggage()?.getEntry("tenant")?.value;
          seen.add(`${/^\w+ \/\w+/.exec(sent)?.[0]} ${tenant} ${trace.getActiveSpan()?.spanContext().spanId}`);
          return false;
        };
        client.watch({ key: "b" });
        client.queue("q").work(() => undefined);
      }),
    );
    await stage.cluster.advance("20s");
    expect([...seen]).to.include.members(["GET /watch ann undefined", "POST /lease ann undefined"]);
    expect([...seen].filter((each) => !each.endsWith(" ann undefined"))).to.deep.equal([]);
  });

  it("leads from the caller to the job's own spans, without values, and makes none while idle", async () => {
    const queue = stage.cluster.client.queue("a/é");
    queue.work(async (value) => {
      await stage.cluster.client.putJson("seen", value);
      trace.getTracer("app").startSpan("inner").end();
      return value;
    });
    await inRequest(() => queue.add("secret", { id: "1" }));
    await failureOf(queue.addMany(["secret" as never]));
    await stage.cluster.advance("1m");
    const chain = ["send a/é", "process a/é", "inner"].flatMap(named);
    const [send, process] = chain;
    expect(spans).to.have.length(3);
    expect(chain.map(parentOf)).to.deep.equal([request.spanId, idOf(send), idOf(process)]);
    expect([send?.kind, process?.kind]).to.deep.equal([SpanKind.PRODUCER, SpanKind.CONSUMER]);
    expect(process?.links.map((link) => link.context.spanId)).to.deep.equal([idOf(send)]);
    const attributesOf = (operation: string) => ({
      "messaging.system.name": "balsa",
      "messaging.system": "balsa",
      "messaging.operation.name": operation,
      "messaging.operation.type": operation,
      "messaging.destination.name": "a/é",
      "messaging.message.id": "1",
    });
    expect(send?.attributes).to.deep.equal(attributesOf("send"));
    expect(process?.attributes).to.deep.equal({ ...attributesOf("process"), "messaging.balsa.message.attempt": 1 });
    expect(await stage.cluster.client.getJson("seen")).to.equal("secret");
  });

  for (const options of [{}, { orderingKey: "tenant" }]) {
    it(`leads from addOperation to each attempt, with the options ${JSON.stringify(options)}`, async () => {
      const traceState = createTraceState("a=1");
      const operations = ["1", "2"].map((id) =>
        inRequest(() => addOperation(stage.queue, id, { id, ...options }), { traceState }),
      );
      const created = named("create q");
      expect(created.map(parentOf)).to.deep.equal([request.spanId, request.spanId]);
      expect(created[0]?.kind).to.equal(SpanKind.PRODUCER);
      expect(created[0]?.attributes).to.include({ "messaging.operation.type": "create", "messaging.message.id": "1" });
      await stage.cluster.client.txn({ then: operations });
      stage.work((_, { attempt }) => attempt === 1 && fail());
      await stage.cluster.advance("1m");
      expect(spans).to.have.length(6);
      for (const span of named("process q")) {
        const producer = idOf(created[Number(span.attributes["messaging.message.id"]) - 1]);
        expect([parentOf(span), span.links[0]?.context.spanId]).to.deep.equal([producer, producer]);
        expect(span.spanContext().traceState?.get("a")).to.equal("1");
      }
    });
  }

  it("keeps calls that share a transaction apart, and sends no further request", async () => {
    await stage.queue.add(0);
    stage.requests.length = 0;
    await Promise.all([stage.queue.add(1), stage.queue.addMany([{ value: 2 }, { value: 3 }])]);
    expect(stage.requests).to.have.length(1);
    stage.work(() => undefined);
    await stage.settle();
    const [first, one, many] = named("send q");
    expect(many?.attributes).to.include({ "messaging.batch.message_count": 2 });
    expect(named("process q").map(parentOf)).to.deep.equal([first, one, many, many].map(idOf));
  });

  it("gives a batch one span, which is the parent of its items' attempts", async () => {
    await stage.queue.addBatch("b", [{ value: 1 }, { value: 2 }]);
    await failureOf(stage.queue.addBatch("b", []));
    stage.work(() => undefined);
    await stage.settle();
    const [added, rejected] = named("send q");
    expect(added?.attributes).to.include({ "messaging.batch.message_count": 2 });
    expect(rejected && errorOf(rejected)).to.equal("BAD_REQUEST");
    expect(named("process q").map(parentOf)).to.deep.equal([added, added].map(idOf));
  });

  it("continues after a failure and a dead item's retry", async () => {
    const warnings = await warningsDuring(() => stage.queue.add(1, { id: "a" }));
    expect([warnings, stage.requests.filter((each) => each.includes("/lease"))]).to.deep.equal([[], []]);
    stage.work(() => stage.errors.length < 2 && fail(), { attempts: 2 });
    await stage.cluster.advance("10s");
    await stage.queue.retry("a");
    await stage.settle();
    const attempts = named("process q");
    expect(attempts.map(parentOf)).to.deep.equal(Array(3).fill(idOf(spans[0])));
    expect(attempts.map((span) => span.attributes["messaging.balsa.message.attempt"])).to.deep.equal([1, 2, 1]);
    expect(attempts.map(errorOf)).to.deep.equal(["RangeError", "RangeError", undefined]);
    expect(attempts[0]?.status).to.deep.equal({ code: SpanStatusCode.ERROR, message: "no" });
    expect(attempts[0]?.events[0]?.attributes).to.include({ "exception.message": "no" });
  });

  it("continues after the crash of a worker that does not trace", async () => {
    const other = stage.cluster.connect();
    await stage.queue.add(1);
    stage.work((_, job) => untilAborted(job), { ttl: "5s" }, other);
    await stage.settle();
    stage.cluster.disconnect(other);
    stage.work(() => undefined);
    await stage.cluster.advance("30s");
    expect(named("process q").map(parentOf)).to.deep.equal([idOf(spans[0])]);
  });

  it("continues the call whose value runs, for a replacement, a duplicate and a pending value", async () => {
    for (const replace of [false, true, false]) await stage.queue.add(1, { id: "a", replace });
    const { runs } = stage.hold();
    await stage.settle();
    await stage.queue.add(2, { id: "a", replace: true });
    for (const at of [0, 1]) {
      runs[at]?.finish();
      await stage.cluster.advance("2s");
    }
    expect(named("process q").map(parentOf)).to.deep.equal([idOf(spans[1]), idOf(spans[3])]);
  });

  it("starts a trace for a schedule, and an item without a valid context, wherever the task was started", async () => {
    const { client } = stage.cluster;
    await stage.cluster
      .connect()
      .queue("q")
      .addMany([{ value: 1, id: "a" }, { value: 2 }]);
    await client.putJson((await waiting())[0]?.key ?? "", { id: "a", attempts: 0, own: { traceparent: 7 } });
    inRequest(() => stage.work(() => undefined));
    inRequest(() => client.schedule("report", "* * * * *", () => client.queue("other").add(1)));
    await stage.cluster.advance("61s");
    const ticks = named("schedule report");
    expect([...named("process q"), ...ticks].map(parentOf)).to.deep.equal([undefined, undefined, undefined]);
    expect(ticks[0]?.attributes).to.include({ "balsa.schedule.tick": "2030-01-01T00:01:00.000Z" });
    expect(named("send other").map(parentOf)).to.deep.equal(ticks.map(idOf));
  });

  it("records timeouts, a schedule's error and a rejected addition", async () => {
    const options = { timeout: "1s", onError: () => undefined };
    await stage.queue.add(1);
    stage.work(hang, { ...options, attempts: 1 });
    for (const run of [fail, hang]) stage.cluster.client.schedule(run.name, "* * * * *", run, options);
    await stage.cluster.advance("65s");
    stage.setFreeSpace("scarce");
    expect(await failureOf(stage.queue.add(1))).to.include({ code: "STORAGE_FULL" });
    expect(spans.map(errorOf)).to.deep.equal([undefined, "TIMEOUT", "RangeError", "TIMEOUT", "STORAGE_FULL"]);
  });

  it("records no error for a cancellation or a stop", async () => {
    await stage.queue.addMany([{ value: 1, id: "a" }, { value: 2 }]);
    const tasks = [
      stage.work((_, job) => untilAborted(job)),
      stage.cluster.client.schedule("s", "* * * * *", untilAborted),
    ];
    await stage.settle();
    await stage.queue.cancel("a");
    await stage.cluster.advance("61s");
    await Promise.all([...tasks.map((task) => task.stop()), stage.cluster.advance("1m")]);
    expect(spans.map(({ status }) => status.code)).to.deep.equal(Array(4).fill(SpanStatusCode.UNSET));
  });

  it("notes a postponement, which is no error, and continues the trace afterwards", async () => {
    await inRequest(() => stage.queue.add(1));
    const until = new Date(stage.cluster.now.getTime() + 30_000);
    stage.work((_, job) => (stage.cluster.now < until ? job.postpone(until) : undefined));
    await stage.cluster.advance("31s");
    const attempts = named("process q").map((span) => [
      span.attributes["messaging.balsa.message.postponed_until"],
      span.status.code,
      span.spanContext().traceId,
    ]);
    expect(attempts).to.deep.equal([
      [until.toISOString(), SpanStatusCode.UNSET, request.traceId],
      [undefined, SpanStatusCode.UNSET, request.traceId],
    ]);
  });

  it("passes on the sampling decision", async () => {
    await inRequest(() => stage.queue.add(1), { traceFlags: 0 });
    let active: SpanContext | undefined;
    stage.work(() => (active = trace.getActiveSpan()?.spanContext()));
    await stage.settle();
    expect([spans, active?.traceId]).to.deep.equal([[], request.traceId]);
  });

  it("passes on a trace state, unless it would cost the item its options", async () => {
    for (const state of ["a=b", "a=é", `a=${'"'.repeat(500)}`, `a=${"b".repeat(2_000)}`]) {
      const traceState = Object.assign(createTraceState(), { serialize: () => state });
      await inRequest(() => stage.cluster.client.queue("q").add(1, { attempts: 17 }), { traceState });
    }
    const seen: unknown[] = [];
    stage.work((_, job) => seen.push(job.attemptsMax, trace.getActiveSpan()?.spanContext().traceState?.serialize()));
    await stage.settle();
    expect(seen).to.deep.equal([17, "a=b", 17, undefined, 17, undefined, 17, undefined]);
  });

  it("stores nothing for another client, after the end of the latest call, or without an SDK", async () => {
    const endLatest = instrument(stage.cluster.client);
    endTracing();
    await stage.queue.add(1);
    await stage.cluster.connect().queue("q").add(2);
    endLatest();
    await stage.queue.add(3);
    trace.disable();
    instrument(stage.cluster.client);
    await stage.queue.add(4);
    expect((await waiting()).map(({ value }) => textOf(value).includes('"own"'))).to.deep.equal([
      true,
      false,
      false,
      false,
    ]);
    expect(spans).to.have.length(1);
  });

  const faults = {
    "a span's start": () => (processor.onStart = fail),
    "a span's end": () => (processor.onEnd = fail),
    "the context manager": () => {
      context.disable();
      const manager = { active: () => ROOT_CONTEXT, with: fail, bind: fail, enable: fail, disable: () => manager };
      context.setGlobalContextManager(manager);
    },
  };
  for (const [name, inject] of Object.entries(faults)) {
    it(`runs everything once, and warns once, if ${name} throws`, async () => {
      inject();
      const runs: unknown[] = [];
      const warnings = await warningsDuring(async () => {
        await Promise.all([stage.queue.add(1), stage.queue.addMany([{ value: 2 }])]);
        stage.work((value) => runs.push(value));
        stage.cluster.client.schedule("s", "* * * * *", () => runs.push("tick"));
        await stage.cluster.advance("61s");
      });
      expect([runs, stage.errors]).to.deep.equal([[1, 2, "tick"], []]);
      expect(warnings).to.have.length(1);
      expect(String(warnings[0])).to.include("the tracer failed");
    });
  }

  it("rejects wrong arguments", () => {
    expect(() => instrument(stage.cluster as never)).to.throw(
      "instrument: the first argument has to be a Balsa client",
    );
    expect(() => Reflect.apply(instrument, undefined, [stage.cluster.client, { a: 1 }])).to.throw("one too many");
  });
});
