import { expect } from "chai";
import { type Wait, type WaitHolder, Waits } from "../../../../src/actors/ingress/waits.ts";
import { NumberedTicket, numberOf } from "../../../support/numbered-tickets.ts";

describe("waiting requests in ingress", () => {
  let first: NumberedTicket;
  let second: NumberedTicket;

  beforeEach(() => {
    [first, second] = [new NumberedTicket(1), new NumberedTicket(2)];
  });

  it("keep their order of arrival when others are removed", () => {
    const count = 6;
    for (let leaving = 0; leaving < 2 ** count; leaving += 1) {
      const { holder, reported } = recorder();
      const waits = new Waits();
      const tickets = Array.from({ length: count }, (_, at) => new NumberedTicket(at));
      const staying = tickets.filter((_, at) => (leaving & (1 << at)) === 0);
      for (const ticket of tickets) waits.add({ ticket, deadlineMs: 100, holder });
      for (const ticket of tickets) if (!staying.includes(ticket)) waits.end(ticket);

      expect(waits.heldBy(holder).map(({ ticket }) => ticket)).to.have.ordered.members(staying);
      waits.onTick(100, Number.POSITIVE_INFINITY);
      expect(reported).to.deep.equal(staying.map((ticket) => ["late", numberOf(ticket), false]));
      expect(waits.size).to.equal(0);
    }
  });

  it("do not time out if another's timeout completed them in the same tick", () => {
    const { holder, reported } = recorder();
    const waits = new Waits();
    waits.add({ ticket: first, deadlineMs: 100, holder: { ...holder, onDeadline: () => waits.end(second) } });
    waits.add({ ticket: second, deadlineMs: 100, holder });

    waits.onTick(100, Number.POSITIVE_INFINITY);

    expect(reported).to.deep.equal([]);
    expect(waits.size).to.equal(0);
  });

  it("are returned to their holder once, at their deadline and not before", () => {
    const { holder, reported } = recorder();
    const waits = new Waits();
    waits.add({ ticket: first, deadlineMs: 200, holder });
    waits.add({ ticket: second, deadlineMs: 100, holder });

    waits.onTick(99, Number.POSITIVE_INFINITY);
    expect(reported).to.deep.equal([]);

    waits.onTick(100, Number.POSITIVE_INFINITY);
    waits.onTick(150, Number.POSITIVE_INFINITY);
    expect(reported).to.deep.equal([["late", 2, false]]);

    waits.onTick(200, Number.POSITIVE_INFINITY);
    expect(reported).to.deep.equal([
      ["late", 2, false],
      ["late", 1, false],
    ]);
    expect(waits.size).to.equal(0);
  });

  it("end at the node's shutdown deadline, whatever their own", () => {
    const { holder, reported } = recorder();
    const waits = new Waits();
    waits.add({ ticket: first, deadlineMs: Number.POSITIVE_INFINITY, holder });

    waits.onTick(50, 50);

    expect(reported).to.deep.equal([["late", 1, true]]);
  });

  it("are notified of a client's disconnect, unless already completed", () => {
    const { holder, reported } = recorder();
    const waits = new Waits();
    waits.add({ ticket: first, deadlineMs: 100, holder });
    waits.add({ ticket: second, deadlineMs: 100, holder });
    waits.end(first);

    waits.cancel(first);
    waits.cancel(second);
    waits.onTick(100, Number.POSITIVE_INFINITY);

    expect(reported).to.deep.equal([["gone", 2]]);
  });

  it("can be requeued by their holder, and then end at their deadline", () => {
    const { holder, reported } = recorder();
    const waits = new Waits();
    const stubborn: WaitHolder = { ...holder, onCancelled: (wait) => waits.add(wait) };
    waits.add({ ticket: first, deadlineMs: 100, holder: stubborn });

    waits.cancel(first);
    expect(waits.has(first)).to.equal(true);

    waits.onTick(100, Number.POSITIVE_INFINITY);
    expect(reported).to.deep.equal([["late", 1, false]]);
  });
});

function recorder(): { readonly holder: WaitHolder; readonly reported: unknown[][] } {
  const reported: unknown[][] = [];
  const holder = {
    onCancelled: ({ ticket }: Wait) => reported.push(["gone", numberOf(ticket)]),
    onDeadline: ({ ticket }: Wait, stopping: boolean) => reported.push(["late", numberOf(ticket), stopping]),
  };
  return { holder, reported };
}
