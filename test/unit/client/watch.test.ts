/**
 * @module
 * The client's watch against nodes that disconnect, repeat events, lag, stay silent and reject.
 */

import type { ServerResponse } from "node:http";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import type { Change } from "../../../src/client/api/change.ts";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import type { WatchOptions } from "../../../src/client/check/call-options.ts";
import { EventStreamReader } from "../../../src/client/support/event-stream.ts";
import { type FakeNode, problem, type Respond, startFakeNode, unusedEndpoint } from "../../support/client/fake-node.ts";
import { SimulatedProcesses } from "../../support/client/simulated-processes.ts";
import { untilTrue } from "../../support/until.ts";

const record = { createRevision: 1, version: 1, lease: null };

function put(id: string, key: string): string {
  const data = { key, value: `v${id}`, modRevision: Number.parseInt(id, 10), ...record };
  return `id: ${id}\nevent: put\ndata: ${JSON.stringify(data)}\n\n`;
}

function begin(response: ServerResponse, revision = 5): ServerResponse {
  response.writeHead(200, { "content-type": "text/event-stream", "balsa-revision": String(revision) });
  response.flushHeaders();
  return response;
}

describe("the client's watch", () => {
  const open: { close(): unknown }[] = [];

  async function watching(responds: readonly Respond[], options: WatchOptions = {}): Promise<Watching> {
    const nodes: FakeNode[] = [];
    for (const respond of responds) nodes.push(await startFakeNode(respond));
    const client = new BalsaClient({ endpoints: nodes.map(({ endpoint }) => endpoint), timeoutMs: 1_000 });
    open.push(client, ...nodes);
    return { nodes, changes: client.watch({ prefix: "p/" }, options), client };
  }

  interface Watching {
    readonly nodes: readonly FakeNode[];
    readonly changes: AsyncGenerator<Change, void, void>;
    readonly client: BalsaClient;
  }

  /** Serves each stream with the next function in the list, and silent streams after that. */
  function streams(...bodies: readonly ((response: ServerResponse) => void)[]): Respond {
    let at = 0;
    return (_, response) => bodies[at++]?.(begin(response));
  }

  async function take(changes: AsyncGenerator<Change, void, void>, count: number): Promise<Change[]> {
    const taken: Change[] = [];
    while (taken.length < count) {
      const next = await changes.next();
      if (next.done === true) break;
      taken.push(next.value);
    }
    return taken;
  }

  function resumedFrom(nodes: readonly FakeNode[]): unknown[] {
    return nodes.flatMap(({ requests }) => requests.map(({ headers }) => headers["last-event-id"]));
  }

  async function failureOf(changes: AsyncGenerator<Change, void, void>): Promise<unknown> {
    return await take(changes, 1).catch((cause: unknown) => cause);
  }

  afterEach(async () => {
    await Promise.all(open.splice(0).map((one) => one.close()));
  });

  it("requests and yields puts and deletes with previous values", async () => {
    const before = { key: "p/a", value: "old", modRevision: 3, ...record };
    const gone = `id: 7\nevent: delete\ndata: ${JSON.stringify({ key: "p/a", modRevision: 7, prev: before })}\n\n`;
    const { nodes, changes } = await watching([streams((response) => response.write(put("6", "p/a") + gone))], {
      since: 5,
      previous: true,
    });
    const [first, second] = await take(changes, 2);
    expect(first).to.deep.include({ kind: "put", revision: 6, id: "6", key: Uint8Array.from(Buffer.from("p/a")) });
    expect(first).not.to.have.property("previous");
    expect(second).to.deep.include({ kind: "delete", revision: 7 });
    expect(Buffer.from(second?.previous?.value ?? "").toString()).to.equal("old");
    expect(nodes[0]?.requests[0]?.path).to.equal("/watch?prefix=p%2F&prev=true&max-age=10000ms");
    expect(resumedFrom(nodes)).to.deep.equal(["5"]);
  });

  for (const [options, query] of [
    [{ patienceMs: 5_000 }, ""],
    [{ patienceMs: Number.POSITIVE_INFINITY }, "&max-age=10000ms"],
    [{ patienceMs: 5_000, maxAgeMs: 4_000 }, "&max-age=4000ms"],
    [{ maxAgeMs: Number.POSITIVE_INFINITY }, ""],
  ] as const) {
    it(`requests ${query || "no max-age"} with ${Object.entries(options).join(" and ")}`, async () => {
      const { nodes, changes } = await watching([streams((response) => response.write(put("6", "p/a")))], options);
      await take(changes, 1);
      expect(nodes[0]?.requests[0]?.path).to.equal(`/watch?prefix=p%2F${query}`);
    });
  }

  it("resumes in the middle of a command, and yields nothing twice", async () => {
    const { nodes, changes } = await watching([
      streams(
        (response) => response.write(put("6", "p/a") + put("7.1", "p/b"), () => response.destroy()),
        (response) =>
          response.write(put("7.1", "p/b") + put("7.2", "p/c") + put("7", "p/d") + put("6", "p/a") + put("8", "p/e")),
      ),
    ]);
    const ids = (await take(changes, 5)).map(({ id }) => id);
    expect(ids).to.deep.equal(["6", "7.1", "7.2", "7", "8"]);
    expect(resumedFrom(nodes)).to.deep.equal([undefined, "7.1"]);
  });

  it("discards a truncated event", async () => {
    const { nodes, changes } = await watching([
      streams(
        (response) => response.write(`${put("6", "p/a")}id: 7\nevent: put\ndata: {`, () => response.destroy()),
        (response) => response.write(put("7", "p/b")),
      ),
    ]);
    expect((await take(changes, 2)).map(({ id }) => id)).to.deep.equal(["6", "7"]);
    expect(resumedFrom(nodes)).to.deep.equal([undefined, "6"]);
  });

  it("resumes from the node's start revision, even if no event has arrived", async () => {
    const { nodes, changes } = await watching([
      streams(
        (response) => response.destroy(),
        (response) => response.write(put("6", "p/a")),
      ),
    ]);
    await take(changes, 1);
    expect(resumedFrom(nodes)).to.deep.equal([undefined, "5"]);
  });

  it("resumes from the progress events of a quiet stream", async () => {
    const { nodes, changes } = await watching([
      streams(
        (response) => response.write(": alive\nid: 90\n\n", () => response.destroy()),
        (response) => response.write(put("91", "p/a")),
      ),
    ]);
    await take(changes, 1);
    expect(resumedFrom(nodes)).to.deep.equal([undefined, "90"]);
  });

  it("reconnects for the rest after it lagged", async () => {
    const lagged = 'id: 8\nevent: lagged\ndata: {"resume":8}\n\n';
    const { nodes, changes } = await watching([
      streams(
        (response) => response.end(put("6", "p/a") + lagged),
        (response) => response.write(put("9", "p/b")),
      ),
    ]);
    expect((await take(changes, 2)).map(({ id }) => id)).to.deep.equal(["6", "9"]);
    expect(resumedFrom(nodes)).to.deep.equal([undefined, "8"]);
  });

  it("continues on another node when one is shutting down or gone", async () => {
    const { nodes, changes } = await watching([
      (_, response) => problem(response, 503, "SHUTTING_DOWN", "not-applied"),
      streams((response) => response.write(put("6", "p/a"))),
    ]);
    expect(await take(changes, 1)).to.have.length(1);
    expect(nodes[1]?.requests).to.have.length(1);
  });

  it("fails when what comes next is compacted", async () => {
    const { nodes, changes } = await watching([(_, response) => problem(response, 410, "COMPACTED", "not-applied")], {
      since: 1,
    });
    expect(await failureOf(changes))
      .to.be.instanceOf(BalsaError)
      .and.include({ code: "COMPACTED" });
    expect(nodes[0]?.requests).to.have.length(1);
  });

  it("fails when no node serves it within its timeout, and when its client is closed", async () => {
    const client = new BalsaClient({ endpoints: [await unusedEndpoint()], timeoutMs: 50 });
    open.push(client);
    const impatient = client.watch({ key: "a" }, { patienceMs: 60 });
    expect(await failureOf(impatient))
      .to.be.instanceOf(BalsaError)
      .and.include({ code: "UNREACHABLE" });
    const deferrable = failureOf(client.watch({ key: "a" }));
    client.close();
    expect(await deferrable).to.be.instanceOf(BalsaError);
  });

  it("ends with the reason of its signal, and its connection with it", async () => {
    let closed = false;
    const cancellation = new AbortController();
    const { changes } = await watching(
      [
        (_, response) => {
          response.on("close", () => {
            closed = true;
          });
          begin(response).write(put("6", "p/a"));
        },
      ],
      { signal: cancellation.signal },
    );
    await take(changes, 1);
    const reason = new Error("enough");
    const rest = failureOf(changes);
    cancellation.abort(reason);
    expect(await rest).to.equal(reason);
    await untilTrue("the end of the stream", () => closed);
  });
});

describe("a watch with a full buffer", () => {
  it("shows its position to a node every 20 s, also while it is not read, and loses nothing", async () => {
    const processes = await SimulatedProcesses.start(Date.UTC(2030, 0));
    try {
      const { client, requests } = processes.add();
      const watches = (): number => requests.filter((each) => /^GET .*watch/.test(each)).length;
      const changes = client.watch({ prefix: "p/" });
      await changes.started;
      const keys = Array.from({ length: 48 }, (_, at) => `p/${at}`);
      for (const key of keys) await client.put(key, "x".repeat(100_000));
      await processes.clock.advance(45_000);
      expect(watches(), "while it is not read").to.equal(3);
      const seen: unknown[] = [];
      const take = async (): Promise<unknown> => seen.push((await changes.next()).value?.revision);
      for (let round = 0; round < 5; round++) {
        await take();
        await processes.clock.advance(10_000);
      }
      expect(watches()).to.equal(5);
      while (seen.length < keys.length) await Promise.all([take(), processes.clock.advance(100)]);
      expect(seen).to.deep.equal(keys.map((_, at) => Number(seen[0]) + at));
    } finally {
      await processes.close();
    }
  });
});

describe("the reader of event streams", () => {
  it("joins data, keeps the last id and ignores comments and fields that it does not know", () => {
    const reader = new EventStreamReader();
    const lines = [": hello", "id:4", "data: a", "data:b", "event: put", "retry: 5", "", "data", "", ""];
    const events = reader.read(Buffer.from(`${lines.join("\n")}\n`));
    expect(events).to.deep.equal([
      { id: "4", event: "put", data: "a\nb" },
      { id: "4", event: "", data: "" },
      { id: "4", event: "", data: undefined },
    ]);
  });

  it("reads the same events wherever the chunks end, also within a character or a CRLF", () => {
    const bytes = Buffer.from("data: ä€😀\r\n\r\ndata: \ufeffb\n\ndata: unterminated");
    for (let size = 1; size <= bytes.length; size++) {
      const reader = new EventStreamReader();
      const events = [];
      for (let at = 0; at < bytes.length; at += size) events.push(...reader.read(bytes.subarray(at, at + size)));
      expect(events.map(({ data }) => data)).to.deep.equal(["ä€😀", "\ufeffb"]);
    }
  });
});
