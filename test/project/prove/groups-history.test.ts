/**
 * @module
 * The checker of the experiment `groups` finds each fault that it looks for.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { faultKinds, History } from "../../../scripts/prove/apps/groups/history.ts";
import {
  countsOf,
  fateOf,
  groupCount,
  groupOf,
  hasRate,
  limitOf,
  rate,
} from "../../../scripts/prove/apps/groups/plan.ts";
import { bytesOf } from "../../../src/base/bytes.ts";
import { behindPrefix, parkedPosition } from "../../../src/base/queue-format.ts";
import type { Change } from "../../../src/client/index.ts";

/** The keys of one revision. Null deletes. */
type Keys = Readonly<Record<string, object | number | null>>;

/** The first and the last item are in group 0, whose limit is 1. */
const total = 52;
const last = total - 1;
const counts = { total, done: 48, dead: 2, removed: 2 };
const rows = "balsa/queue/rows/";
const dueKey = (index: number): string => `${rows}index/waiting/${index}`;
const behindKey = `${rows}index/waiting/${behindPrefix}@group.1.1-delayed`;

const add = (index: number, key = dueKey(index), id = `${index}`): Keys => ({
  [`${rows}item/${id}`]: { batch: 0, index },
  [key]: { id },
});
const take = (index: number): Keys => ({
  [dueKey(index)]: null,
  [`${rows}running/w/${index}`]: { id: `${index}`, attempt: 1 },
});
const remove = (index: number): Keys => ({ [dueKey(index)]: null, [`${rows}item/${index}`]: null });
const acknowledge = (index: number): Keys => ({ [`${rows}running/w/${index}`]: null, [`${rows}item/${index}`]: null });
const giveBack = (index: number, attempts = 0): Keys => ({
  [`${rows}running/w/${index}`]: null,
  [dueKey(index)]: { id: `${index}`, attempts },
});
const die = (index: number): Keys => ({ [`${rows}running/w/${index}`]: null, [`${rows}dead/${index}`]: {} });
const cancel = (index: number): Keys => ({ ...acknowledge(index), [`${rows}cancelled/w/${index}`]: 0 });
const crash = (index: number): Keys => ({ [`${rows}held/w/${index}`]: null });
/** Two puts, so that the revisions before them are known to be no later. */
const timeOf = (ms: number): Keys[] => [{ "ledger/time": ms }, { "ledger/time": ms }];
/** The first item starts at each time, and returns. */
const startsAt = (...times: number[]): Keys[] =>
  times.flatMap((ms) => [...timeOf(ms), take(0), giveBack(0), ...timeOf(ms)]);
const lastStep = (own: object = counts): Keys => ({
  "balsa/queue/imports/item/last": 0,
  "balsa/queue/imports/index/waiting/last": { id: "last", own },
});
const receipt = (change: object = {}): Keys => ({ "ledger/receipt/0": { id: "import/0", ...counts, ...change } });

function runOf(index: number): Keys[] {
  const fate = fateOf({ batch: 0, index });
  if (fate === "remove") return [add(index), remove(index)];
  if (fate === "cancel") return [add(index), take(index), giveBack(index), remove(index)];
  return [add(index), take(index), fate === "die" ? die(index) : acknowledge(index)];
}

const advance: Keys = { [behindKey]: null, [dueKey(last)]: { id: `${last}` } };
const parkedKey = `${rows}index/waiting/${parkedPosition("1", 1)}`;
const park: Keys = { [behindKey]: null, [parkedKey]: { id: `${last}` } };
const unpark: Keys = { [parkedKey]: null, [dueKey(last)]: { id: `${last}` } };
const postponed = 7;

/** The runs of all but the first two items and the last. `between` follows the first take of the postponed one. */
function othersWith(between: readonly Keys[] = []): Keys[] {
  return Array.from({ length: total - 3 }, (_, at) => at + 2).flatMap((index) =>
    index === postponed && between.length > 0 ? runOf(index).toSpliced(2, 0, ...between, take(index)) : runOf(index),
  );
}

const sound = {
  start: [add(0), add(last, behindKey), take(0)],
  advance: [{ ...acknowledge(0), ...advance }, take(last)],
  second: runOf(1),
  others: othersWith(),
  end: [{ ...die(last), ...lastStep() }],
  // The removal of a dead item changes no count.
  after: [receipt(), { ...remove(last), [`${rows}dead/${last}`]: null }],
};

function faultsOf(steps: Partial<typeof sound>): string[] {
  return faultsIn(new History([total]), Object.values({ ...sound, ...steps }).flat());
}

function faultsIn(history: History, revisions: readonly Keys[]): string[] {
  for (const [revision, keys] of revisions.entries()) {
    const changes = Object.entries(keys).map(([key, value]) => ({
      revision,
      key: bytesOf(key),
      kind: value === null ? "delete" : "put",
      item: { value: bytesOf(JSON.stringify(value)) },
    }));
    history.apply(changes as Change[]);
  }
  history.finish();
  return [...new Set(history.faults.map(({ kind }) => kind))];
}

describe("the history of groups and batches", () => {
  const [above, stuck, added, ended, lastSteps, outside, miscounted, receipts, aboveRate, counted, late] = faultKinds;
  const cases: Readonly<Record<string, readonly [Partial<typeof sound>, ...string[]]>> = {
    "a take above the limit": [{ advance: [advance, take(last), acknowledge(0)] }, above],
    "a place that is passed on late": [{ advance: [acknowledge(0), advance, take(last)] }, stuck],
    "an item that is added twice": [{ second: [...runOf(1), add(1, dueKey(1), "twin")] }, added],
    "an item that is never added": [{ second: [] }, outside, added],
    "an item that never ends": [{ second: [add(1)] }, outside, ended],
    "an item that vanishes without a run": [{ second: [add(1), remove(1)] }, ended],
    "an item that vanishes between its runs": [{ second: [add(1), take(1), giveBack(1), remove(1)] }, ended],
    "an item that dies against the plan": [{ second: [add(1), take(1), die(1)] }, ended],
    "a cancellation against the plan": [{ second: [add(1), take(1), cancel(1)] }, ended],
    "a group with a rate that parks no item": [{ advance: [acknowledge(0), park, unpark, take(last)] }, stuck],
    "too many starts in a window": [
      { start: [add(0), ...startsAt(0, 0, 0, 0, 0), add(last, behindKey), take(0)] },
      aboveRate,
    ],
    "a window that ends early": [
      { start: [add(0), ...startsAt(0, 0, 0, 0, 700), add(last, behindKey), take(0)] },
      aboveRate,
    ],
    "a postponed attempt that counts": [{ others: othersWith([giveBack(postponed, 1)]) }, counted],
    "an early last step": [{ end: [lastStep(), die(last)] }, outside],
    "a late last step": [{ end: [die(last), lastStep()] }, outside],
    "a second last step": [{ after: [receipt(), lastStep()] }, outside, lastSteps],
    "a missing last step": [{ end: [die(last)], after: [] }, outside, lastSteps, receipts],
    "wrong stored counts": [{ end: [{ ...die(last), ...lastStep({ ...counts, dead: 1 }) }] }, miscounted],
    "wrong counts in job.batch": [{ after: [receipt({ removed: 3 })] }, miscounted],
    "a wrong id in job.batch": [{ after: [receipt({ id: "import/1" })] }, miscounted],
    "a last step that is acknowledged twice": [{ after: [receipt(), receipt()] }, receipts],
  };

  it("passes without a fault", () => {
    expect([countsOf(0, total), groupOf({ batch: 0, index: last }), limitOf(0)]).to.deep.equal([counts, 0, 1]);
    expect(faultsOf({})).to.deep.equal([]);
  });

  it("passes with an item that waits for its rate, and with a burst around the end of a window", () => {
    expect([hasRate(0), rate]).to.deep.equal([true, { max: 4, perMs: 1_000 }]);
    expect(faultsOf({ advance: [{ ...acknowledge(0), ...park }, unpark, take(last)] })).to.deep.equal([]);
    const burst = startsAt(0, 990, 990, 990, 1_000, 1_000, 1_000, 1_000);
    expect(faultsOf({ start: [add(0), ...burst, ...timeOf(2_000), add(last, behindKey), take(0)] })).to.deep.equal([]);
  });

  it("passes with an attempt that is postponed, or counts after a crash", () => {
    expect(fateOf({ batch: 0, index: postponed })).to.equal("postpone");
    expect(faultsOf({ others: othersWith([giveBack(postponed)]) })).to.deep.equal([]);
    expect(faultsOf({ others: othersWith([crash(postponed), giveBack(postponed, 1)]) })).to.deep.equal([]);
  });

  describe("with a cancelled batch", () => {
    const final = { total, done: 1, dead: 1, removed: total - 2 };
    const marker: Keys = { "ledger/cancelled/0": 0 };
    const before = [...runOf(0), ...runOf(4), add(1), add(2), take(2), add(3), take(3), crash(3)];
    const removals = [remove(1), cancel(2), acknowledge(3)];
    const end = [lastStep(final), marker, receipt(final)];
    const faultsAfter = (...revisions: Keys[]) => faultsIn(new History([total], [0]), [...before, ...revisions]);

    it("passes if the items that wait, run or were not added count as removed, and a dead one is retried", () => {
      expect(
        faultsAfter(...removals, ...end, { ...giveBack(4), [`${rows}dead/4`]: null }, take(4), die(4)),
      ).to.deep.equal([]);
    });

    it("finds an item that starts or is added afterwards", () => {
      expect(faultsAfter(marker, take(1), giveBack(1), ...removals, ...end)).to.deep.equal([late]);
      expect(faultsAfter(...removals, ...end, add(5), remove(5))).to.deep.equal([late]);
    });

    it("finds a last step before the last removal, or with wrong counts", () => {
      expect(faultsAfter(...end, ...removals)).to.deep.equal([outside]);
      expect(faultsAfter(...removals, lastStep({ ...final, removed: 3 }), marker, receipt(final))).to.deep.equal([
        miscounted,
      ]);
    });
  });

  describe("with pauses and changed limits", () => {
    const pause = (kind: string, mark: object = {}): Keys => ({ "ledger/pause": { kind, group: 1, ...mark } });
    const [inPause] = faultKinds.slice(-2);
    const secondAfter = (...revisions: Keys[]) => faultsOf({ second: [...revisions, ...runOf(1), ...timeOf(900)] });

    it("finds a start in a pause of the group or of the queue", () => {
      expect(secondAfter(pause("paused"))).to.deep.equal([inPause]);
      expect(secondAfter(pause("paused", { until: 2_000 }))).to.deep.equal([inPause]);
      expect(secondAfter(pause("paused", { group: undefined, until: 2_000 }))).to.deep.equal([inPause]);
      expect(secondAfter(pause("paused"), pause("paused", { until: 100 }))).to.deep.equal([inPause]);
    });

    it("passes with a start before a pause has resolved, after its end, or in another group", () => {
      expect(secondAfter(pause("pausing"))).to.deep.equal([]);
      expect(secondAfter(pause("paused"), pause("resuming"))).to.deep.equal([]);
      expect(secondAfter(pause("paused", { until: 1_000 }))).to.deep.equal([]);
      expect(secondAfter(pause("paused", { group: groupCount }))).to.deep.equal([]);
    });

    /** The faults of the limit alone, if two items of the group run together after these revisions. */
    function excessesOf(group: number, ...revisions: Keys[]): string[] {
      const [first, second] = [group, group + groupCount + 1];
      const all = [add(first), add(second), take(first), ...revisions, take(second)];
      return faultsIn(new History([4 * total]), all).filter((kind) => kind === above);
    }
    const update = (group: number, ...kinds: string[]): Keys[] =>
      kinds.map((kind) => ({ "ledger/update": { kind, group } }));

    it("passes with a raised limit until the next add", () => {
      expect(excessesOf(4, ...update(4, "updating"))).to.deep.equal([]);
      expect(excessesOf(4, ...update(4, "updating", "updated"))).to.deep.equal([]);
      expect(excessesOf(4, ...update(4, "updating", "updated"), add(4 + 2 * (groupCount + 1)))).to.deep.equal([above]);
    });

    it("finds a take above a lowered limit, once the call has resolved", () => {
      expect(excessesOf(3, ...update(3, "updating"))).to.deep.equal([]);
      expect(excessesOf(3, ...update(3, "updating", "updated"))).to.deep.equal([above]);
    });
  });

  describe("with a cancelled job", () => {
    const beside = faultKinds.at(-1);
    const stopped: Keys = { "ledger/stopped/0/1": 0 };
    const startLastStep: Keys = { ...lastStep(), "balsa/queue/imports/running/w/0": { id: "last" } };
    const isFound = (...revisions: Keys[]): boolean => {
      const before = [add(0), add(last), take(0), ...timeOf(0), cancel(0)];
      return faultsIn(new History([total], [0]), [...before, ...revisions]).some((kind) => kind === beside);
    };

    it("finds an item or a last step that starts before it has stopped", () => {
      expect(isFound(take(last), stopped, ...timeOf(1_000))).to.equal(true);
      expect(isFound(startLastStep, stopped, ...timeOf(1_000))).to.equal(true);
    });

    it("passes if it has stopped, may be dead, or has had its ten seconds", () => {
      expect(isFound(stopped, take(last), startLastStep, ...timeOf(1_000))).to.equal(false);
      expect(isFound(take(last), ...timeOf(1_000))).to.equal(false);
      expect(isFound(take(last), stopped, ...timeOf(10_000))).to.equal(false);
    });
  });

  for (const [what, [steps, ...kinds]] of Object.entries(cases)) {
    it(`finds ${what}`, () => {
      expect(faultsOf(steps)).to.deep.equal(kinds);
    });
  }
});
