/**
 * @module
 * Singletons, and the life cycle that all tasks share, on the in-memory cluster.
 */

import { once } from "node:events";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { BalsaClient, Task, Turn } from "../../../../src/client/index.ts";
import { type MemoryCluster, memoryCluster } from "../../../../src/testing/index.ts";
import { warningsDuring } from "../../../support/warnings.ts";

describe("singletons", () => {
  let cluster: MemoryCluster;
  let client: BalsaClient;
  let other: BalsaClient;
  let turns: Turn[];
  let errors: unknown[];
  const onError = (error: unknown): unknown => errors.push(error);
  const fired = (): boolean[] => turns.map(({ signal }) => signal.aborted);

  async function compete(at: BalsaClient, name = "s"): Promise<Task> {
    const task = at.singleton(name, (turn) => turns.push(turn), { onError });
    await cluster.advance(0);
    return task;
  }

  beforeEach(async () => {
    cluster = await memoryCluster();
    [client, other, turns, errors] = [cluster.client, cluster.connect(), [], []];
  });

  afterEach(() => cluster.close());

  it("keep the turn after run returns, and make way at once on a stop, although the lease is shared", async () => {
    await other.register("keeps the lease", 1);
    const first = await compete(other);
    await compete(client);
    await cluster.advance("1m");
    expect(fired()).to.deep.equal([false]);
    await Promise.all([first.stop(), first.stop()]);
    await cluster.advance(0);
    expect([fired(), errors]).to.deep.equal([[true, false], []]);
    expect(turns[1]?.fence).to.be.above(turns[0]?.fence ?? Number.NaN);
    const results = await Promise.all(turns.map(({ held }) => client.txn({ if: [held] })));
    expect(results.map(({ succeeded }) => succeeded)).to.deep.equal([false, true]);
  });

  it("fire the signal before a successor starts, and queue again after the outage", async () => {
    await compete(other);
    let firedBefore: boolean[] = [];
    const successor = client.singleton("s", () => {
      firedBefore = fired();
    });
    await cluster.advance("3s");
    cluster.disconnect(other);
    await cluster.advance("1m");
    expect([firedBefore, errors[0]]).to.deep.equal([[true], turns[0]?.signal.reason]);
    cluster.reconnect(other);
    await successor.stop();
    await cluster.advance("5s");
    expect(fired()).to.deep.equal([true, false]);
  });

  // After a minute, the node's periodic work is due together with the expiry.
  for (const ttl of ["10s", "1m"]) {
    it(`call the signal's listeners before a successor starts, with a ttl of ${ttl}`, async () => {
      const events: string[] = [];
      other.singleton("s", ({ signal }) => signal.addEventListener("abort", () => events.push("lost")), {
        ttl,
        onError,
      });
      await cluster.advance(0);
      client.singleton("s", () => events.push("taken over"), { ttl: "1h" });
      cluster.disconnect(other);
      await cluster.advance(ttl);
      expect(events).to.deep.equal(["lost", "taken over"]);
    });
  }

  it("lose the turn when the key is deleted or the lease revoked, and take a new one after a second", async () => {
    await other.register("keeps the lease", 1, { onError });
    await compete(other);
    await client.deleteRange({ prefix: "balsa/singleton/s/" });
    await cluster.advance(999);
    expect(fired()).to.deep.equal([true]);
    await cluster.advance(1);
    expect(fired()).to.deep.equal([true, false]);
    for await (const { id } of client.leases.list()) await client.leases.revoke(id);
    await cluster.advance("2s");
    expect(fired()).to.deep.equal([true, true, false]);
  });

  it("report what run throws, by default as a warning and a count, and contain an onError that throws", async () => {
    const run = (turn: Turn): never => {
      turns.push(turn);
      throw new Error("broken");
    };
    const warnings = await warningsDuring(async () => {
      client.singleton("a", run);
      client.singleton("b", run, { onError: () => Promise.reject(new Error("worse")) });
      await cluster.advance(2_500);
      client.close();
    });
    expect(fired()).to.deep.equal([true, true, true, true, true, true]);
    expect(warnings).to.have.members([
      'BalsaWarning: singleton("a"): broken',
      'BalsaWarning: singleton("b"): onError failed: worse',
      'BalsaWarning: singleton("a"): 2 more failures, most recently: broken',
      'BalsaWarning: singleton("b"): 2 more failures, most recently: onError failed: worse',
    ]);
  });

  it("await run on a stop, and hold the turn until it has ended", async () => {
    const gate = new EventTarget();
    const run = async ({ signal }: Turn): Promise<void> => {
      await once(gate, "open");
      signal.throwIfAborted();
    };
    const task = other.singleton("s", run, { onError });
    await cluster.advance(0);
    await compete(client);
    let isStopped = false;
    void task.stop().then(() => (isStopped = true));
    await cluster.advance("1m");
    expect([isStopped, turns]).to.deep.equal([false, []]);
    gate.dispatchEvent(new Event("open"));
    await cluster.advance(0);
    expect([isStopped, fired(), errors]).to.deep.equal([true, [false], []]);
  });

  it("can be stopped from within run", async () => {
    const task: Task = other.singleton("s", async () => {
      await other.put("a", "1");
      await task.stop();
    });
    await cluster.advance(0);
    await compete(client);
    expect(fired()).to.deep.equal([false]);
  });

  it("await run on a stop by a map's listener, although run has opened the shared connection", async () => {
    const events: string[] = [];
    const flags = await client.follow("flags/");
    const task = client.singleton("s", async ({ signal }) => {
      await client.follow("jobs/");
      await once(signal, "abort");
      await client.put("a", "1");
      events.push("run has ended");
    });
    flags.onChange(() => void task.stop().then(() => events.push("stopped")));
    await cluster.advance(0);
    await other.put("flags/stop", "true");
    await cluster.advance(0);
    expect(events).to.deep.equal(["run has ended", "stopped"]);
  });

  it("stop during an outage, and delete their key when it is over", async () => {
    await other.register("keeps the lease", 1);
    const task = await compete(other);
    await compete(client);
    cluster.disconnect(other);
    await task.stop();
    await cluster.advance("2s");
    expect(fired()).to.deep.equal([true]);
    cluster.reconnect(other);
    await cluster.advance("2s");
    expect([fired(), errors]).to.deep.equal([[true, false], []]);
  });

  it("end when the client closes", async () => {
    await compete(other);
    other.close();
    expect(fired()).to.deep.equal([true]);
    await compete(client);
    await cluster.advance("12s");
    expect([fired(), errors]).to.deep.equal([[true, false], []]);
    expect(() => other.singleton("s", () => undefined)).to.throw("this client is closed");
  });

  it("throw for bad arguments", () => {
    const run = (): void => undefined;
    const calls = [["", run], ["s"], ["s", run, { ttl: 5 }], ["s", run, { onError: 1 }], ["s", run, { ttlMs: 5 }]];
    for (const values of [...calls, ["é".repeat(700), run]])
      expect(() => Reflect.apply(client.singleton.bind(client), client, values))
        .to.throw(/^singleton/)
        .with.property("code", "BAD_REQUEST");
  });
});
