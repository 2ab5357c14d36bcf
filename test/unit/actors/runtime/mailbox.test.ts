import { expect } from "chai";
import { describe, it } from "mocha";
import { Mailbox } from "../../../../src/actors/runtime/mailbox.ts";
import { untilTrue } from "../../../support/until.ts";

function stepsOf(inputsPerStepMax: number, inputs: readonly number[], stepsWanted: number): Promise<number[][]> {
  return new Promise((resolve) => {
    const steps: number[][] = [];
    const mailbox = new Mailbox<number>(
      (step) => {
        steps.push([...step]);
        if (steps.length === stepsWanted) resolve(steps);
      },
      { inputsPerStepMax },
    );
    for (const input of inputs) mailbox.push(input);
  });
}

/** A mailbox whose thread has slept since the mailbox was created. */
async function wokenMailbox() {
  const steps: (readonly string[])[] = [];
  const mailbox = new Mailbox<string>((inputs) => steps.push(inputs), { inputsPerStepMax: 10 });
  const before = performance.nodeTiming.idleTime;
  await untilTrue("an idle event loop", () => performance.nodeTiming.idleTime > before);
  return { pump: mailbox, turns: steps };
}

describe("the mailbox", () => {
  it("runs one immediate step after a sleep, and batches from then on", async () => {
    const { pump: mailbox, turns: steps } = await wokenMailbox();
    mailbox.push("a", "immediate");
    mailbox.push("b", "immediate");
    expect(steps).to.deep.equal([]);
    await Promise.resolve();
    mailbox.push("c", "immediate");
    await Promise.resolve();
    expect(steps).to.deep.equal([["a", "b"]]);
    mailbox.push("d", "immediate");
    await new Promise(setImmediate);
    expect(steps.slice(1)).to.deep.equal([["c", "d"]]);
  });

  it("does not let an immediate input process a tick before the sockets are read", async () => {
    const { pump: mailbox, turns: steps } = await wokenMailbox();
    mailbox.push("tick");
    mailbox.push("proposal", "immediate");
    await Promise.resolve();
    expect(steps).to.deep.equal([]);
    await new Promise(setImmediate);
    expect(steps).to.deep.equal([["tick", "proposal"]]);
  });

  it("processes all inputs of one event-loop iteration in one step, in order", async () => {
    expect(await stepsOf(100, [1, 2, 3], 1)).to.deep.equal([[1, 2, 3]]);
  });

  it("leaves inputs beyond a step's limit for later steps", async () => {
    expect(await stepsOf(2, [1, 2, 3, 4, 5], 3)).to.deep.equal([[1, 2], [3, 4], [5]]);
  });

  it("never runs a step inside the caller's event", () => {
    let stepped = false;
    const mailbox = new Mailbox<number>(
      () => {
        stepped = true;
      },
      { inputsPerStepMax: 1 },
    );
    mailbox.push(1);
    expect(stepped).to.equal(false);
    mailbox.stop();
  });

  it("runs a step at once for a completion, together with all queued inputs", async () => {
    const steps: (readonly number[])[] = [];
    const mailbox = new Mailbox<number>((inputs) => steps.push(inputs), { inputsPerStepMax: 3 });
    mailbox.push(1);
    mailbox.pushAndStep(2);
    expect(steps).to.deep.equal([[1, 2]]);
    await new Promise(setImmediate);
    expect(steps).to.deep.equal([[1, 2]]);
    mailbox.stop();
    mailbox.pushAndStep(3);
    expect(steps).to.have.length(1);
  });

  it("drops queued inputs when stopped, and accepts no more", async () => {
    const mailbox = new Mailbox<number>(() => expect.fail("a stopped pump steps"), { inputsPerStepMax: 1 });
    mailbox.push(1);
    mailbox.stop();
    mailbox.push(2);
    expect(mailbox.waiting).to.equal(0);
    await new Promise(setImmediate);
  });

  it("starts no step for a deferred input, and includes it in the next step", async () => {
    const steps: (readonly string[])[] = [];
    let onStep: () => void = () => undefined;
    const mailbox = new Mailbox<string>(
      (inputs) => {
        steps.push(inputs);
        onStep();
      },
      { inputsPerStepMax: 10 },
    );
    mailbox.push("answer", "deferred");
    await new Promise((resolve) => setImmediate(resolve));
    expect(steps).to.deep.equal([]);
    const turned = new Promise<void>((resolve) => {
      onStep = resolve;
    });
    mailbox.push("tick");
    await turned;
    expect(steps).to.deep.equal([["answer", "tick"]]);
  });
});
