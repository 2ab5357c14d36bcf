/**
 * @module
 * What is printed and stored when a function of the user fails.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaError } from "../../../../src/base/errors/balsa-error.ts";
import { firstDataKey, resolveConflicts } from "../../../../src/cli/backup/existing-keys.ts";
import { PermanentError } from "../../../../src/client/index.ts";
import { decodeFailedRun } from "../../../../src/client/recipes/schedule/record.ts";
import { describeFailure, describeStack, hasCode } from "../../../../src/client/support/thrown.ts";
import { queueStage } from "../../../support/client/queue-stage.ts";
import { suppressedError } from "../../../support/client/suppressed-error.ts";
import { printedDuring } from "../../../support/warnings.ts";

function renderMail(): never {
  throw new TypeError("no name");
}

const stack = /\nTypeError: no name\n +at (\S+\.)?renderMail /;
const lineOf = (at: number) => (text: string) => text.split("\n")[at];

describe("failures without onError", () => {
  const stage = queueStage();

  it("print the item, the attempt, whether the item is dead, and the stack", async () => {
    await stage.queue.add(1, { id: "a" });
    const printed = await printedDuring(async () => {
      stage.queue.work(renderMail, { attempts: 2 });
      await stage.cluster.advance("5s");
    });
    expect(printed.map(lineOf(1))).to.deep.equal([
      'item "a", attempt 1 of 2, not dead',
      'item "a", attempt 2 of 2, now dead',
    ]);
    for (const text of printed)
      expect(text)
        .to.match(/^BalsaWarning: queue\("q"\).*: no name\n/)
        .and.to.match(stack);
    expect(await stage.dead()).to.deep.equal([{ id: "a", value: 1, error: "no name" }]);
  });

  it("print once that an item has died with its worker", async () => {
    const silent = stage.cluster.connect();
    await stage.queue.add(1, { id: "a" });
    stage.hold({ attempts: 1 }, silent);
    await stage.settle();
    stage.cluster.disconnect(silent);
    const printed = await printedDuring(async () => {
      for (const client of [stage.cluster.client, stage.cluster.connect()]) client.queue("q").work(renderMail);
      await stage.cluster.advance("2m");
    });
    expect(printed.map(lineOf(1))).to.deep.equal(['item "a", attempt 1, now dead']);
  });

  it("are counted in a flood, which hides no new error, and the count comes by itself", async () => {
    await stage.queue.addMany(Array.from({ length: 51 }, (_, value) => ({ value })));
    const run = (value: unknown) => (value === 50 ? Promise.reject(new Error("other")) : renderMail());
    const first = await printedDuring(async () => {
      stage.queue.work(run, { attempts: 1 });
      await stage.cluster.advance("59s");
    });
    expect(first).to.have.length(11);
    expect(first[10]).to.include(": other\n");
    const later = await printedDuring(() => stage.cluster.advance("5m"));
    expect(later).to.have.length(1);
    expect(later[0]).to.include(": 40 more failures (40 dead), most recently: no name\n").and.to.match(stack);
  });

  it("are bounded if all differ, and counted at a stop", async () => {
    await stage.queue.addMany(Array.from({ length: 50 }, (_, value) => ({ value })));
    const printed = await printedDuring(async () => {
      const task = stage.queue.work((value) => Promise.reject(new Error(String(value))), { backoff: "1h" });
      await stage.settle();
      await task.stop();
    });
    expect(printed).to.have.length(21);
    expect(printed[20]).to.include(": 30 more failures, most recently: 49\n");
  });

  it("print the stack of a singleton and of listeners, and count repeats", async () => {
    const { client } = stage.cluster;
    const printed = await printedDuring(async () => {
      const tasks = [client.singleton("s", renderMail), await client.channel("c").subscribe(renderMail)];
      const map = await client.follow("f/");
      map.onChange(renderMail);
      for (const value of ["1", "2", "3"]) {
        await client.put("f/a", value);
        await client.channel("c").publish(value);
      }
      await stage.cluster.advance(2_500);
      map.close();
      for (const task of tasks) await task.stop();
    });
    expect(printed).to.have.length(6);
    for (const text of printed) expect(text).to.match(stack);
    for (const text of printed.slice(3)) expect(text).to.include(": 2 more failures, ");
  });

  it("print a schedule's tick, and store its last error, but not its stop", async () => {
    const { client } = stage.cluster;
    const printed = await printedDuring(async () => {
      const task = client.schedule("s", "* * * * *", ({ tick, signal }) => {
        if (tick.getUTCMinutes() < 3) renderMail();
        return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason as Error)));
      });
      await stage.cluster.advance("190s");
      await task.stop();
    });
    expect(printed.map(lineOf(1))).to.deep.equal(["tick 2030-01-01T00:01:00.000Z", "tick 2030-01-01T00:02:00.000Z"]);
    expect(printed[0]).to.match(stack);
    const stored = await client.getItem("balsa/schedule/s/error");
    const failed = stored && decodeFailedRun(stored.value);
    expect(failed).to.include({ tick: Date.parse("2030-01-01T00:02Z"), error: "no name" });
    expect(failed?.stack).to.include("renderMail");
  });

  it("leave no key that keeps a backup from being loaded", async () => {
    const { client } = stage.cluster;
    client.schedule("s", "* * * * *", renderMail, { onError: () => undefined });
    await stage.cluster.advance("70s");
    const stored = await client.getItem("balsa/schedule/s/error");
    const puts = stored === undefined ? [] : [{ key: stored.key, value: stored.value }];
    expect(puts).to.have.length(1);
    expect(await firstDataKey(client, "")).to.equal(undefined);
    expect(await resolveConflicts(client, puts, { overwrite: false })).to.deep.equal([]);
  });
});

describe("a failed attempt", () => {
  const stage = queueStage();

  for (const isChanged of [false, true])
    for (const isResponseLost of [false, true])
      it(`is dead unless a change waits (change: ${isChanged}, lost response: ${isResponseLost})`, async () => {
        const dead: unknown[] = [];
        await stage.queue.addMany(["a", "b"].map((id) => ({ id, value: 1 })));
        const last = stage.hold({ attempts: 1, onError: (_, failed) => failed && dead.push(failed.dead) });
        await stage.settle();
        const permanent = stage.hold({ onError: (_, failed) => failed && dead.push(failed.dead) });
        await stage.settle();
        if (isChanged) for (const id of ["a", "b"]) await stage.queue.add(2, { id, replace: true });
        const lost = new Set<string>();
        stage.losesResponse = (text) => isResponseLost && text.includes("/txn") && !lost.has(text) && !!lost.add(text);
        last.runs[0]?.fail(new Error("no"));
        permanent.runs[0]?.fail(new PermanentError("no"));
        await stage.cluster.advance("10s");
        stage.losesResponse = () => false;
        expect(dead).to.deep.equal([!isChanged, !isChanged]);
        expect(await stage.dead()).to.have.length(isChanged ? 0 : 2);
      });

  it("runs again after the largest error that can be stored", async () => {
    await stage.queue.add(1, { id: "\u0001".repeat(3_900) });
    const error = new Error("\u0001".repeat(100_000));
    error.stack = `    at ${"\u0001\ud800\u20ac".repeat(100_000)}`;
    stage.work(() => Promise.reject(error), { attempts: 2 });
    await stage.cluster.advance("5s");
    expect(stage.errors).to.deep.equal([error, error]);
  });
});

describe("a SuppressedError", () => {
  const stage = queueStage();
  const both = "the query failed; followed by: the rollback failed";
  const stacks = /^TypeError: the query failed\n +at .*\nFollowed by: Error: the rollback failed\n +at /ms;
  const run = (): never => {
    throw suppressedError(new TypeError("the query failed"), new Error("the rollback failed"));
  };

  it("is printed and stored with both errors, by a job and by a schedule", async () => {
    const { client } = stage.cluster;
    await stage.queue.add(1, { id: "a" });
    const printed = await printedDuring(async () => {
      stage.queue.work(run, { attempts: 1 });
      client.schedule("s", "* * * * *", run);
      await stage.cluster.advance("70s");
    });
    expect(printed).to.have.length(2);
    for (const text of printed) expect(text).to.include(`: ${both}\n`).and.to.match(stacks);
    const stored = await client.getItem("balsa/schedule/s/error");
    const records = [stored && decodeFailedRun(stored.value), await client.getJson("balsa/queue/q/dead/a")];
    for (const record of records)
      expect(record).to.include({ error: both }).and.to.have.property("stack").match(stacks);
  });

  it("ends the item at once if it holds a PermanentError", async () => {
    await stage.queue.add(1, { id: "a" });
    stage.work(() => Promise.reject(suppressedError(new PermanentError("no"), new Error("rollback"))), { attempts: 3 });
    await stage.cluster.advance("1m");
    expect(await stage.queue.get("a")).to.include({ state: "dead", attempts: 1 });
  });

  it("keeps the first error, however many disposals fail", () => {
    let error = new Error("0");
    for (let count = 1; count < 50; count++) error = suppressedError(error, new Error(String(count).repeat(5_000)));
    expect(describeFailure(error)).to.match(/^0; followed by: 1+; followed by: 2+; followed by: 3+$/);
    expect(describeStack(error))
      .to.match(/^Error: 0\n/)
      .and.to.have.length.at.most(4_096);
  });

  it("keeps each cause with its error, also inside another error", () => {
    const rollback = new Error("rollback", { cause: new BalsaError("TIMEOUT", "late") });
    const cause = suppressedError(new Error("query", { cause: "reset" }), suppressedError(rollback, "unlock"));
    const error = new Error("import", { cause });
    expect(describeFailure(error)).to.equal("import: query: reset; followed by: rollback: late; followed by: unlock");
    expect(hasCode(error, "TIMEOUT")).to.equal(true);
  });

  it("keeps a message of the program, and may contain itself", () => {
    const own = Object.assign(suppressedError("a", "b"), { message: "c" });
    expect(describeFailure(own)).to.equal("a; followed by: b; followed by: c");
    const cycle = suppressedError("a", "b");
    expect(describeFailure(Object.assign(cycle, { suppressed: cycle }))).to.equal(cycle.message);
  });
});

describe("describeStack", () => {
  it("takes no URL in a replaced message for a frame", () => {
    const stack = "Error: cannot reach postgres://app:secret@db:5432\nconnect@https://example.com/app.js:1:2";
    const error = Object.assign(new Error("redacted"), { stack });
    expect(describeStack(error)).to.equal("Error: redacted\nconnect@https://example.com/app.js:1:2");
  });

  it("keeps the frames of an error and its causes, however long their messages are", () => {
    const cause = new AggregateError([new RangeError("y".repeat(10_000))]);
    const text = describeStack(new Error("x".repeat(10_000), { cause }));
    expect(text).to.match(/^Error: x+…\n +at .*\nCaused by: AggregateError.*\nCaused by: RangeError: y+…\n +at /s);
    expect(text.length).to.be.at.most(4_096);
  });

  it("describes any value", () => {
    const cycle: Record<string, unknown> = {};
    cycle["cause"] = cycle;
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    expect(["no", undefined, { status: 429 }, cycle, proxy].map(describeStack)).to.deep.equal([
      "no (not an Error)",
      "undefined (not an Error)",
      '{"status":429} (not an Error)',
      "[object Object]",
      "a value that cannot be converted to a string",
    ]);
  });
});
