/**
 * @module
 * One portable test of each recipe, with the permissions that docs/guides/recipes.md lists.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import type { Task, Turn } from "../../../../src/client/index.ts";
import type { Subject } from "./subject.ts";

/** Returns task options that collect errors. A test fails if it has caused any. */
function expectNoErrors(): { readonly onError: (cause: unknown) => void } {
  const errors: unknown[] = [];
  afterEach(() => {
    expect(errors.splice(0).map(String)).to.deep.equal([]);
  });
  return { onError: (cause) => void errors.push(cause) };
}

export function describeFollowing(subject: Subject): void {
  const { name } = subject;

  describe("followed maps", () => {
    const options = expectNoErrors();

    it("load a prefix, and follow its changes", async () => {
      const prefix = `${name}/flags/`;
      const client = await subject.connect(prefix);
      await client.putJson(`${prefix}old`, true);
      const flags = await client.follow(prefix);
      expect([...flags]).to.deep.equal([["old", true]]);
      const changes: unknown[] = [];
      flags.onChange((key, value) => changes.push([key, value]));
      await client.putJson(`${prefix}new`, 2);
      const { revision } = await client.delete(`${prefix}old`);
      await subject.until("both changes", () => flags.revision >= revision);
      expect(changes).to.deep.equal([
        ["new", 2],
        ["old", undefined],
      ]);
      expect([...flags]).to.deep.equal([["new", 2]]);
      flags.close();
    });

    it("list a registered instance until it stops", async () => {
      const prefix = `balsa/service/${name}/`;
      const instances = await (await subject.connect(prefix)).discover(name);
      const registration = await (await subject.connect(prefix)).register(name, { port: 80 }, options);
      await subject.until("the instance to appear", () => instances.size === 1);
      expect([...instances.values()]).to.deep.equal([{ port: 80 }]);
      await registration.stop();
      await subject.until("the instance to go", () => instances.size === 0);
      instances.close();
    });
  });
}

export function describeChannels(subject: Subject): void {
  const { name } = subject;

  describe("a channel", () => {
    const options = expectNoErrors();

    it("gives its subscribers the later messages of all publishers in one order", async () => {
      const prefix = `balsa/channel/${name}/`;
      const clients = [await subject.connect(prefix), await subject.connect(prefix)];
      const channels = clients.map((client) => client.channel<number>(name));
      await channels[0]?.publish(-1);
      const seen: number[][] = [[], []];
      const tasks = await Promise.all(channels.map((each, at) => each.subscribe((n) => seen[at]?.push(n), options)));
      await Promise.all(
        channels.map(async (each, at) => {
          for (const n of [0, 2, 4]) await each.publish(n + at);
        }),
      );
      await subject.until("all messages", () => seen.flat().length >= 12);
      await Promise.all(tasks.map((task) => task.stop()));
      expect(seen[0]).to.have.members([0, 1, 2, 3, 4, 5]).and.deep.equal(seen[1]);
    });

    it("relays messages that are not durable", async () => {
      const client = await subject.connect(`balsa/channel/${name}/`);
      const channel = client.channel<number>(name, { durable: false });
      const seen: number[] = [];
      const task = await channel.subscribe((n) => seen.push(n), options);
      for (const n of [0, 1, 2]) await channel.publish(n);
      await subject.until("all messages", () => seen.length >= 3);
      await task.stop();
      expect(seen).to.deep.equal([0, 1, 2]);
    });
  });
}

export function describeTasks(subject: Subject): void {
  const { name } = subject;

  describe("tasks", () => {
    const options = expectNoErrors();

    it("pass a singleton on after stop(), and reject the former holder's writes", async () => {
      const prefix = `balsa/singleton/${name}/`;
      const [one, other] = [await subject.connect(prefix), await subject.connect(prefix)];
      const turns: Turn[] = [];
      const first = one.singleton(name, (turn) => turns.push(turn), options);
      await subject.until("the first turn", () => turns.length === 1);
      const second = other.singleton(name, (turn) => turns.push(turn), options);
      await subject.until("a waiter", async () => (await one.listPage({ prefix })).items.length === 2);
      expect(turns).to.have.length(1);
      await first.stop();
      await subject.until("the second turn", () => turns.length === 2);
      expect(turns.map(({ signal }) => signal.aborted)).to.deep.equal([true, false]);
      expect(turns[1]?.fence).to.be.above(turns[0]?.fence ?? 0);
      const guarded = await Promise.all(turns.map(({ held }) => one.txn({ if: [held] })));
      expect(guarded.map(({ succeeded }) => succeeded)).to.deep.equal([false, true]);
      await second.stop();
    });

    it("run each tick of a schedule in one client, in order and not early", async () => {
      const runs: { readonly tickMs: number; readonly atMs: number }[] = [];
      const tasks: Task[] = [];
      while (tasks.length < 2) {
        const client = await subject.connect(`balsa/schedule/${name}/`);
        const run = ({ tick }: { tick: Date }): unknown => runs.push({ tickMs: tick.getTime(), atMs: subject.now() });
        tasks.push(client.schedule(name, "* * * * * *", run, options));
      }
      await subject.until("two ticks", () => runs.length >= 2);
      await Promise.all(tasks.map((task) => task.stop()));
      for (const [at, { tickMs, atMs }] of runs.entries()) {
        expect(tickMs % 1_000).to.equal(0);
        expect(tickMs).to.be.within((runs[at - 1]?.tickMs ?? 0) + 1, atMs);
      }
    });
  });
}

export function describeQueues(subject: Subject): void {
  const { name } = subject;

  describe("a queue", () => {
    it("commits done once, and keeps a failing item until it is retried", async () => {
      const prefix = `${name}/results/`;
      const client = await subject.connect(`balsa/queue/${name}/`, prefix);
      const queue = client.queue<string>(name);
      for (const id of ["good", "good", "bad"]) await queue.add(id, { id });
      expect(await queue.counts()).to.deep.equal({ waiting: 2, running: 0, dead: 0 });
      const errors: string[] = [];
      let isRepaired = false;
      const worker = queue.work(
        async (value, job) => {
          if (value === "bad" && !isRepaired) throw new Error(`attempt ${job.attempt}`);
          await job.done([{ put: { key: `${prefix}${value}`, value: "" } }]);
        },
        { attempts: 2, backoff: "10ms", onError: (cause) => void errors.push(String(cause)) },
      );
      await subject.until("a dead item", async () => (await queue.counts()).dead === 1);
      const dead: unknown[] = [];
      for await (const { id, value, error } of queue.dead()) dead.push([id, value, error.includes("attempt 2")]);
      expect(dead).to.deep.equal([["bad", "bad", true]]);
      isRepaired = true;
      await queue.retry("bad");
      await subject.until("both results", async () => (await client.listPage({ prefix })).items.length === 2);
      await worker.stop();
      expect((await client.listPage({ prefix })).items.map(({ version }) => version)).to.deep.equal([1, 1]);
      expect(await queue.counts()).to.deep.equal({ waiting: 0, running: 0, dead: 0 });
      expect(errors).to.deep.equal(["Error: attempt 1", "Error: attempt 2"]);
    });
  });
}
