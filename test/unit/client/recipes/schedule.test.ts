/**
 * @module
 * `schedule` on the in-memory node, with processes whose clocks differ and whose requests get lost.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { ScheduledTurn, ScheduleOptions, Task } from "../../../../src/client/index.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";

const start = Date.parse("2030-01-01T00:00Z");
const [secondMs, minuteMs, dayMs] = [1_000, 60_000, 86_400_000];
const everySecond = "* * * * * *";
const everyMinute = "* * * * *";
const never = new Promise(() => undefined);
const running = "balsa/schedule/job/running";
const state = "balsa/schedule/job/state";

describe("schedule", () => {
  let world: SimulatedProcesses;
  let a: SimulatedProcess;
  let b: SimulatedProcess;
  /** Each run, with its tick and its start in seconds since `start`. */
  let runs: { readonly tick: number; readonly at: number; readonly by: SimulatedProcess; turn: ScheduledTurn }[];
  let errors: unknown[];

  beforeEach(async () => {
    world = await SimulatedProcesses.start(start);
    [a, b, runs, errors] = [world.add(), world.add(), [], []];
  });

  afterEach(() => world.close());

  const ticks = () => runs.map(({ tick }) => tick);
  const seconds = (count: number) => world.clock.advance(count * secondMs);
  const sleep = (ms: number) => new Promise<void>((resolve) => world.clock.setTimer(ms, resolve));
  const aborted = ({ signal }: ScheduledTurn) => new Promise((resolve) => signal.addEventListener("abort", resolve));

  function job(
    by: SimulatedProcess,
    cron: string,
    options: ScheduleOptions = {},
    work?: (turn: ScheduledTurn) => unknown,
  ): Task {
    const run = (turn: ScheduledTurn) => {
      runs.push({
        tick: (turn.tick.getTime() - start) / secondMs,
        at: (world.clock.now() - start) / secondMs,
        by,
        turn,
      });
      return work?.(turn);
    };
    return by.client.schedule("job", cron, run, { onError: (error) => errors.push(error), ...options });
  }

  it("rejects a step that a space has split from its *, with the right spelling", async () => {
    for (const [given, meant] of [
      ["* /5 * * * *", "*/5 * * * *"],
      ["0 *  /2 * * *", "0 */2 * * *"],
      ["* /10 * /2 * * * *", "*/10 */2 * * * *"],
      ["cron(* /5 * * * ? *)", "cron(*/5 * * * ? *)"],
    ] as const)
      expect(() => job(a, given)).to.throw(`has a space before a step; write "${meant}"`);
    await job(a, "0 /5 * * * ?").stop();
  });

  it("rejects an abbreviation of a time zone that differs from its common meaning", async () => {
    const start = (tz: string) => job(a, "0 6 * * *", { tz } as ScheduleOptions);
    expect(() => start("BST")).to.throw(/"BST" is an ambiguous abbreviation, .* for Asia\/Dhaka; .*"Europe\/London"/);
    for (const zone of ["AST", "EST", "MST", "ART", "ECT", "NST", "sst"])
      expect(() => start(zone)).to.throw(`"${zone}" is an ambiguous abbreviation`);
    for (const zone of [
      "PST",
      "CST",
      "IST",
      "UTC",
      "utc",
      "GMT",
      "CET",
      "JST",
      "GB",
      "EST5EDT",
      "Europe/London",
      "+01:00",
    ])
      await start(zone).stop();
  });

  it("throws BAD_REQUEST for bad arguments, and sends nothing", async () => {
    const run = () => undefined;
    const calls: readonly (readonly [RegExp, ...unknown[]])[] = [
      [/name of the schedule/, "", everyMinute, run],
      [/^schedule\("job"\): the cron expression is "@reboot"/, "job", "@reboot", run],
      [/never fires/, "job", "0 0 30 2 *", run],
      [/run is undefined/, "job", everyMinute],
      [/timezone is "Berlin"/, "job", everyMinute, run, { timezone: "Berlin" }],
      [/did you mean timezone/, "job", everyMinute, run, { timezome: "Europe/Berlin" }],
      [/timezone is "Berlin"/, "job", everyMinute, run, { tz: "Berlin" }],
      [/utcOffset is 2, and takes minutes/, "job", everyMinute, run, { utcOffset: 2 }],
      [/timeout is 5000/, "job", everyMinute, run, { timeout: 5000 }],
      [/catchUp is 60/, "job", everyMinute, run, { catchUp: 60 }],
      [/ttl is "0s"/, "job", everyMinute, run, { ttl: "0s" }],
    ];
    for (const [cause, ...given] of calls)
      expect(() => a.client.schedule(...(given as Parameters<typeof a.client.schedule>)))
        .to.throw(cause)
        .with.property("code", "BAD_REQUEST");
    await seconds(61);
    expect(a.requests).to.deep.equal([]);
  });

  it("runs each tick once, on time and in order, with rising fences", async () => {
    for (const each of [a, b, world.add()]) job(each, "*/10 * * * * *");
    await seconds(45);
    expect(runs.map(({ tick, at }) => [tick, at])).to.deep.equal([10, 20, 30, 40].map((tick) => [tick, tick]));
    const fences = runs.map(({ turn }) => turn.fence);
    expect(fences).to.deep.equal([...new Set(fences)].sort((x, y) => x - y));
    expect(errors).to.deep.equal([]);
    expect(JSON.parse((await a.client.getText(state)) ?? "")).to.deep.equal({
      cron: "*/10 * * * * *",
      timezone: "UTC",
      since: "2030-01-01T00:00:00.000Z",
      last: "2030-01-01T00:00:40.000Z",
      next: "2030-01-01T00:00:50.000Z",
    });
  });

  it("waits longer than a timer can, in its time zone, and sends nothing meanwhile", async () => {
    // Spares the checks for a jump of the clock, two for each minute.
    Object.assign(a.clock, { isManual: true });
    job(a, "0 6 1 3 *", { timezone: "Asia/Tokyo" });
    await seconds(1);
    const sent = a.requests.length;
    await world.clock.advance(58 * dayMs);
    expect(a.requests).to.have.length(sent);
    await world.clock.advance(dayMs);
    const tick = (Date.parse("2030-02-28T21:00Z") - start) / secondMs;
    expect(runs.map(({ tick, at }) => [tick, at])).to.deep.equal([[tick, tick]]);
  });

  for (const [options, expected] of [
    [{ tz: "Asia/Tokyo" }, "2030-01-01T21:00Z"],
    [{ timeZone: "Asia/Tokyo" }, "2030-01-01T21:00Z"],
    [{ utcOffset: 330 }, "2030-01-01T00:30Z"],
    [{ utcOffset: -570 }, "2030-01-01T15:30Z"],
  ] as const) {
    it(`honours the time zone of other libraries' ${JSON.stringify(options)} @slow`, async () => {
      job(a, "0 6 * * *", options as object);
      await world.clock.advance(dayMs);
      expect(runs.map(({ turn }) => turn.tick)).to.deep.equal([new Date(expected)]);
    });
  }

  it("ends a turn at its timeout, and runs later ticks beside the hung run", async () => {
    const tasks = [a, b].map((each) => job(each, everyMinute, { timeout: "1m30s" }, () => runs.length === 1 && never));
    await seconds(149);
    const [hung = expect.fail("no run")] = runs;
    expect([ticks(), hung.turn.signal.aborted]).to.deep.equal([[60], false]);
    await seconds(32);
    expect(ticks()).to.deep.equal([60, 120, 180]);
    expect(errors).to.deep.equal([hung.turn.signal.reason]);
    expect(errors[0]).to.include({ code: "TIMEOUT" });
    expect((await b.client.txn({ if: [hung.turn.held] })).succeeded).to.equal(false);
    await Promise.all(tasks.map((task) => task.stop()));
  });

  it("reports once that a run has blocked ticks for 15 minutes", async () => {
    for (const each of [a, b]) job(each, "0 * * * *", { ttl: "10m" }, () => never);
    await world.clock.advance(135 * minuteMs - 1);
    expect(errors).to.deep.equal([]);
    await world.clock.advance(1);
    expect(errors).to.have.length(1);
    await world.clock.advance(180 * minuteMs);
    expect(errors.map(String)).to.deep.equal([
      "BalsaError: the run of 2030-01-01T01:00:00.000Z has blocked later ticks for 15 minutes",
    ]);
    expect(runs[0]?.turn.signal.aborted).to.equal(false);
  });

  it("catches up after a restart, although the former expression had the last claims", async () => {
    const old = job(a, everyMinute);
    await seconds(30);
    const first = job(b, "*/10 * * * *");
    await seconds(100);
    await old.stop();
    await seconds(460);
    await first.stop();
    await seconds(20);
    job(b, "*/10 * * * *");
    await seconds(1);
    expect(ticks()).to.deep.equal([60, 120, 600]);
    expect(JSON.parse((await a.client.getText(state)) ?? "")).not.to.have.property("started");
  });

  it("catches up with a tick that both expressions have, if it falls into the deploy", async () => {
    const old = job(a, "*/10 * * * *");
    await seconds(590);
    await old.stop();
    await seconds(20);
    job(b, "*/5 * * * *");
    await seconds(1);
    expect(ticks()).to.deep.equal([600]);
  });

  it("reports what a run throws, and does not repeat its tick", async () => {
    const error = new Error("no paper");
    for (const each of [a, b]) job(each, everyMinute, {}, () => Promise.reject(error));
    await seconds(150);
    expect(ticks()).to.deep.equal([60, 120]);
    expect(errors).to.deep.equal([error, error]);
  });

  for (const [catchUp, expected] of [
    [
      "1m",
      [
        [10, 10],
        [30, 30.5],
        [40, 40],
      ],
    ],
    [
      "0s",
      [
        [10, 10],
        [40, 40],
      ],
    ],
  ] as const) {
    it(`misses the ticks during a run in any process, with catchUp ${catchUp}`, async () => {
      for (const each of [a, b]) job(each, "*/10 * * * * *", { catchUp }, () => runs.length === 1 && sleep(20_500));
      await seconds(45);
      expect(runs.map(({ tick, at }) => [tick, at])).to.deep.equal(expected);
    });
  }

  it("has missed nothing when it is new, or its expression is", async () => {
    await seconds(61);
    const task = job(a, everyMinute);
    await seconds(30);
    await task.stop();
    job(a, "30 * * * * *");
    await seconds(60);
    expect(ticks()).to.deep.equal([150]);
  });

  for (const [downS, expected] of [
    [660, [600]],
    [661, []],
  ] as const) {
    it(`${expected.length > 0 ? "runs" : "skips"} a first tick that is ${downS - 600} s old at a restart`, async () => {
      const task = job(a, "*/10 * * * *");
      await seconds(0);
      await task.stop();
      await seconds(downS);
      job(b, "*/10 * * * *");
      await seconds(1);
      expect(ticks()).to.deep.equal(expected);
    });
  }

  it("runs only the newest tick after a month", async () => {
    const task = job(a, everySecond);
    await seconds(1);
    await task.stop();
    await world.clock.advance(30 * dayMs + 500);
    job(b, everySecond, { catchUp: "365d" });
    await seconds(0);
    expect(ticks()).to.deep.equal([1, 30 * 86_400 + 1]);
  });

  it("outlasts an outage, and then runs the newest tick", async () => {
    job(a, "*/10 * * * * *");
    await seconds(15);
    a.disconnect();
    await seconds(60);
    a.reconnect();
    await seconds(10);
    expect(ticks()).to.deep.equal([10, 70, 80]);
    expect(errors).not.to.deep.equal([]);
  });

  it("drops a claim that waited out an outage, for the newest tick", async () => {
    job(a, "*/3 * * * * *");
    a.onNext(isClaim, "outage");
    await seconds(6);
    a.reconnect();
    await seconds(2);
    expect(ticks()).to.deep.equal([6]);
  });

  it("takes the turn from a silent process after its ttl, and rejects that one's writes", async () => {
    const write = async (index: number) =>
      (await b.client.txn({ if: runs.slice(index, index + 1).map(({ turn }) => turn.held) })).succeeded;
    job(a, "*/10 * * * * *", { ttl: "15s" }, () => sleep(minuteMs));
    await seconds(10);
    job(b, "*/10 * * * * *", {}, aborted);
    a.disconnect();
    await seconds(14);
    expect([ticks(), await write(0), runs[0]?.turn.signal.aborted]).to.deep.equal([[10], true, false]);
    await seconds(5);
    expect([ticks(), await write(0), runs[0]?.turn.signal.aborted]).to.deep.equal([[10, 20], false, true]);
    expect(await write(1)).to.equal(true);
  });

  it("fires the signal when the key of the run is deleted", async () => {
    job(a, everyMinute, {}, aborted);
    await seconds(60);
    await b.client.delete(running);
    await seconds(2);
    expect(runs[0]?.turn.signal.reason).to.include({ code: "LEASE_NOT_FOUND" });
  });

  it("stops by firing the signal, awaiting the run, and making way at once", async () => {
    const task = job(a, "*/10 * * * * *", {}, (turn) => aborted(turn).then(() => sleep(2 * secondMs)));
    await seconds(10);
    job(b, "*/10 * * * * *");
    await seconds(11);
    const stopped = task.stop().then(() => world.clock.now() - start);
    await seconds(10);
    expect(await stopped).to.equal(23 * secondMs);
    expect(runs.map(({ tick, at, by }) => [tick, at, by === b])).to.deep.equal([
      [10, 10, false],
      [20, 23, true],
      [30, 30, true],
    ]);
  });

  it("stops during an outage, and from within its run", async () => {
    const cut = job(a, everySecond);
    a.disconnect();
    const task: Task = job(b, everySecond, {}, () => task.stop());
    await seconds(3);
    await cut.stop();
    a.reconnect();
    await seconds(3);
    expect(ticks()).to.deep.equal([1]);
  });

  it("runs a tick whose claim's response is lost once", async () => {
    job(a, everyMinute);
    a.onNext(isClaim, "lose response");
    await seconds(125);
    expect(ticks()).to.deep.equal([60, 120]);
  });

  for (const [fault, expected] of [
    ["lose response", [120]],
    ["delay", [60, 120]],
  ] as const) {
    it(`is neither repeated nor blocked by a claim of unknown outcome: ${fault}`, async () => {
      const unsure = world.add({ repeatWrites: false });
      // This keeps the shared lease alive, and with it any key that the claim leaves behind.
      unsure.client.singleton("other", () => undefined);
      const task = job(unsure, everyMinute);
      unsure.onNext(isClaim, fault);
      await seconds(60);
      await task.stop();
      await unsure.deliverDelayed();
      job(b, everyMinute);
      await seconds(65);
      expect(ticks()).to.deep.equal(expected);
      expect(errors).to.have.length(1);
      expect(errors[0]).to.include({ outcome: "unknown" });
    });
  }

  it("is never early by the process's own clock", async () => {
    a.skewMs = -5 * secondMs;
    await seconds(10);
    job(a, everyMinute);
    await seconds(60);
    expect(runs.map(({ tick, at }) => [tick, at])).to.deep.equal([[60, 65]]);
  });

  for (const [aheadS, expected] of [
    [60, [120]],
    [61, []],
  ] as const) {
    it(`${expected.length > 0 ? "claims" : "does not claim"} a tick ${aheadS} s ahead of the cluster`, async () => {
      a.skewMs = aheadS * secondMs;
      job(a, "*/2 * * * *");
      await seconds(100);
      expect(ticks()).to.deep.equal(expected);
    });
  }

  it("is not blocked by a process whose clock is a year ahead, which takes part once that is corrected", async () => {
    a.skewMs = 365 * dayMs;
    job(a, everyMinute);
    await seconds(1);
    const task = job(b, everyMinute);
    await seconds(130);
    await task.stop();
    expect(String(errors[0])).to.include("over a minute ahead");
    a.skewMs = 0;
    await seconds(60);
    expect(runs.map(({ tick, by }) => [tick, by === a])).to.deep.equal([
      [60, false],
      [120, false],
      [180, true],
    ]);
  });

  it("starts again after its state is deleted, and leaves a state that it cannot read", async () => {
    job(a, everyMinute);
    await seconds(61);
    await b.client.put(state, "mine");
    await seconds(60);
    expect(String(errors[0])).to.include("does not hold the state of a schedule");
    await b.client.delete(state);
    await seconds(60);
    expect(ticks()).to.deep.equal([60, 180]);
  });

  it("keeps many schedules with few connections, and no requests or lease between ticks @slow", async () => {
    for (let index = 0; index < 200; index++) a.client.schedule(`job ${index}`, "0 6 * * *", () => undefined);
    await seconds(60);
    expect(a.requestsInFlightMax).to.be.at.most(10);
    expect(a.requests.filter((request) => request !== "POST /session")).to.have.length(400);
  });

  it("shares one lease among the runs of a client", async () => {
    let count = 0;
    const run = () => sleep(secondMs / 2).then(() => count++);
    for (let index = 0; index < 20; index++) a.client.schedule(`job ${index}`, everyMinute, run);
    await seconds(61);
    expect(count).to.equal(20);
    expect(a.requests.filter((request) => request === "POST /lease")).to.have.length(1);
  });
});

function isClaim(body: string): boolean {
  return body.includes('"lease"') && body.includes(running);
}
