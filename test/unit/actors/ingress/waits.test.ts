import { expect } from "chai";
import { type Holder, type Wait, Waits } from "../../../../src/actors/ingress/waits.ts";
import { NumberedTicket, numberOf } from "../../../support/numbered-tickets.ts";

describe("what waits in ingress", () => {
  let first: NumberedTicket;
  let second: NumberedTicket;

  beforeEach(() => {
    [first, second] = [new NumberedTicket(1), new NumberedTicket(2)];
  });

  it("keeps the order of arrival, whichever have left", () => {
    const count = 6;
    for (let leaving = 0; leaving < 2 ** count; leaving += 1) {
      const { holder, told } = recorder();
      const waits = new Waits();
      const tickets = Array.from({ length: count }, (_, at) => new NumberedTicket(at));
      const staying = tickets.filter((_, at) => (leaving & (1 << at)) === 0);
      for (const ticket of tickets) waits.add({ ticket, deadlineMs: 100, holder });
      for (const ticket of tickets) if (!staying.includes(ticket)) waits.end(ticket);

      expect(waits.heldBy(holder).map(({ ticket }) => ticket)).to.have.ordered.members(staying);
      waits.onTick(100, Number.POSITIVE_INFINITY);
      expect(told).to.deep.equal(staying.map((ticket) => ["late", numberOf(ticket), false]));
      expect(waits.size).to.equal(0);
    }
  });

  it("is not late when the end of another has answered it in the same tick", () => {
    const { holder, told } = recorder();
    const waits = new Waits();
    waits.add({ ticket: first, deadlineMs: 100, holder: { ...holder, onDeadline: () => waits.end(second) } });
    waits.add({ ticket: second, deadlineMs: 100, holder });

    waits.onTick(100, Number.POSITIVE_INFINITY);

    expect(told).to.deep.equal([]);
    expect(waits.size).to.equal(0);
  });

  it("is given back to its holder once its time is over, once, and not before", () => {
    const { holder, told } = recorder();
    const waits = new Waits();
    waits.add({ ticket: first, deadlineMs: 200, holder });
    waits.add({ ticket: second, deadlineMs: 100, holder });

    waits.onTick(99, Number.POSITIVE_INFINITY);
    expect(told).to.deep.equal([]);

    waits.onTick(100, Number.POSITIVE_INFINITY);
    waits.onTick(150, Number.POSITIVE_INFINITY);
    expect(told).to.deep.equal([["late", 2, false]]);

    waits.onTick(200, Number.POSITIVE_INFINITY);
    expect(told).to.deep.equal([
      ["late", 2, false],
      ["late", 1, false],
    ]);
    expect(waits.size).to.equal(0);
  });

  it("ends with the node's time, however long it might have waited", () => {
    const { holder, told } = recorder();
    const waits = new Waits();
    waits.add({ ticket: first, deadlineMs: Number.POSITIVE_INFINITY, holder });

    waits.onTick(50, 50);

    expect(told).to.deep.equal([["late", 1, true]]);
  });

  it("is told of a client that is gone, unless it was answered before", () => {
    const { holder, told } = recorder();
    const waits = new Waits();
    waits.add({ ticket: first, deadlineMs: 100, holder });
    waits.add({ ticket: second, deadlineMs: 100, holder });
    waits.end(first);

    waits.cancel(first);
    waits.cancel(second);
    waits.onTick(100, Number.POSITIVE_INFINITY);

    expect(told).to.deep.equal([["gone", 2]]);
  });

  it("may be put back by its holder, and then ends with its time", () => {
    const { holder, told } = recorder();
    const waits = new Waits();
    const stubborn: Holder = { ...holder, onCancelled: (wait) => waits.add(wait) };
    waits.add({ ticket: first, deadlineMs: 100, holder: stubborn });

    waits.cancel(first);
    expect(waits.has(first)).to.equal(true);

    waits.onTick(100, Number.POSITIVE_INFINITY);
    expect(told).to.deep.equal([["late", 1, false]]);
  });
});

function recorder(): { readonly holder: Holder; readonly told: unknown[][] } {
  const told: unknown[][] = [];
  const holder = {
    onCancelled: ({ ticket }: Wait) => told.push(["gone", numberOf(ticket)]),
    onDeadline: ({ ticket }: Wait, stopping: boolean) => told.push(["late", numberOf(ticket), stopping]),
  };
  return { holder, told };
}
