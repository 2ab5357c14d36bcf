import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type BalsaNode, type Cluster, startCluster, startNode } from "../../../src/index.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf } from "../../support/until.ts";

describe("the lifecycle of a node inside a program", () => {
  const temporary = process.env["TMPDIR"];
  let directory: string;

  beforeEach(() => {
    directory = temporaryDirectory();
    process.env["TMPDIR"] = directory;
  });

  afterEach(() => {
    if (temporary === undefined) delete process.env["TMPDIR"];
    else process.env["TMPDIR"] = temporary;
  });

  it("lists a cluster's nodes in the order of their ids, whichever starts first", async () => {
    await using five = await startCluster({ nodes: 5 });
    expect(five.nodes.map(({ id }) => id)).to.deep.equal(["n1", "n2", "n3", "n4", "n5"]);
  });

  it("ends once, however often it is closed", async () => {
    const node = await startNode();
    await Promise.all([node.close(), node.close(), node.closed]);
    await node.close();
    await node[Symbol.asyncDispose]();
    await node.crash();
    await node.stall("raft", 10);
    await node.setCuts({ to: [], from: [] });
    expect(String(await failureOf(node.ready()))).to.contain("the node was closed before it was ready");
  });

  it("has a directory of its own, until it is closed", async () => {
    const data = join(directory, "data");
    const first = await startNode({ data, begin: { kind: "bootstrap" } });
    const rejection = await failureOf(startNode({ data }));
    expect(rejection).to.include({ name: "StartError" });
    expect(String(rejection)).to.contain(`node n1 of this program uses ${first.data}: wait for its close() first`);
    await first.ready();
    await first.client.put("still", "there");
    await first.close();
    await using second = await startNode({ data });
    await second.ready();
    expect((await second.client.get("still"))?.value).to.deep.equal(new TextEncoder().encode("there"));
  });

  it("starts on the same directory after a failed start", async () => {
    const data = join(directory, "data");
    await using other = await startNode();
    const http = new URL(other.httpUrl).host;
    expect(await failureOf(startNode({ data, http, begin: { kind: "bootstrap" } }))).to.include({ name: "StartError" });
    await using node = await startNode({ data });
    await node.ready();
  });

  it("ends with its signal: before it starts, meanwhile and afterwards", async () => {
    const reason = new Error("no longer wanted");
    expect(await failureOf(startNode({ signal: AbortSignal.abort(reason) }))).to.equal(reason);

    const early = new AbortController();
    const starting = failureOf(startNode({ signal: early.signal }));
    setImmediate(() => early.abort(reason));
    expect(await starting).to.equal(reason);
    expect(await readdir(directory)).to.deep.equal([]);

    const late = new AbortController();
    const node = await startNode({ signal: late.signal });
    late.abort();
    await node.closed;
    expect(existsSync(node.data)).to.equal(false);
  });
});

describe("the lifecycle of a cluster inside a program", () => {
  it("ends while a node starts, and that start is rejected", async () => {
    const cluster = await startCluster({ nodes: 1 });
    const adding = failureOf(cluster.add());
    const restarting = failureOf(cluster.restart("n1"));
    await Promise.all([cluster.close(), cluster.close()]);
    for (const failure of await Promise.all([adding, restarting])) {
      expect(String(failure)).to.contain("the cluster was closed");
    }
    expect(String(await failureOf(cluster.leader()))).to.contain("the cluster was closed");
    expect(existsSync(cluster.node("n1").data)).to.equal(false);
  });

  it("ends with its signal, and leaves nothing behind", async () => {
    const reason = new Error("the hook is over");
    const controller = new AbortController();
    let data = "";
    const log = (): void => {
      data = "said something";
      controller.abort(reason);
    };
    expect(await failureOf(startCluster({ signal: controller.signal, log }))).to.equal(reason);
    expect(data).to.equal("said something");

    const atOnce = new AbortController();
    const lines: string[] = [];
    const starting = startCluster({ signal: atOnce.signal, log: (_, line) => void lines.push(line.message) });
    atOnce.abort(reason);
    expect(await failureOf(starting)).to.equal(reason);
    expect(lines, "no node starts").to.deep.equal([]);

    const later = new AbortController();
    const cluster = await startCluster({ nodes: 1, signal: later.signal });
    const [node] = cluster.nodes;
    later.abort();
    await failureOf(node?.closed ?? Promise.resolve());
    await cluster.close();
    expect(existsSync(node?.data ?? "")).to.equal(false);
  });
});

describe("faults that are misspelt", () => {
  let cluster: Cluster;
  let node: BalsaNode;

  beforeEach(async () => {
    cluster = await startCluster({ nodes: 1 });
    node = cluster.node("n1");
  });

  afterEach(async () => {
    await cluster.close();
  });

  it("are rejected with the correct spelling, by nodes and clusters", async () => {
    const loose = cluster as unknown as Record<string, (...given: unknown[]) => Promise<unknown>>;
    const looseNode = node as unknown as Record<string, (...given: unknown[]) => Promise<unknown>>;
    const rejected: readonly (readonly [Promise<unknown> | undefined, string])[] = [
      [loose["partition"]?.("n1"), 'partition takes lists of node ids, as partition(["n1"], ["n2", "n3"]), not "n1"'],
      [loose["partition"]?.([node]), "not a list"],
      [loose["partition"]?.(["n9"]), "the cluster has no node n9: it has n1"],
      [loose["cut"]?.("n1", "n2"), 'cut takes the ids of two nodes, as { from: "n1", to: "n2" }'],
      [loose["cut"]?.({ from: "n1" }), "cut takes the ids of two nodes"],
      [loose["restart"]?.(node), 'not by an object: pass its id, "n1"'],
      [loose["remove"]?.(), 'a node is named by its id, as "n1", not by undefined'],
      [loose["transfer"]?.(1), "not by 1"],
      [looseNode["stall"]?.("disk", 5), 'there is no actor "disk": a node has log, store, raft, ingress'],
      [looseNode["stall"]?.("log"), "the time is undefined, and has to be a number of milliseconds"],
      [looseNode["stall"]?.("log", "5s"), 'the time is "5s"'],
      [looseNode["crash"]?.("disk"), 'there is no actor "disk"'],
      [looseNode["setCuts"]?.({ to: "n2" }), 'setCuts takes lists of node ids, as { to: ["n2"], from: [] }'],
    ];
    for (const [call, words] of rejected) {
      const failure = await failureOf(call ?? Promise.resolve());
      expect(failure, words).to.be.instanceOf(RangeError);
      expect(String(failure)).to.contain(words);
    }
    await node.client.put("alive", "still");
  });
});
