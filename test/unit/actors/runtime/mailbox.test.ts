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

/** A pump whose thread has slept since it was made. */
async function wokenPump() {
  const turns: (readonly string[])[] = [];
  const pump = new Pump<string>((inputs) => turns.push(inputs), { inputsPerTurnMax: 10 });
  const before = performance.nodeTiming.idleTime;
  await untilTrue("an idle event loop", () => performance.nodeTiming.idleTime > before);
  return { pump, turns };
}

describe("the pump", () => {
  it("takes one prompt turn after a sleep, and gathers from then on", async () => {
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

  it("lets no prompt input take a tick along before the sockets are read", async () => {
    const { pump, turns } = await wokenPump();
    pump.push("tick");
    pump.push("proposal", "prompt");
    await Promise.resolve();
    expect(turns).to.deep.equal([]);
    await new Promise(setImmediate);
    expect(turns).to.deep.equal([["tick", "proposal"]]);
  });

  it("steps through all that came in one round together, in order", async () => {
    expect(await turnsOf(100, [1, 2, 3], 1)).to.deep.equal([[1, 2, 3]]);
  });

  it("leaves what exceeds a turn for the next ones", async () => {
    expect(await turnsOf(2, [1, 2, 3, 4, 5], 3)).to.deep.equal([[1, 2], [3, 4], [5]]);
  });

  it("never steps inside the caller's own event", () => {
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

  it("steps at once through what is finished, with all that waits", async () => {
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

  it("drops what waits when it is stopped, and takes no more", async () => {
    const pump = new Pump<number>(() => expect.fail("a stopped pump steps"), { inputsPerTurnMax: 1 });
    pump.push(1);
    pump.stop();
    pump.push(2);
    expect(pump.waiting).to.equal(0);
    await new Promise(setImmediate);
  });

  it("begins no turn for what is patient, and takes it with the next one", async () => {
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
