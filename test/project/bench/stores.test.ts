import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { after, describe, it } from "mocha";
import { measureWorkload, type Slice } from "../../../scripts/bench/measure.ts";
import { renderSustained, renderWorkloads } from "../../../scripts/bench/report.ts";
import type { Client, Store } from "../../../scripts/bench/store.ts";
import { measureSteady, measureSustained } from "../../../scripts/bench/sustained.ts";
import { mixed, smallPuts } from "../../../scripts/bench/workloads.ts";

/** Each slice has exactly one operation per caller. */
const seconds = 2 ** -40;

/** A store without nodes, whose puts call `onPut`. */
function fakeStore(name: string, onPut: () => void = () => undefined): Store {
  const client: Client = {
    put: () => setImmediate().then(onPut),
    get: async () => undefined,
    openLock: async () => ({ acquireAndRelease: async () => undefined }),
    watch: async () => async () => undefined,
  };
  return { name, nodes: [], hasSameLeader: async () => true, client };
}

/** One second of operations, of which the last takes 50 ms and the others 2 ms. */
function slice(operations: number): Slice {
  const latenciesMs = Array.from({ length: operations }, (_, at) => (at === operations - 1 ? 50 : 2));
  return { seconds: 1, latenciesMs, nodesMs: operations / 2, clientMs: operations / 10 };
}

describe("the benchmark of stores", () => {
  const directory = mkdtempSync(join(tmpdir(), "balsa-bench-"));
  after(() => rmSync(directory, { recursive: true }));

  it("warms up each store by count, and swaps their order with each round", async () => {
    const calls: string[] = [];
    const stores = ["a", "b"].map((name) => fakeStore(name, () => calls.push(name)));
    const slices = await measureWorkload(stores, { ...smallPuts, callers: 1 }, { rounds: 2, seconds }, 3);
    expect(calls.join("")).to.equal("aaabbbabba");
    expect(slices.map((each) => each.length)).to.deep.equal([2, 2]);
  });

  it("fails if a get returns no value, and names the workload and the store", async () => {
    const failure = await measureWorkload([fakeStore("a")], mixed, { rounds: 1, seconds }).catch(String);
    expect(failure).to.match(/mixed failed on a: a get did not return get\/\d+/);
  });

  it("sustains the load until every node has a new snapshot, and reports those without one", async () => {
    const nodes = ["n1", "n2"].map((id) => ({ id, pid: -1, snapshotDirectory: mkdtempSync(join(directory, id)) }));
    const write = (node: number, name: string): void =>
      writeFileSync(join(nodes[node]?.snapshotDirectory ?? "", name), "");
    write(1, "old.snap");
    let puts = 0;
    const onPut = (): void => {
      puts += 1;
      if (puts === 1) write(0, "new.snap");
      if (puts === 2) write(1, "new.snap.partial");
      if (puts === smallPuts.callers + 1) write(1, "new.snap");
    };
    const never = { ...fakeStore("b"), nodes: [{ id: "n3", pid: -1, snapshotDirectory: directory }] };
    const timing = { seconds, secondsMax: 3 * seconds };
    const results = await measureSustained([{ ...fakeStore("a", onPut), nodes }, never], timing, () => undefined);
    expect(results.map(({ slices }) => slices.length)).to.deep.equal([2, 3]);
    const { text, holds } = renderSustained(results);
    expect(text).to.include("| snapshots per node | 1 | 0 |\n| bytes written per put and node | ? | ? |");
    expect(text).to.include("Too few snapshots on b n3:");
    expect(holds).to.equal(false);
  });

  it("measures the steady state from the first dropped history until two more snapshots", async () => {
    const snapshotDirectory = mkdtempSync(join(directory, "steady"));
    let puts = 0;
    const onPut = (): void => {
      if (++puts % 8 === 0) writeFileSync(join(snapshotDirectory, `${puts}.snap`), "");
    };
    const node = { id: "n1", pid: -1, snapshotDirectory, hasDroppedHistory: async () => puts > 64 };
    const keepsAll = { ...fakeStore("b"), nodes: [{ id: "e1", pid: -1, snapshotDirectory: directory }] };
    const stores = [{ ...fakeStore("a", onPut), nodes: [node] }, keepsAll];
    const results = await measureSteady(stores, 2 ** 20, { seconds, secondsMax: 60 }, () => undefined);
    expect(puts).to.equal(2 * 64 + 16);
    expect(results.map(({ slices }) => slices.length)).to.deep.equal([8, 8]);
    expect(renderSustained(results).holds).to.equal(true);
  });

  it("reports bytes per put and memory as a range over the nodes", () => {
    const node = { id: "n1", snapshots: 1, bytesWritten: 2e6, residentMiB: 300, anonymousMiB: 100 };
    const nodes = [node, { ...node, bytesWritten: 3e6, residentMiB: 250 }];
    const { text, holds } = renderSustained([{ name: "a", slices: [slice(400), slice(600)], nodes, lacking: [] }]);
    expect(text).to.include("| puts | 1 000 |\n| puts per second | 500 |");
    expect(text).to.include("and node | 2 000 to 3 000 |\n| resident memory per node at the end, MiB | 250 to 300 |");
    expect(holds).to.equal(true);
  });

  it("compares each store with the last one, round by round", () => {
    const slices = [
      [200, 100, 900],
      [50, 25, 50],
      [100, 50, 100],
    ].map((rates) => rates.map(slice));
    const text = renderWorkloads(["a", "b", "etcd"], [{ workload: smallPuts, slices }]);
    expect(text).to.include("| a per s | b per s | etcd per s | a × etcd | b × etcd |");
    expect(text).to.include("| put | 64 | 200 | 50 | 100 | 2.00 (2.00–9.00) | 0.50 (0.50–0.50) |");
    expect(text).to.include("| put | 64 | 2.0 | 50 | 50 | 500 | 500 | 500 | 100 | 100 | 100 |");
  });

  it("pauses a paced workload between its operations, and compares its median times", async () => {
    const workload = { ...smallPuts, callers: 1, everyMs: 50 };
    const [[paced] = []] = await measureWorkload([fakeStore("a")], workload, { rounds: 1, seconds: 0.1 }, 1);
    expect(paced?.latenciesMs).to.have.length.within(1, 3);
    const slices = [[{ ...slice(20), latenciesMs: [4, 5, 90] }], [slice(20)]];
    expect(renderWorkloads(["a", "etcd"], [{ workload, slices }])).to.include("| put | 1 | 5.0 ms | 2.0 ms | 0.40 (");
  });

  it("reports a single store without ratios", () => {
    expect(renderWorkloads(["a"], [{ workload: smallPuts, slices: [[slice(10)]] }])).to.equal(
      "| workload | callers | a per s |\n|---|---|---|\n| put | 64 | 10 |\n\n" +
        "| workload | callers | a p99 | a CPU | a client CPU |\n|---|---|---|---|---|\n| put | 64 | 50 | 500 | 100 |\n\n" +
        "p99 is in ms, and CPU time in µs per operation.\n",
    );
  });
});
