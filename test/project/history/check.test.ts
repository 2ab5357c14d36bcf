import { expect } from "chai";
import * as fc from "fast-check";
import { describe, it } from "mocha";
import { checkHistory, type Decision } from "../../../scripts/history/check.ts";
import { counterexampleOf } from "../../../scripts/history/counterexample.ts";
import type { Operation } from "../../../scripts/history/operation.ts";
import { anyValue } from "../../../scripts/history/register.ts";
import { Search } from "../../../scripts/history/search.ts";
import { isLinearizable } from "./brute-force.ts";
import {
  anyTinyHistory,
  append,
  compareAndSet,
  get,
  historyOf,
  linearizableHistory,
  never,
  operation,
  put,
  remove,
} from "./sample.ts";

const yes = "linearizable";
const no = "not linearizable";

interface Case {
  readonly name: string;
  readonly decision: Decision;
  readonly operations: readonly Operation[];
}

const cases: readonly Case[] = [
  { name: "nothing at all", decision: yes, operations: [] },
  { name: "a key that was never put", decision: yes, operations: [operation(1, 2, get(null))] },
  { name: "a value that was never put", decision: no, operations: [operation(1, 2, get("x"))] },
  {
    name: "a read of what was overwritten before it began",
    decision: no,
    operations: [operation(1, 2, put("x")), operation(3, 4, put("y")), operation(5, 6, get("x"))],
  },
  {
    name: "a read of either of two puts under way",
    decision: yes,
    operations: [
      operation(1, 9, put("x")),
      operation(2, 9, put("y")),
      operation(3, 4, get("y")),
      operation(5, 6, get("x")),
    ],
  },
  {
    name: "a read that goes back to the older of two puts under way",
    decision: no,
    operations: [
      ...[operation(1, 9, put("x")), operation(2, 9, put("y"))],
      ...[operation(3, 4, get("x")), operation(5, 6, get("y")), operation(7, 8, get("x"))],
    ],
  },
  {
    name: "operations that touch at one moment, in either order",
    decision: yes,
    operations: [operation(1, 2, put("x")), operation(2, 3, get(null))],
  },
  {
    name: "a deleted value that is read again",
    decision: no,
    operations: [operation(1, 2, put("x")), operation(3, 4, remove(true)), operation(5, 6, get("x"))],
  },
  {
    name: "a delete that found nothing where something was",
    decision: no,
    operations: [operation(1, 2, put("x")), operation(3, 4, remove(false))],
  },
  {
    name: "two deletes at once that both found the one value",
    decision: no,
    operations: [operation(1, 2, put("x")), operation(3, 6, remove(true)), operation(4, 5, remove(true))],
  },
  {
    name: "two deletes at once of which one found the value",
    decision: yes,
    operations: [operation(1, 2, put("x")), operation(3, 6, remove(true)), operation(4, 5, remove(false))],
  },
  {
    name: "an unknown put that is seen much later",
    decision: yes,
    operations: [operation(1, never, put("x")), operation(2, 3, get(null)), operation(8, 9, get("x"))],
  },
  {
    name: "an unknown put that is never seen",
    decision: yes,
    operations: [operation(1, never, put("x")), operation(2, 3, get(null)), operation(8, 9, get(null))],
  },
  {
    name: "an unknown put that is seen before it was asked",
    decision: no,
    operations: [operation(1, 2, get("x")), operation(3, never, put("x"))],
  },
  {
    name: "an unknown put that takes effect twice",
    decision: no,
    operations: [
      ...[operation(1, never, put("x")), operation(2, 3, get("x")), operation(4, 5, put("y"))],
      ...[operation(6, 7, get("y")), operation(8, 9, get("x"))],
    ],
  },
  {
    name: "an unknown delete that explains a loss",
    decision: yes,
    operations: [operation(1, 2, put("x")), operation(3, never, remove(null)), operation(8, 9, get(null))],
  },
  {
    name: "an acknowledged put that is lost",
    decision: no,
    operations: [operation(1, 2, put("x")), operation(3, 4, get(null))],
  },
  {
    name: "a compareAndSet that failed although the value was there",
    decision: no,
    operations: [operation(1, 2, put("x")), operation(3, 4, compareAndSet("x", "y", false))],
  },
  {
    name: "two compareAndSets from one value, both applied",
    decision: no,
    operations: [
      operation(1, 2, put("x")),
      operation(3, 6, compareAndSet("x", "y", true)),
      operation(3, 6, compareAndSet("x", "z", true)),
    ],
  },
  {
    name: "an unknown compareAndSet that explains what is read",
    decision: yes,
    operations: [
      operation(1, 2, put("x")),
      operation(3, never, compareAndSet("x", "y", null)),
      operation(7, 8, get("y")),
    ],
  },
  {
    name: "an unknown compareAndSet whose expected value never was",
    decision: no,
    operations: [
      operation(1, 2, put("x")),
      operation(3, never, compareAndSet("w", "y", null)),
      operation(7, 8, get("y")),
    ],
  },
  {
    name: "a put of the value that is there already, which is needed later",
    decision: yes,
    operations: [
      operation(1, 2, put("x")),
      operation(3, 9, put("x")),
      operation(3, 5, put("y")),
      operation(6, 7, get("x")),
    ],
  },
  {
    name: "appends at once, read in one order",
    decision: yes,
    operations: [operation(1, 4, append("x")), operation(2, 3, append("y")), operation(5, 6, get("yx"))],
  },
  {
    name: "appends one after the other, read in the other order",
    decision: no,
    operations: [operation(1, 2, append("x")), operation(3, 4, append("y")), operation(5, 6, get("yx"))],
  },
];

/** Concurrent puts that fit in any order, and a read that fits none, so the search has to try 2^puts states. */
function costly(puts: number): readonly Operation[] {
  const values = Array.from({ length: puts }, (_, at) => `v${at}`);
  const rejected = values.map((value) => operation(101, 102, compareAndSet(value, "never", false)));
  return [
    ...values.map((value) => operation(0, 100, put(value))),
    ...rejected,
    operation(101, 102, get("none of them")),
  ];
}

describe("the linearizability checker", () => {
  for (const { name, decision, operations } of cases) {
    it(`finds ${decision}: ${name}`, () => {
      expect(checkHistory(historyOf(...operations)).verdict).to.equal(decision);
      expect(isLinearizable(historyOf(...operations)), "by brute force").to.equal(decision === yes);
    });
  }

  it("agrees with brute force on tiny histories of any kind", async () => {
    const verdicts = { [yes]: 0, [no]: 0, undecided: 0 };
    await fc.assert(
      fc.property(anyTinyHistory, (history) => {
        const { verdict: decision } = checkHistory(history);
        verdicts[decision] += 1;
        expect(decision).to.equal(isLinearizable(history) ? yes : no);
      }),
      { numRuns: 3_000 },
    );
    expect(Math.min(verdicts[yes], verdicts[no]), "both verdicts are met").to.be.greaterThan(100);
  });

  it("accepts whatever clients of an atomic register can see", async () => {
    await fc.assert(
      fc.property(linearizableHistory, (history) => {
        expect(checkHistory(history).verdict).to.equal(yes);
      }),
      { numRuns: 500 },
    );
  });

  it("rejects such a history when one read returns a value that was never written, and names that read", async () => {
    await fc.assert(
      fc.property(linearizableHistory, fc.nat(), (history, pick) => {
        const reads = history.operations.filter(({ action, to }) => action.kind === "get" && to !== never);
        const chosen = reads[pick % reads.length];
        fc.pre(chosen !== undefined);
        const wrong = { ...chosen, action: get("never written") };
        const operations = history.operations.map((other) => (other === chosen ? wrong : other));
        const { verdict: decision, violation } = checkHistory({ ...history, operations });
        expect(decision).to.equal(no);
        expect(violation?.key).to.equal(chosen.key);
        expect(violation?.counterexample.operations).to.deep.include(wrong);
      }),
      { numRuns: 300 },
    );
  });

  it("rejects a sequential history in which one read returns an older value", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 2, max: 60 }), fc.nat(), fc.nat(), (puts, pick, back) => {
        const at = 1 + (pick % (puts - 1));
        const stale = back % at;
        const operations = Array.from({ length: puts }, (_, step) => [
          operation(4 * step, 4 * step + 1, put(`v${step}`)),
          operation(4 * step + 2, 4 * step + 3, get(`v${step === at ? stale : step}`)),
        ]).flat();
        const { verdict: decision, violation } = checkHistory(historyOf(...operations));
        expect(decision).to.equal(no);
        expect(violation?.counterexample.operations.map(({ action }) => action)).to.deep.equal([
          put(`v${at}`),
          get(`v${stale}`),
        ]);
      }),
    );
  });

  it("reports undecided when its budget is too small, and for which key @slow", () => {
    const history = historyOf(...costly(12));
    const { verdict: decision, undecidedKeys } = checkHistory(history, { configurationsMax: 100 });
    expect([decision, undecidedKeys]).to.deep.equal(["undecided", ["a"]]);
    expect(checkHistory(history).verdict).to.equal(no);
  });

  it("finds the one bad key although another would cost far more", () => {
    const bad = [operation(0, 1, put("x"), "bad"), operation(2, 3, get("y"), "bad")];
    const { verdict: decision, violation } = checkHistory(historyOf(...costly(24), ...bad), { configurationsMax: 1e6 });
    expect([decision, violation?.key]).to.deep.equal([no, "bad"]);
  });

  it("handles many puts of unknown outcome that no read has seen", () => {
    const lost = Array.from({ length: 40 }, (_, at) => operation(at, never, put(`lost ${at}`)));
    const deletes = Array.from({ length: 10 }, (_, at) => operation(at, never, remove(null)));
    const known = [operation(50, 51, put("x")), operation(52, 53, get("x")), operation(54, 55, get("y"))];
    const { verdict: decision, configurations } = checkHistory(historyOf(...lost, ...deletes, ...known));
    expect(decision).to.equal(no);
    expect(configurations).to.be.lessThan(10_000);
  });

  it("handles a key with tens of thousands of operations, including unknown ones that stay open", () => {
    const operations = Array.from({ length: 20_000 }, (_, at) => [
      operation(3 * at, 3 * at + 4, put(`v${at}`)),
      ...(at % 1_000 === 0 ? [operation(3 * at, never, put(`lost ${at}`))] : []),
    ]).flat();
    operations.push(operation(100_000, 100_001, get("v19999")));
    expect(checkHistory(historyOf(...operations)).verdict).to.equal(yes);
  });
});

describe("the non-linearizable part of a history", () => {
  it("is not linearizable by itself, whatever surrounds it", async () => {
    await fc.assert(
      fc.property(anyTinyHistory, (history) => {
        fc.pre(!isLinearizable(history));
        const { operations, optional, fromBeginning } = counterexampleOf(history.operations, history.initial);
        const search = new Search([...operations, ...optional], fromBeginning ? null : anyValue);
        expect(search.advance(1_000_000)).to.equal("no order");
        expect(operations.every((kept) => history.operations.includes(kept))).to.equal(true);
      }),
      { numRuns: 500 },
    );
  });

  it("is the few operations that contradict each other, out of hundreds", () => {
    const before = Array.from({ length: 200 }, (_, at) => operation(3 * at, 3 * at + 5, put(`v${at}`)));
    const bad = [operation(700, 701, put("x")), operation(702, 703, put("y")), operation(704, 705, get("x"))];
    const after = Array.from({ length: 200 }, (_, at) => operation(3 * at + 800, 3 * at + 805, put(`w${at}`)));
    const stretch = counterexampleOf([...before, ...bad, ...after], null);
    expect(stretch.operations.map(({ action }) => action)).to.deep.equal([put("y"), get("x")]);
    expect(stretch.longestOrder.map(({ action }) => action)).to.deep.equal([put("y")]);
    expect(stretch.optional).to.deep.equal([]);
    expect(stretch.fromBeginning).to.equal(false);
  });
});
