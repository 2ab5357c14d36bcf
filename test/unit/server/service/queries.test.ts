/**
 * @module
 * Range queries: their counts, how many rows they read, and their memory.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { Random } from "../../../../scripts/stage/random.ts";
import { type Selected, Selector, sortTargets } from "../../../../src/kv/ranges/selection.ts";
import type { RangeRead } from "../../../../src/kv/ranges/transaction.ts";
import { successorOf } from "../../../../src/kv/rows/keys.ts";
import type { ServiceOptions } from "../../../../src/server/service/options.ts";
import { PackedSelector } from "../../../../src/server/service/ranges/packed-selector.ts";
import type { ReadFreshness } from "../../../../src/server/service/reads.ts";
import { untilTrue } from "../../../support/until.ts";
import { type Invoke, putOperation, rangeRead, stale, TestNode, textOf } from "./support.ts";

const keys = 5000;
const pageKeys = 50;

function keyAt(at: number): Buffer {
  return Buffer.from(`k/${String(at).padStart(5, "0")}`);
}

/** The node is at revision 1. */
function filledNode(count: number, options: Partial<ServiceOptions> = {}): TestNode {
  const node = new TestNode(options);
  const value = Buffer.from("v");
  node.apply({ kind: "putAll", pairs: Array.from({ length: count }, (_, at) => ({ key: keyAt(at), value })) });
  return node;
}

function query(read: RangeRead, level: ReadFreshness = stale): Invoke {
  return ({ kv }, call, send) =>
    kv.query(call, read, level, (_, result) =>
      send(result.kind === "range" ? { ...result, items: [...result.items] } : result),
    );
}

async function select(node: TestNode, read: RangeRead): Promise<Selected> {
  const reply = await node.run(query(read));
  expect(reply).to.have.nested.property("value.kind", "range");
  return (reply as { value: Selected }).value;
}

/** Lists `k/` page by page, and checks the count of each page. `nodeFor` chooses the node of a page. */
async function listAll(changes: Partial<RangeRead>, nodeFor: (page: number) => TestNode): Promise<void> {
  let read = rangeRead("k/", { limit: pageKeys, ...changes });
  for (let page = 0; page < keys / read.limit; page++) {
    const { items, count, more } = await select(nodeFor(page), read);
    const remaining = keys - page * read.limit;
    expect([items.length, count, more]).to.deep.equal([read.limit, remaining, remaining > read.limit]);
    const last = items.at(-1)?.key ?? read.range.from;
    read = {
      ...read,
      range: read.order === "asc" ? { ...read.range, from: successorOf(last) } : { ...read.range, to: last },
    };
  }
}

describe("service: range queries", () => {
  describe("read a number of rows linear in the keys of a paged listing", () => {
    for (const order of ["asc", "desc"] as const)
      it(`on one node, in order ${order}`, async () => {
        const node = filledNode(keys);
        await listAll({ order, revision: 1 }, () => node);
        expect(node.state.scannedRows).to.be.within(keys, 2.2 * keys);
      });

    it("on three nodes in turn", async () => {
      const nodes = [filledNode(keys), filledNode(keys), filledNode(keys)] as const;
      await listAll({ revision: 1 }, (page) => nodes[page % 3] ?? nodes[0]);
      for (const node of nodes) expect(node.state.scannedRows).to.be.within(keys, 2.2 * keys);
    });

    it("in large pages on three nodes in turn", async () => {
      const nodes = [filledNode(keys), filledNode(keys), filledNode(keys)] as const;
      await listAll({ revision: 1, limit: 500 }, (page) => nodes[page % 3] ?? nodes[0]);
      for (const node of nodes) expect(node.state.scannedRows).to.be.within(keys, 2 * keys);
    });

    it("while another listing is far ahead", async () => {
      const node = filledNode(keys);
      const ahead = rangeRead("k/", { limit: 1 });
      await listAll({}, (page) => {
        node.start(query({ ...ahead, range: { ...ahead.range, from: keyAt(keys - 1000 + page) } }));
        return node;
      });
      expect(node.state.scannedRows).to.be.within(keys, 4 * keys);
    });

    it("while each page has a new revision", async () => {
      const node = filledNode(keys);
      await listAll({}, (page) => {
        node.apply(putOperation(textOf(keyAt(page * 7))));
        return node;
      });
      expect(node.state.scannedRows).to.be.within(keys, 2.2 * keys);
    });
  });

  it("count no key in an inverted range that shares a bound with a counted one", async () => {
    const node = filledNode(600);
    const count = async (from: number, to: number): Promise<number> =>
      (await select(node, rangeRead("k/", { returns: "count", range: { from: keyAt(from), to: keyAt(to) } }))).count;
    expect([await count(200, 400), await count(200, 100), await count(500, 400)]).to.deep.equal([200, 0, 0]);
  });

  it("count exactly, whatever was counted, written and compacted before (seed 37)", async () => {
    const random = new Random(37);
    const node = filledNode(600);
    const states = [new Set<number>(), new Set(Array.from({ length: 600 }, (_, at) => at))];
    let oldest = 1;
    for (let round = 0; round < 300; round++) {
      const present = new Set(states.at(-1));
      const [first, span] = [random.below(700), random.below(3)];
      const { revision } =
        span === 0
          ? node.apply(putOperation(textOf(keyAt(first))))
          : node.apply({ kind: "deleteRange", range: { from: keyAt(first), to: keyAt(first + span) } });
      if (span === 0) present.add(first);
      for (let at = first; at < first + span; at++) present.delete(at);
      states[revision] = present;
      if (round % 70 === 69) {
        oldest = revision - 3;
        node.apply({ kind: "compact", revision: oldest });
      }

      const [from, to] = [random.below(3) * random.below(100), 700 - random.below(3) * random.below(100)];
      const at = Math.max(oldest, revision - random.below(2) * random.below(10));
      const range = { from: keyAt(from), to: to === 700 ? null : keyAt(to) };
      const [returns, order] = [random.pick(["count", "keys"] as const), random.pick(["asc", "desc"] as const)];
      const { count } = await select(node, rangeRead("", { range, revision: at, limit: 5, returns, order }));
      expect(count, `round ${round}`).to.equal([...(states[at] ?? [])].filter((key) => key >= from && key < to).length);
    }
  });

  it("reject a result above the memory limit, but sort any number of keys for a small limit", async () => {
    const node = filledNode(2000, { queryBytesMax: 200_000 });
    for (let attempt = 0; attempt < 3; attempt++)
      expect(await node.run(query(rangeRead("k/")))).to.deep.equal({ error: "BAD_REQUEST" });
    node.apply(putOperation("k/00777"));
    const { items, count } = await select(node, rangeRead("k/", { sortBy: "version", order: "desc", limit: 2 }));
    expect([items.map(({ key }) => textOf(key)), count]).to.deep.equal([["k/00777", "k/00000"], 2000]);
  });

  it("end without a response when their memory is not reserved", async () => {
    const node = filledNode(keys);
    const request = node.start((service, call, send) => {
      Object.assign(call.request, { reserve: (bytes: number) => bytes < 100_000 });
      query(rangeRead("k/"))(service, call, send);
    });
    await untilTrue("the query has ended", () => node.state.scannedRows > 0 && node.state.openViews === 0);
    expect(node.state.scannedRows).to.be.below(1000);
    expect([request.replies, node.failures]).to.deep.equal([[], []]);
  });

  it("wait behind other reads beyond their timeout", async () => {
    const node = filledNode(1);
    expect(await node.run(query(rangeRead("k/")), { timeoutMs: -1 })).to.have.nested.property("value.count", 1);
  });

  it("select the same from packed items as from all at once (seed 44)", async () => {
    const random = new Random(44);
    const all = Array.from({ length: 7000 }, (_, at) => ({
      key: new Uint8Array(keyAt(at)),
      value: new Uint8Array(random.below(3)).fill(random.below(256)),
      createRevision: 1 + random.below(50),
      modRevision: 1 + random.below(2 ** 31),
      version: 1 + random.below(3),
      leaseId: random.pick([0, 7, -(2n ** 62n)]),
      ...(at % 5 === 0 ? { expiresAt: 9 } : {}),
    }));
    const text = (items: Iterable<object>): string => [...items].map((item) => Object.values(item).join()).join("\n");
    for (const sortBy of sortTargets)
      for (const limit of [0, 3, 1500, 2100, 6999]) {
        const [order, returns] = [random.pick(["asc", "desc"] as const), random.pick(["keys", "values"] as const)];
        const read = rangeRead("k/", {
          sortBy,
          order,
          limit,
          returns,
          createRevision: { min: random.below(3), max: 0 },
        });
        const [whole, packed] = [new Selector(read), new PackedSelector(read)];
        for (const item of sortBy === "key" && order === "desc" ? all.toReversed() : all) {
          whole.add(item);
          packed.add(item);
          if (packed.needsTrim) await packed.trim(() => Promise.resolve());
        }
        const [expected, actual] = [whole.finish(), packed.finish()].map((each) => ({
          ...each,
          items: text(each.items),
        }));
        expect(actual, `${sortBy} ${order} ${limit} ${returns}`).to.deep.equal(expected);
      }
  });

  it("stop reading when the client is gone", async () => {
    const node = filledNode(keys);
    const request = node.start(query(rangeRead("k/", { returns: "count" })));
    while (node.state.scannedRows === 0) await Promise.resolve();
    request.isOpen = false;
    await request.reply;
    expect(node.state.scannedRows).to.be.below(1000);
    expect([node.state.openViews, node.failures]).to.deep.equal([0, []]);
  });

  it("wait for the leader before a stale read calls a revision future", async () => {
    const node = filledNode(1);
    node.isPaused = true;
    const [early, future] = [2, 3].map((revision) => node.run(query(rangeRead("k/", { revision }))));
    node.apply(putOperation("k/new"));
    node.resume();
    expect(await early).to.have.nested.property("value.count", 2);
    expect(await future).to.deep.equal({ value: { kind: "wrongRevision", revision: 2 } });
  });
});
