import { cpSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { freePorts } from "../../../scripts/stage/ports.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { examine } from "../../../src/cluster/offline/examine.ts";
import { type BalsaNode, type NodeOptions, startNode } from "../../../src/index.ts";
import type { StoredRecords } from "../../../src/storage/directory/peer-record-file.ts";
import { clusterVersionMax } from "../../../src/storage/format/cluster-version.ts";
import { temporaryDirectory } from "../../support/host/temporary.ts";
import { failureOf, until, untilTrue } from "../../support/until.ts";

const ids = ["n1", "n2", "n3"] as const;
type Id = (typeof ids)[number];

describe("a data directory that is replaced by an old copy", function () {
  this.timeout(60_000);
  let directory = "";
  let ports: readonly number[] = [];
  const running = new Map<Id, BalsaNode>();

  beforeEach(async () => {
    directory = temporaryDirectory();
    ports = await freePorts(6);
    const first = await start("n1", { kind: "bootstrap" });
    await first.ready();
    const begin = { kind: "join", url: first.httpUrl, learner: false } as const;
    for (const id of ["n2", "n3"] as const) await (await start(id, begin)).ready();
  });

  afterEach(async () => {
    await Promise.all([...running.values()].map((node) => node.crash()));
  });

  async function start(id: Id, begin: NodeOptions["begin"] = { kind: "continue" }): Promise<BalsaNode> {
    const [http = 0, raft = 0] = ports.slice(2 * ids.indexOf(id));
    const places = { data: join(directory, id), http: `127.0.0.1:${http}`, raft: `127.0.0.1:${raft}` };
    const node = await startNode({ id, begin, tickMs: 20, ...places });
    running.set(id, node);
    return node;
  }

  function nodeOf(id: Id): BalsaNode {
    const node = running.get(id);
    if (node === undefined) throw new Error(`${id} was never started`);
    return node;
  }

  async function end(...nodes: readonly Id[]): Promise<void> {
    await Promise.all(nodes.map((id) => nodeOf(id).crash()));
  }

  async function write(prefix: string): Promise<void> {
    const { client } = nodeOf("n1");
    await Promise.all(Array.from({ length: 50 }, (_, at) => client.put(`${prefix}/${at}`, prefix)));
  }

  function recordOf(id: Id): StoredRecords {
    return JSON.parse(readFileSync(join(directory, id, "witness.json"), "utf8")) as StoredRecords;
  }

  /** The last log index of `id` in the peer record on the disk of `by`. */
  function knownIndex(by: Id, id: Id): number {
    return recordOf(by).witnessed.find(({ nodeId }) => nodeId === id)?.reach.index ?? 0;
  }

  it("loses no acknowledged write, even with the leader gone and the third node behind", async () => {
    await write("before");
    await end("n3");
    cpSync(join(directory, "n3"), join(directory, "copy"), { recursive: true });
    await (await start("n3")).ready();
    // The record on n2 may still be older than the copy.
    const copied = nodeOf("n3").standing.appliedIndex;
    await write("known to all");
    await untilTrue("n2 knows that n3 holds more", () => knownIndex("n2", "n3") > copied + 1);
    await end("n2");
    await write("on two");
    await end("n1", "n3");

    rmSync(join(directory, "n3"), { recursive: true });
    cpSync(join(directory, "copy"), join(directory, "n3"), { recursive: true });
    const [n2] = [await start("n2"), await start("n3")];
    const rejection = await failureOf(n2.client.put("x", "y", { timeoutMs: 1_500 }));
    expect(rejection, "the two that are there lack what was acknowledged").to.be.instanceOf(BalsaError);
    await start("n1");
    await Promise.all([...running.values()].map((node) => node.ready()));
    for (const node of running.values()) {
      const keys: Uint8Array[] = [];
      for await (const { key } of node.client.list({ prefix: "on two/" })) keys.push(key);
      expect(keys, node.id).to.have.length(50);
    }
  });

  it("stops the node with the last copy of lost writes, now and at later starts, and leaves its log", async () => {
    await until("the level is raised", async () => {
      const { level } = (await (await fetch(`${nodeOf("n1").httpUrl}/status`)).json()) as { level: number };
      return level === clusterVersionMax ? level : undefined;
    });
    await write("before");
    await end(...ids);
    cpSync(join(directory, "n1"), join(directory, "copy"), { recursive: true });
    await Promise.all([await start("n1"), await start("n3")].map((node) => node.ready()));
    await nodeOf("n3").client.put("k", "first timeline");
    await untilTrue("n3 has recorded the term", () => {
      return recordOf("n3").committedTerms?.at(-1)?.term === nodeOf("n3").standing.term;
    });
    await end("n1", "n3");
    rmSync(join(directory, "n1"), { recursive: true });
    cpSync(join(directory, "copy"), join(directory, "n1"), { recursive: true });
    await Promise.all([await start("n1"), await start("n2")].map((node) => node.ready()));
    await write("second timeline");

    const advice = /n3 has committed entries that its cluster, led by n[12], lacks.*--join/;
    expect(String(await failureOf(start("n3").then(({ closed }) => closed)))).to.match(advice);
    await write("afterwards");
    await end("n1", "n2");
    expect(String(await failureOf(start("n3"))), "also without the others").to.match(advice);
    expect((await examine(join(directory, "n3"))).advice).to.match(advice);
    const segments = join(directory, "n3", "log", "segments");
    expect(
      readdirSync(segments).some((name) => readFileSync(join(segments, name)).includes("first timeline")),
    ).to.equal(true);
  });
});
