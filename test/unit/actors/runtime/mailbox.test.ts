import { expect } from "chai";
import { describe, it } from "mocha";
import { Mailbox } from "../../../../src/actors/runtime/mailbox.ts";
import { untilTrue } from "../../../support/until.ts";

function stepsOf(inputsPerStepMax: number, inputs: readonly number[], turnsWanted: number): Promise<number[][]> {
  return new Promise((resolve) => {
    const turns: number[][] = [];
    const pump = new Mailbox<number>(
      (turn) => {
        turns.push([...turn]);
        if (turns.length === turnsWanted) resolve(turns);
      },
      { inputsPerStepMax },
    );
    for (const input of inputs) pump.push(input);
  });
}

/** A mailbox whose thread has slept since the mailbox was created. */
async function wokenMailbox() {
  const turns: (readonly string[])[] = [];
  const pump = new Mailbox<string>((inputs) => turns.push(inputs), { inputsPerStepMax: 10 });
  const before = performance.nodeTiming.idleTime;
  await untilTrue("an idle event loop", () => performance.nodeTiming.idleTime > before);
  return { pump, turns };
}

describe("the mailbox", () => {
  it("runs one immediate step after a sleep, and batches from then on", async () => {
    const { pump, turns } = await wokenMailbox();
    pump.push("a", "immediate");
    pump.push("b", "immediate");
    expect(turns).to.deep.equal([]);
    await Promise.resolve();
    pump.push("c", "immediate");
    await Promise.resolve();
    expect(turns).to.deep.equal([["a", "b"]]);
    pump.push("d", "immediate");
    await new Promise(setImmediate);
    expect(turns.slice(1)).to.deep.equal([["c", "d"]]);
  });

  it("does not let an immediate input process a tick before the sockets are read", async () => {
    const { pump, turns } = await wokenMailbox();
    pump.push("tick");
    pump.push("proposal", "immediate");
    await Promise.resolve();
    expect(turns).to.deep.equal([]);
    await new Promise(setImmediate);
    expect(turns).to.deep.equal([["tick", "proposal"]]);
  });

  it("processes all inputs of one event-loop iteration in one step, in order", async () => {
    expect(await stepsOf(100, [1, 2, 3], 1)).to.deep.equal([[1, 2, 3]]);
  });

  it("leaves inputs beyond a step's limit for later steps", async () => {
    expect(await stepsOf(2, [1, 2, 3, 4, 5], 3)).to.deep.equal([[1, 2], [3, 4], [5]]);
  });

  it("never runs a step inside the caller's event", () => {
    let stepped = false;
    const pump = new Mailbox<number>(
      () => {
        stepped = true;
      },
      { inputsPerStepMax: 1 },
    );
    pump.push(1);
    expect(stepped).to.equal(false);
    pump.stop();
  });

  it("runs a step at once for a completion, together with all queued inputs", async () => {
    const turns: (readonly number[])[] = [];
    const pump = new Mailbox<number>((inputs) => turns.push(inputs), { inputsPerStepMax: 3 });
    pump.push(1);
    pump.pushAndStep(2);
    expect(turns).to.deep.equal([[1, 2]]);
    await new Promise(setImmediate);
    expect(turns).to.deep.equal([[1, 2]]);
    pump.stop();
    pump.pushAndStep(3);
    expect(turns).to.have.length(1);
  });

  it("drops queued inputs when stopped, and accepts no more", async () => {
    const pump = new Mailbox<number>(() => expect.fail("a stopped pump steps"), { inputsPerStepMax: 1 });
    pump.push(1);
    pump.stop();
    pump.push(2);
    expect(pump.waiting).to.equal(0);
    await new Promise(setImmediate);
  });

  it("starts no step for a deferred input, and includes it in the next step", async () => {
    const turns: (readonly string[])[] = [];
    let onTurn: () => void = () => undefined;
    const pump = new Mailbox<string>(
      (inputs) => {
        turns.push(inputs);
        onTurn();
      },
      { inputsPerStepMax: 10 },
    );
    pump.push("answer", "deferred");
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
