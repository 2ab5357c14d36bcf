/**
 * @module
 * The judge of the experiment `apps:repeats` finds each fault that it looks for.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { History, queuePrefix, rate } from "../../../scripts/prove/apps/repeats/history.ts";
import { bytesOf } from "../../../src/base/bytes.ts";
import type { Change } from "../../../src/client/index.ts";

/** The keys of one revision. Null deletes. */
type Keys = Readonly<Record<string, object | null>>;

const t0 = Date.UTC(2030, 0, 1);
const itemOf = (ms: number): string => `repeat:r0:${new Date(t0 + ms).toISOString()}`;
const add = (ms: number): Keys => ({ [`item/${itemOf(ms)}`]: {} });
const end = (ms: number): Keys => ({ [`item/${itemOf(ms)}`]: null });
const take = (start: number, count: number, id = "backlog"): Keys => ({
  ...Object.fromEntries(Array.from({ length: count }, (_, slot) => [`running/w/${slot}`, { id }])),
  rate: { start },
});
const sound = [add(0), take(0, 1, itemOf(0)), take(0, rate.max - 1), end(0)];

/** The failed checks, if all changes are seen 10 s after the first tick. */
function faultsOf(revisions: readonly Keys[]): string[] {
  const history = new History();
  for (const [revision, keys] of revisions.entries()) {
    for (const [name, value] of Object.entries(keys)) {
      const change = { revision, key: bytesOf(queuePrefix + name), kind: value === null ? "delete" : "put" };
      history.add({ ...change, item: { value: bytesOf(JSON.stringify(value)) } } as Change, t0 + 10_000);
    }
  }
  return history.checks.filter(({ holds }) => !holds).map(({ what }) => what);
}

describe("the history of repeats and a rate", () => {
  const run = (ms: number): Keys[] => [add(ms), take(1_000, 1, itemOf(ms)), end(ms)];
  const cases: readonly (readonly [string, readonly Keys[]])[] = [
    ["items for a tick that had one, or for an earlier one", run(0)],
    ["items added before their tick", run(20_000)],
    ["items added while the previous one waited or ran", [add(5_000), ...run(10_000), ...run(5_000).slice(1)]],
    ["items of repeats that were not taken and acknowledged", [add(10_000), end(10_000)]],
    ["takes outside a window", [{ "running/w/0": { id: "backlog" } }]],
    [`windows with more than ${rate.max} takes`, [take(0, 1)]],
    ["windows that started early", [take(999, 1)]],
    ["windows that started early", Array.from({ length: 12 }, (_, at) => take((at + 1) * 1_000, 1))],
  ];

  it("passes without a fault", () => {
    expect(faultsOf([...sound, ...run(10_000)])).to.deep.equal([]);
  });

  it("fails the one check that a fault concerns", () => {
    for (const [what, more] of cases) expect(faultsOf([...sound, ...more])).to.deep.equal([what]);
  });
});
