import { expect } from "chai";
import { describe, it } from "mocha";
import { Pump } from "../../../../src/actors/runtime/mailbox.ts";
import { untilTrue } from "../../../support/until.ts";

function turnsOf(inputsPerTurnMax: number, inputs: readonly number[], turnsWanted: number): Promise<number[][]> {
  return new Promise((resolve) => {
    const turns: number[][] = [];
    const pump = new Pump<number>(
      (turn) => {
        turns.push([...turn]);
        if (turns.length === turnsWanted) resolve(turns);
      },
      { inputsPerTurnMax },
    );
    for (const input of inputs) pump.push(input);
  });
}

/** A mailbox whose thread has slept since the mailbox was created. */
async function wokenPump() {
  const turns: (readonly string[])[] = [];
  const pump = new Pump<string>((inputs) => turns.push(inputs), { inputsPerTurnMax: 10 });
  const before = performance.nodeTiming.idleTime;
  await untilTrue("an idle event loop", () => performance.nodeTiming.idleTime > before);
  return { pump, turns };
}

describe("the mailbox", () => {
  it("runs one immediate step after a sleep, and batches from then on", async () => {
    const { pump, turns } = await wokenPump();
    pump.push("a", "prompt");
    pump.push("b", "prompt");
    expect(turns).to.deep.equal([]);
    await Promise.resolve();
    pump.push("c", "prompt");
    await Promise.resolve();
    expect(turns).to.deep.equal([["a", "b"]]);
    pump.push("d", "prompt");
    await new Promise(setImmediate);
    expect(turns.slice(1)).to.deep.equal([["c", "d"]]);
  });

  it("does not let an immediate input process a tick before the sockets are read", async () => {
    const { pump, turns } = await wokenPump();
    pump.push("tick");
    pump.push("proposal", "prompt");
    await Promise.resolve();
    expect(turns).to.deep.equal([]);
    await new Promise(setImmediate);
    expect(turns).to.deep.equal([["tick", "proposal"]]);
  });

  it("processes all inputs of one event-loop iteration in one step, in order", async () => {
    expect(await turnsOf(100, [1, 2, 3], 1)).to.deep.equal([[1, 2, 3]]);
  });

  it("leaves inputs beyond a step's limit for later steps", async () => {
    expect(await turnsOf(2, [1, 2, 3, 4, 5], 3)).to.deep.equal([[1, 2], [3, 4], [5]]);
  });

  it("never runs a step inside the caller's event", () => {
    let stepped = false;
    const pump = new Pump<number>(
      () => {
        stepped = true;
      },
      { inputsPerTurnMax: 1 },
    );
    pump.push(1);
    expect(stepped).to.equal(false);
    pump.stop();
  });

  it("runs a step at once for a completion, together with all queued inputs", async () => {
    const turns: (readonly number[])[] = [];
    const pump = new Pump<number>((inputs) => turns.push(inputs), { inputsPerTurnMax: 3 });
    pump.push(1);
    pump.finish(2);
    expect(turns).to.deep.equal([[1, 2]]);
    await new Promise(setImmediate);
    expect(turns).to.deep.equal([[1, 2]]);
    pump.stop();
    pump.finish(3);
    expect(turns).to.have.length(1);
  });

  it("drops queued inputs when stopped, and accepts no more", async () => {
    const pump = new Pump<number>(() => expect.fail("a stopped pump steps"), { inputsPerTurnMax: 1 });
    pump.push(1);
    pump.stop();
    pump.push(2);
    expect(pump.waiting).to.equal(0);
    await new Promise(setImmediate);
  });

  it("starts no step for a deferred input, and includes it in the next step", async () => {
    const turns: (readonly string[])[] = [];
    let onTurn: () => void = () => undefined;
    const pump = new Pump<string>(
      (inputs) => {
        turns.push(inputs);
        onTurn();
      },
      { inputsPerTurnMax: 10 },
    );
    pump.push("answer", "patient");
    await new Promise((resolve) => setImmediate(resolve));
    expect(turns).to.deep.equal([]);
    const turned = new Promise<void>((resolve) => {
      onTurn = resolve;
    });
    pump.push("tick");
    await turned;
    expect(turns).to.deep.equal([["answer", "tick"]]);
  });
});
