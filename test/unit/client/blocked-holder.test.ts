/**
 * @module
 * A program that was blocked for longer than a ttl has run no timers. Its first read of `lost` is correct anyway.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { BalsaClient } from "../../../src/client/balsa-client.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../support/client/simulated-processes.ts";

const ttlMs = 600_000;

describe("a holder that was blocked", () => {
  let world: SimulatedProcesses;
  let own: SimulatedProcess;
  let client: BalsaClient;

  beforeEach(async () => {
    world = await SimulatedProcesses.start(Date.UTC(2030, 0));
    own = world.add();
    client = own.client;
  });

  afterEach(() => world.close());

  const holders = {
    lease: () => client.leases.hold(ttlMs),
    lock: () => client.lock("job", { ttlMs }),
    leadership: () => client.elect("boss", { ttlMs }),
  };

  for (const [name, hold] of Object.entries(holders)) {
    it(`sees at once that its ${name} is lost, and its listeners run once`, async () => {
      const { lost } = await hold();
      let fired = 0;
      lost.addEventListener("abort", () => fired++);
      own.block(ttlMs / 2);
      expect(lost.aborted).to.equal(false);
      own.block(ttlMs / 2);
      expect(lost.aborted).to.equal(true);
      expect(lost.reason).to.include({ code: "LEASE_NOT_FOUND" });
      expect(fired).to.equal(1);
    });
  }

  it("sees it in reason and throwIfAborted, too", async () => {
    const [one, other] = [await holders.lock(), await holders.leadership()];
    own.block(ttlMs);
    expect(one.lost.reason).to.include({ code: "LEASE_NOT_FOUND" });
    expect(() => other.lost.throwIfAborted()).to.throw("is lost");
  });

  it("cannot restart the ttl of its lease by repeating the call with an idempotencyKey", async () => {
    const options = { timeoutMs: 1_000, idempotencyKey: "once" };
    const cause = await client.leases.hold(ttlMs, options).catch((error: unknown) => error);
    expect(cause).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    expect(String(cause)).to.include("leases.hold does not take idempotencyKey");
  });

  it("has not lost what it released before", async () => {
    const lock = await holders.lock();
    await lock.release();
    own.block(ttlMs);
    expect(lock.lost.aborted).to.equal(false);
  });
});
