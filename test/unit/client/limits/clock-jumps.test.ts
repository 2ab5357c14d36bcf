/**
 * @module
 * Tasks under a wall clock that jumps, and schedules whose stored tick is ahead.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { runCoordinator } from "../../../../src/adapters/node-cron.ts";
import type { BalsaClient } from "../../../../src/client/index.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../../support/client/simulated-processes.ts";
import { warningsDuring } from "../../../support/warnings.ts";

const start = Date.parse("2030-01-01T00:00Z");
const [minuteMs, hourMs] = [60_000, 3_600_000];
const state = "balsa/schedule/job/state";

let world: SimulatedProcesses;
let own: SimulatedProcess;
let other: BalsaClient;
let errors: string[];
/** In minutes since `start`. */
let ticks: number[];

const onError = (error: unknown): number => errors.push(String(error));
const minutes = (count: number): Promise<void> => world.clock.advance(count * minuteMs);
const job = (cron: string) =>
  own.client.schedule("job", cron, ({ tick }) => ticks.push((tick.getTime() - start) / minuteMs), { onError });

function useNode(): void {
  beforeEach(async () => {
    world = await SimulatedProcesses.start(start);
    own = world.add();
    [other, errors, ticks] = [world.add().client, [], []];
  });
  afterEach(() => world.close());
}

describe("a schedule whose clock was wrong", () => {
  useNode();

  const report = (until: string): string =>
    `BalsaError: a tick was skipped, as are all until ${until}: a clock was ahead when that time was stored. ` +
    `If all clocks are right now, run: balsa del ${state}`;

  it("reports each missed tick, keeps the stored one, and runs the first tick after the reset", async () => {
    // As in an instance of `auto`, whose node has the same clock.
    own.skewMs = 8 * hourMs;
    own.nodeSkewMs = own.skewMs;
    job("*/5 * * * *");
    await minutes(6);
    const stored = await other.getText(state);
    [own.skewMs, own.nodeSkewMs] = [0, 0];
    await minutes(10);
    expect(errors).to.deep.equal(Array(2).fill(report("2030-01-01T08:05:00.000Z")));
    expect(await other.getText(state)).to.equal(stored);
    await other.delete(state);
    await minutes(10);
    expect([ticks, errors.length]).to.deep.equal([[485, 20, 25], 2]);
  });

  it("reports a start that is ahead, also after a restart", async () => {
    await other.putJson(state, { cron: "0 * * * *", timezone: "UTC", since: "2030-01-01T08:00:00.000Z", last: null });
    job("0 * * * *");
    await minutes(61);
    expect(errors).to.deep.equal([report("2030-01-01T08:00:00.000Z")]);
  });

  it("offers no reset if only its own clock is behind", async () => {
    job("*/5 * * * *");
    await minutes(6);
    own.skewMs = -8 * hourMs;
    await minutes(5);
    own.skewMs = 0;
    await minutes(5);
    expect(errors).to.have.length(1);
    expect(errors[0]).to.match(/this process's clock is behind the cluster's$/);
    expect(ticks).to.deep.equal([5, 15]);
  });

  for (const hours of [8, -8]) {
    it(`runs a daily tick soon after its clock was off by ${hours} hours`, async () => {
      own.skewMs = hours * hourMs;
      job("10 0 * * *");
      await world.clock.advance(10 * minuteMs - 5_000);
      own.skewMs = 0;
      await minutes(1);
      expect([ticks, errors]).to.deep.equal([[10], []]);
    });
  }
});

describe("node-cron's coordinator", () => {
  useNode();

  it("warns at each tick while the stored one is over a minute ahead", async () => {
    const coordinator = runCoordinator(own.client);
    const claim = async () => expect(await coordinator.shouldRun("job:2030-01-01T00:00:00.000Z")).to.equal(false);
    await other.put("cron/job", "2030-01-01T00:01:00.000Z");
    expect(await warningsDuring(claim)).to.deep.equal([]);
    await other.put("cron/job", "2030-01-01T00:01:01.000Z");
    const warnings = await warningsDuring(() => claim().then(claim));
    expect(warnings.map((text) => text.split("run: ").at(-1))).to.deep.equal(Array(2).fill("balsa del cron/job"));
    await minutes(5);
    expect(await warningsDuring(claim), "a late claim").to.deep.equal([]);
  });

  it("warns once when the clock is set back, since node-cron then asks for no tick", async () => {
    await runCoordinator(own.client).shouldRun("job:2030-01-01T00:00:00.000Z", 30_000);
    own.skewMs = 8 * hourMs;
    await world.clock.advance(12_000);
    own.skewMs = 0;
    const warnings = await warningsDuring(() => minutes(5));
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.include("the clock was set back from 2030-01-01T08:00:10.000Z");
  });
});

describe("the other tasks", () => {
  useNode();

  for (const hours of [8, -8]) {
    it(`go on while the clock is off by ${hours} hours, and afterwards`, async () => {
      const { client } = own;
      const [items, messages]: [number[], number[]] = [[], []];
      const signals = [(await client.lock("a")).lost, (await client.elect("e")).lost];
      client.singleton("s", ({ signal }) => signals.push(signal), { onError });
      client.queue<number>("q").work((value) => items.push(value), { onError });
      await client.channel<number>("c").subscribe((value) => messages.push(value), { onError });
      await client.register("api", 1, { onError });
      const instances = await client.discover("api");
      for (const [step, skewMs] of [hours * hourMs, 0].entries()) {
        own.skewMs = skewMs;
        for (const [at, sender] of [client, other].entries()) {
          await sender.queue("q").add(2 * step + at);
          await sender.channel("c").publish(2 * step + at);
        }
        await minutes(0.5);
        expect([items.length, messages.length]).to.deep.equal([2 * step + 2, 2 * step + 2]);
      }
      expect([signals.map(({ aborted }) => aborted), instances.size, errors]).to.deep.equal([
        [false, false, false],
        1,
        [],
      ]);
    });
  }
});
