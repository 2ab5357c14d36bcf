/**
 * @module
 * When a watch starts and ends, what it buffers, and whether it keeps a program running.
 */

import type { IncomingMessage, ServerResponse } from "node:http";
import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import { NodeTransport } from "../../../src/client/transport/node-transport.ts";
import type { TransportRequest, TransportResponse } from "../../../src/client/transport/transport.ts";
import { type FakeNode, problem, type Respond, startFakeNode, unusedEndpoint } from "../../support/client/fake-node.ts";
import { runProgram, startProgram } from "../../support/client/program.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { livenessResponder, stillRuns } from "../../support/still-runs.ts";
import { until, untilTrue } from "../../support/until.ts";

const open: { close(): unknown }[] = [];

/** Shows what the client has sent, and how far it has read. */
class RecordingTransport extends NodeTransport {
  readonly methods: string[] = [];
  /** The body of the last response. */
  body: IncomingMessage | undefined;

  override async request(requested: TransportRequest): Promise<TransportResponse> {
    this.methods.push(requested.method);
    const response = await super.request(requested);
    this.body = response.chunks as IncomingMessage;
    return response;
  }
}

interface Started {
  readonly node: FakeNode;
  readonly client: BalsaClient;
  readonly transport: RecordingTransport;
}

async function start(respond: Respond): Promise<Started> {
  const node = await startFakeNode(respond);
  const transport = new RecordingTransport();
  const client = new BalsaClient({ endpoints: [node.endpoint], timeoutMs: 2_000 }, transport);
  open.push(client, node);
  return { node, client, transport };
}

function begin(response: ServerResponse, revision = 5): ServerResponse {
  response.writeHead(200, { "content-type": "text/event-stream", "balsa-revision": String(revision) });
  response.flushHeaders();
  return response;
}

function put(revision: number, value = "v"): string {
  const data = { key: "p/a", value, createRevision: 1, modRevision: revision, version: 1, lease: null };
  return `id: ${revision}\nevent: put\ndata: ${JSON.stringify(data)}\n\n`;
}

afterEach(async () => {
  await Promise.all(open.splice(0).map((one) => one.close()));
});

describe("a watch", () => {
  const fakeClock = fakeClocks();

  it("starts when it is called, and reports its start revision", async () => {
    const { node, client } = await start((_, response) => begin(response).write(put(6)));
    const changes = client.watch({ prefix: "p/" });
    expect(await changes.started).to.equal(5);
    await untilTrue("one request", () => node.requests.length === 1);
    expect((await changes.next()).value).to.include({ revision: 6 });
  });

  it("misses no write that its client makes right after the call", async () => {
    let watching: ServerResponse | undefined;
    const { node, client, transport } = await start((requested, response) => {
      if (requested.method === "PUT") {
        response.writeHead(204, { etag: '"6"', "balsa-revision": "6" }).end();
        watching?.write(put(6));
      } else {
        watching = response;
      }
    });
    const clock = fakeClock();
    const changes = client.watch({ prefix: "p/" });
    const written = client.put("p/a", "v");
    const held = await until("the request of the watch", () => watching);
    // A slow node.
    clock.tick(900);
    await new Promise(setImmediate);
    expect(transport.methods).to.deep.equal(["GET"]);
    begin(held);
    await written;
    expect((await changes.next()).value).to.include({ revision: 6 });
    expect(node.requests.map(({ method }) => method)).to.deep.equal(["GET", "PUT"]);
  });

  it("begins after a given revision or change", async () => {
    const { client } = await start((_, response) => begin(response, 8));
    expect(await client.watch({ key: "a" }, { since: 3 }).started).to.equal(3);
    expect(await client.watch({ key: "a" }, { since: "7.2" }).started).to.equal(6);
    expect(await client.watch({ key: "a" }).started).to.equal(8);
  });

  it("leaves a node that is silent for longer than the allowed state age", async () => {
    const { node, client } = await start((requested, response) => {
      begin(response);
      if (requested.headers["last-event-id"] !== undefined) response.write(put(6));
    });
    const changes = client.watch({ prefix: "p/" }, { maxAgeMs: 50 });
    expect((await changes.next()).value).to.include({ revision: 6 });
    expect(node.requests[0]?.path).to.contain("max-age=50ms");
  });

  it("ends by return, before the first next and while one waits", async () => {
    let closed = 0;
    const { client } = await start((_, response) => {
      response.on("close", () => {
        closed += 1;
      });
      begin(response);
    });
    const unread = client.watch({ key: "a" });
    await unread.started;
    await unread.return();
    expect(await unread.next()).to.deep.equal({ done: true, value: undefined });
    const waiting = client.watch({ key: "a" });
    const next = waiting.next();
    await waiting.started;
    await waiting.return();
    expect(await next).to.deep.equal({ done: true, value: undefined });
    await untilTrue("the end of both streams", () => closed === 2);
  });

  it("yields nothing after it has ended, even if more had arrived", async () => {
    const { client } = await start((_, response) => begin(response).write(put(6) + put(7) + put(8)));
    const ended = client.watch({ prefix: "p/" });
    const next = ended.next().then(async ({ value }) => {
      await ended.return();
      return value;
    });
    expect(await next).to.include({ revision: 6 });
    await new Promise((resolve) => setImmediate(resolve)); // Events of the same chunk are buffered by then.
    expect(await ended.next()).to.deep.equal({ done: true, value: undefined });
    const cancellation = new AbortController();
    const aborted = client.watch({ prefix: "p/" }, { signal: cancellation.signal });
    expect((await aborted.next()).value).to.include({ revision: 6 });
    cancellation.abort(new Error("enough"));
    expect(String(await aborted.next().catch((cause: unknown) => cause))).to.equal("Error: enough");
    expect(await aborted.next()).to.deep.equal({ done: true, value: undefined });
  });

  it("fails at next and for callers that await its start, without an unhandled rejection", async () => {
    const { node, client } = await start((_, response) => problem(response, 410, "COMPACTED", "not-applied"));
    const changes = client.watch({ key: "a" }, { since: 1 });
    const failed = await changes.started.catch((cause: unknown) => cause);
    expect(failed).to.be.instanceOf(BalsaError).and.include({ code: "COMPACTED" });
    expect(await changes.next().catch((cause: unknown) => cause)).to.equal(failed);
    expect(await changes.next()).to.deep.equal({ done: true, value: undefined });
    // An unhandled rejection would end the test run here.
    client.watch({ key: "a" }, { since: 1 });
    await untilTrue("two requests", () => node.requests.length === 2);
    await client.get("a").catch(() => undefined);
  });

  it("says that its client was closed", async () => {
    const { client } = await start((_, response) => void begin(response));
    const changes = client.watch({ key: "a" });
    await changes.started;
    const failed = changes.next().catch((cause: unknown) => cause);
    client.close();
    expect(await failed).to.include({ code: "CONNECTION_LOST", message: 'watch({ key: "a" }): this client is closed' });
  });

  it("buffers a bounded amount while it is not read, and loses nothing", async () => {
    const count = 2_000;
    let written = 0;
    const { client, transport } = await start((_, response) => {
      begin(response);
      const write = (): void => {
        while (written < count) {
          written += 1;
          if (!response.write(put(5 + written, "x".repeat(10_000)))) return void response.once("drain", write);
        }
      };
      write();
    });
    const changes = client.watch({ prefix: "p/" });
    await changes.started;
    // Between two event-loop iterations, a client that still reads has consumed everything.
    await new Promise(setImmediate);
    await untilTrue("a connection that is not read", () => transport.body?.socket.isPaused() === true);
    expect(transport.body?.socket.bytesRead).to.be.within(4 * 1024 * 1024, 5 * 1024 * 1024);
    expect(written).to.be.below(count);
    for (let revision = 6; revision <= 5 + count; revision++) {
      expect((await changes.next()).value).to.include({ revision });
    }
  });

  it("skips events of an unknown kind that repeat an earlier id", async () => {
    const quiet = 'id: 9\n\nid: 9\nevent: progress\ndata: {"revision":9}\n\n';
    let streams = 0;
    const { node, client } = await start((_, response) => {
      streams += 1;
      if (streams === 1) begin(response).write(quiet, () => response.destroy());
      else begin(response).write(put(10));
    });
    expect((await client.watch({ prefix: "p/" }).next()).value).to.include({ revision: 10 });
    expect(node.requests.map(({ headers }) => headers["last-event-id"])).to.deep.equal([undefined, "9"]);
  });
});

describe("a program with a watch", () => {
  it("exits when the watch is not read, with or without a node", async () => {
    const { node } = await start((_, response) => begin(response));
    const begun = "const changes = client.watch({ key: 'a' }); await changes.started; console.log('begun');";
    expect(await runProgram(node.endpoint, begun)).to.deep.equal({ code: 0, stdout: "begun\n", stderr: "" });
    const alone = "client.watch({ key: 'a' }); console.log('called');";
    expect(await runProgram(await unusedEndpoint(), alone)).to.include({ code: 0, stdout: "called\n", stderr: "" });
  });

  it("runs as long as it waits for a change", async () => {
    let watching: ServerResponse | undefined;
    const { node } = await start((_, response) => {
      watching = begin(response);
      watching.write(put(6));
    });
    const body = `${livenessResponder}
      for await (const { revision } of client.watch({ key: 'a' })) { console.log(revision); if (revision === 7) break; }`;
    const program = startProgram(node.endpoint, body);
    await untilTrue("the first change", () => program.printed() !== "");
    expect(await stillRuns(program.child)).to.equal(true);
    watching?.write(put(7));
    expect(await program.end).to.deep.equal({ code: 0, stdout: "6\nruns\n7\n", stderr: "" });
  });
});
