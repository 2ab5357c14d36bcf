/**
 * @module
 * The planning of `copy`, `move`, `apply` and `revert`, and the transactions of a plan.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { type FolderPlan, type Pair, Planner, type Rules } from "../../../../src/cli/folder/plan.ts";
import type { FolderEntry } from "../../../../src/cli/folder/skip.ts";
import {
  bodyBytesMin,
  measureBody,
  splitIntoTransactions,
  transactionOf,
} from "../../../../src/cli/folder/transactions.ts";

const mebibyte = Buffer.alloc(1024 * 1024, "v");
const value = Buffer.from("v");

function pair(name: string, source?: Partial<FolderEntry>, target?: Partial<FolderEntry>): Pair {
  const key = Buffer.from(name);
  return {
    key,
    source: source && { key: Buffer.from(`from/${name}`), value, modRevision: 1, ...source },
    target: target && { key, value, modRevision: 2, ...target },
  };
}

function pairs(count: number, source?: Partial<FolderEntry>, target?: Partial<FolderEntry>): Pair[] {
  return Array.from({ length: count }, (_, at) => pair(`to/${10_000 + at}`, source, target));
}

function planOf(all: readonly Pair[], rules: Rules = { deletes: true }): FolderPlan {
  const planner = new Planner(rules);
  for (const one of all) planner.add(one);
  return planner.finish();
}

describe("the plan for a folder", () => {
  it("is sorted by key, writes no equal value, and deletes last", () => {
    const all = [pair("a", undefined, {}), pair("b", {}), pair("c", {}, {}), pair("d", { value: mebibyte }, {})];
    const { changes, steps, equal } = planOf(all);
    expect(changes.map(({ action, key }) => `${action} ${String(key)}`)).to.eql(["delete a", "create b", "update d"]);
    expect(steps.map((step) => String(step.changes[0]?.key))).to.eql(["b", "d", "a"]);
    expect(equal).to.equal(1);
    expect(planOf(all, { deletes: false }).changes).to.have.length(2);
  });

  it("compares both keys of a move, even if the target is equal", () => {
    const transaction = transactionOf(planOf([pair("a", {}, {})], { deletes: false, moves: true }).steps);
    expect(transaction.if?.map((each) => each.key && `${String(each.key)}@${String(each.operand)}`)).to.eql([
      "a@2",
      "from/a@1",
    ]);
    expect(transaction.then).to.eql([{ delete: { key: Buffer.from("from/a") } }]);
  });

  it("changes neither side of a skipped name", () => {
    const tick = { value: Buffer.from("2030-01-01T00:00:00.000Z") };
    const skipped = [
      ...[{ lease: "7" }, { expires: new Date(0) }].flatMap((mark) => [
        pair("a", mark),
        pair("a", mark, { value: mebibyte }),
        pair("a", {}, mark),
        pair("a", undefined, mark),
      ]),
      pair("a", { key: Buffer.from("balsa/a") }),
      pair("balsa/a", {}),
      pair("cron/job", tick),
      pair("cron/job", undefined, tick),
    ];
    expect(planOf(skipped, { deletes: true, moves: true })).to.deep.include({ steps: [], skipped: 12, sources: 0 });
    expect(planOf([pair("cron/job", {})]).changes).to.have.length(1);
  });

  it("limits the changes, not the folders", () => {
    expect(planOf([...pairs(10_000, {}), ...pairs(100, { value: mebibyte }, { value: mebibyte })]).equal).to.equal(100);
    expect(() => planOf(pairs(10_001, {}))).to.throw("more than 10 000 keys");
    expect(() => planOf(pairs(65, { value: mebibyte }))).to.throw("more than 64 MiB");
    expect(() => planOf(pairs(65, undefined, { value: mebibyte }))).to.throw("more than 64 MiB");
    expect(() => planOf([pair("k".repeat(4097), {})])).to.throw("longer than 4096 bytes");
  });

  it("fills a transaction with 128 changes, 64 pairs, or one request", () => {
    const sizesOf = (plan: FolderPlan): number[] => splitIntoTransactions(plan.steps).map(({ length }) => length);
    expect(sizesOf(planOf(pairs(257, {})))).to.eql([128, 128, 1]);
    expect(sizesOf(planOf(pairs(65, {}, {}), { deletes: false, moves: true }))).to.eql([64, 1]);
    // Base64 makes these a third larger.
    const batches = splitIntoTransactions(planOf(pairs(5, { value: Buffer.alloc(600_000, 0xff) })).steps);
    expect(batches.map(({ length }) => length)).to.eql([2, 2, 1]);
    for (const steps of batches) expect(measureBody(steps)).to.be.at.most(bodyBytesMin);
  });
});
