/**
 * @module
 * The checker of the experiment `groups` finds each fault that it looks for.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { faultKinds, History } from "../../../scripts/prove/apps/groups/history.ts";
import { countsOf, fateOf, groupOf, limitOf } from "../../../scripts/prove/apps/groups/plan.ts";
import { behindPrefix } from "../../../src/base/queue-format.ts";
import type { Change } from "../../../src/client/index.ts";
import { bytesOf } from "../../../src/client/support/bytes.ts";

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
const take = (index: number): Keys => ({ [dueKey(index)]: null, [`${rows}running/w/${index}`]: { id: `${index}` } });
const remove = (index: number): Keys => ({ [dueKey(index)]: null, [`${rows}item/${index}`]: null });
const acknowledge = (index: number): Keys => ({ [`${rows}running/w/${index}`]: null, [`${rows}item/${index}`]: null });
const giveBack = (index: number): Keys => ({
  [`${rows}running/w/${index}`]: null,
  [dueKey(index)]: { id: `${index}` },
});
const die = (index: number): Keys => ({ [`${rows}running/w/${index}`]: null, [`${rows}dead/${index}`]: {} });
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
const sound = {
  start: [add(0), add(last, behindKey), take(0)],
  advance: [{ ...acknowledge(0), ...advance }, take(last)],
  second: runOf(1),
  others: Array.from({ length: total - 3 }, (_, at) => runOf(at + 2)).flat(),
  end: [{ ...die(last), ...lastStep() }],
  // The removal of a dead item changes no count.
  after: [receipt(), { ...remove(last), [`${rows}dead/${last}`]: null }],
};

function faultsOf(steps: Partial<typeof sound>): string[] {
  const history = new History([total]);
  for (const [revision, keys] of Object.values({ ...sound, ...steps })
    .flat()
    .entries()) {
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
  const [above, stuck, added, ended, lastSteps, outside, miscounted, receipts] = faultKinds;
  const cases: Readonly<Record<string, readonly [Partial<typeof sound>, ...string[]]>> = {
    "a take above the limit": [{ advance: [advance, take(last), acknowledge(0)] }, above],
    "a place that is passed on late": [{ advance: [acknowledge(0), advance, take(last)] }, stuck],
    "an item that is added twice": [{ second: [...runOf(1), add(1, dueKey(1), "twin")] }, added],
    "an item that is never added": [{ second: [] }, outside, added],
    "an item that never ends": [{ second: [add(1)] }, outside, ended],
    "an item that vanishes without a run": [{ second: [add(1), remove(1)] }, ended],
    "an item that vanishes between its runs": [{ second: [add(1), take(1), giveBack(1), remove(1)] }, ended],
    "an item that dies against the plan": [{ second: [add(1), take(1), die(1)] }, ended],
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

  for (const [what, [steps, ...kinds]] of Object.entries(cases)) {
    it(`finds ${what}`, () => {
      expect(faultsOf(steps)).to.deep.equal(kinds);
    });
  }
});
