import { expect } from "chai";
import { afterEach, beforeEach, it } from "mocha";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { exchangeRaw, problemOf, RawConnection, sendRequest } from "../../../support/server/client.ts";
import { describeEachMode } from "../../../support/server/connection-modes.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { ignoringStalls } from "../../../support/server/ignoring-stalls.ts";
import { HistoryDouble } from "../../../support/server/watch-double.ts";
import { untilTrue } from "../../../support/until.ts";

describeEachMode("GET /watch", () => {
  const useFakeClock = fakeClocks();
  let history: HistoryDouble;
  let node: FakeNode;
  const open: RawConnection[] = [];

  async function start(corsOrigins: readonly string[] = []): Promise<void> {
    history = new HistoryDouble();
    node = await FakeNode.start({ corsOrigins }, ({ view }) => {
      Object.assign(view, { readView: () => history.backend.view()?.readView(), revision: () => history.revision });
    });
  }

  beforeEach(async () => {
    await start();
  });

  afterEach(async () => {
    for (const { socket } of open.splice(0)) socket.destroy();
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  function watch(query: string, fields: readonly string[] = [], version = "1.1"): RawConnection {
    const connection = new RawConnection(node.port);
    open.push(connection);
    const lines = [`GET /watch?${query} HTTP/${version}`, `Host: 127.0.0.1:${node.port}`, ...fields, "", ""];
    connection.socket.write(lines.join("\r\n"));
    return connection;
  }

  function command(...pairs: readonly (readonly [key: string, value: string | null])[]): void {
    history.command(...pairs);
    node.toIngressFromStore({ kind: "batchApplied", appliedIndex: 0, appliedTerm: 1, revision: 0, results: [] });
  }

  it("tells the store at once to report every change, even on an idle node", async () => {
    expect(node.counters.get("stateAwaited")).to.equal(0);
    await watch("key=a").until("\r\n\r\n");
    expect(node.counters.get("stateAwaited")).to.equal(1);
  });

  it("takes changes from the store's notice, and asks for them only while a watch is open", async () => {
    expect(node.counters.get("stateWatched")).to.equal(0);
    const connection = watch("key=a");
    await connection.until("\r\n\r\n");
    expect(node.counters.get("stateWatched")).to.equal(1);
    history.command(["a", "1"]);
    const applied = { kind: "batchApplied", appliedIndex: 0, appliedTerm: 1, revision: 1, results: [] } as const;
    node.toIngressFromStore({ ...applied, changes: history.reportAfter(0) });
    await connection.until('id: 1\nevent: put\ndata: {"key":"a","value":"1"');
    expect(history.reads).to.equal(0);
    connection.socket.destroy();
    await untilTrue("the store is told", () => {
      node.toIngressFromStore(applied);
      return node.counters.get("stateWatched") === 0;
    });
  });

  it("streams changes as events, with what an EventSource needs", async () => {
    command(["a", "1"]);
    const connection = watch("key=a");
    const head = await connection.until("id: 1\n\n");
    expect(head).to.match(/^HTTP\/1\.1 200 OK\r\n/);
    expect(head).to.include("Content-Type: text/event-stream; charset=utf-8\r\n");
    expect(head).to.include("Balsa-Revision: 1\r\n");
    command(["a", "2"]);
    command(["b", "2"]);
    command(["a", null]);
    const text = await connection.until("event: delete");
    expect(text).to.include(
      'id: 2\nevent: put\ndata: {"key":"a","value":"2","createRevision":1,"modRevision":2,"version":2,"lease":null}\n\n',
    );
    await connection.until("}\n\n", 2);
    expect(connection.received).to.include('id: 4\nevent: delete\ndata: {"key":"a","modRevision":4}\n\n');
    expect(connection.received).not.to.include('"b"');
  });

  it("streams several ranges of a POST, from the history and live, and each change once", async () => {
    command(["a/1", "1"], ["b", "1"], ["c", "1"]);
    const body = JSON.stringify({ ranges: [{ prefix: "a/" }, { key: "a/1" }, { key: "c" }, { prefix: "a/" }] });
    const connection = new RawConnection(node.port);
    open.push(connection);
    const head = `POST /watch?since=0 HTTP/1.1\r\nHost: 127.0.0.1:${node.port}\r\nContent-Length: ${body.length}`;
    connection.socket.write(`${head}\r\n\r\n${body}`);
    await connection.until("id: 1\n");
    command(["a/1", "2"], ["a/2", "2"], ["cc", "2"]);
    const text = await connection.until('"a/2"');
    const events = [...text.matchAll(/id: (\S+)\nevent: put\ndata: \{"key":"(.*?)"/g)].map(([, id, key]) => [id, key]);
    expect(events.join(" ")).to.equal("1.1,a/1 1,c 2.1,a/1 2,a/2");
  });

  it("rejects a POST without ranges, with too many or too long ones, or with a range in its query", async () => {
    const many = (length: number, key: string): object => ({ ranges: Array.from({ length }, () => ({ key })) });
    const bodies = [{}, many(1_001, "a"), many(300, "a".repeat(1_000)), { ranges: [{}] }, { ranges: ["a"] }];
    const requests = [...bodies.map((body) => ["/watch", body] as const), ["/watch?key=a", many(1, "a")] as const];
    for (const [path, body] of requests) {
      const reply = await sendRequest(node.port, "POST", path, { body: JSON.stringify(body) });
      expect(problemOf(reply).code).to.equal("BAD_REQUEST");
    }
  });

  it("starts after every write that any node has acknowledged", async () => {
    node.onMessage = (message) => message.kind === "readIndex";
    const connection = watch("prefix=");
    await untilTrue("a read index asked for", () => node.sentToRaft.some(({ kind }) => kind === "readIndex"));
    command(["a", "1"]);
    const requested = node.sentToRaft.find((message) => message.kind === "readIndex");
    node.counters.set("appliedIndex", 9);
    node.toIngress({
      kind: "readGranted",
      readId: requested?.kind === "readIndex" ? requested.readId : 0,
      readIndex: 9,
    });
    expect(await connection.until("id: 1\n\n")).to.include("Balsa-Revision: 1\r\n");
    expect(connection.received).not.to.include("event: put");
  });

  it("begins after `since` without a leader, and `Last-Event-ID` wins over it", async () => {
    node.onMessage = (message) => message.kind === "readIndex";
    for (const value of ["1", "2", "3"]) command(["a", value], ["b", value]);
    const since = watch("prefix=&since=2");
    await since.until("id: 3\nevent: put");
    expect(since.received).to.include("id: 3.1\n").and.not.include("id: 2.1\n");
    const resumed = watch("prefix=&since=0", ["Last-Event-ID: 2.1"]);
    await resumed.until("id: 3\nevent: put");
    expect(resumed.received).to.include("id: 2\nevent: put").and.not.include("id: 2.1\n");
  });

  it("includes the previous record on request", async () => {
    const connection = watch("key=a&prev=true&since=0");
    command(["a", "1"]);
    command(["a", "2"]);
    await connection.until("id: 2\nevent");
    const events = connection.received.split("\n").filter((line) => line.startsWith('data: {"key"'));
    const [first, second] = events.map((line) => JSON.parse(line.slice(6)));
    expect(first).not.to.have.property("prev");
    expect(second.prev).to.deep.equal({
      ...{ key: "a", value: "1", createRevision: 1, modRevision: 1, version: 1, lease: null },
    });
  });

  it("accepts non-UTF-8 keys in base64", async () => {
    const connection = watch(`startBase64=${encodeURIComponent(Buffer.of(0xc3).toString("base64"))}&since=0`);
    history.command(["x", "1"]);
    const key = Buffer.of(0xff, 0x00);
    history.changes.push({ revision: 2, ordinal: 0, key, record: null, previous: null });
    history.revision = 2;
    command();
    await connection.until('{"keyBase64":"/wA=","modRevision":2}');
    expect(connection.received).not.to.include('"x"');
  });

  it("watches exactly the range given by start, end or both, or by a prefix or key in base64", async () => {
    const requests = ["start=b&end=c", "start=b", "end=c", "prefixBase64=Yg==", "keyBase64=Yg=="];
    const watches = requests.map((query) => watch(`${query}&since=0`));
    for (const key of ["a", "b", "b/1", "c", "z"]) command([key, "1"]);
    const seen = ["b b/1", "b b/1 c z", "a b b/1", "b b/1", "b"];
    for (const [at, connection] of watches.entries()) {
      const keys = seen[at]?.split(" ") ?? [];
      await connection.until("event: put", keys.length);
      await connection.until("}\n\n", keys.length);
      const found = [...connection.received.matchAll(/^data: {"key":"([^"]*)"/gm)].map(([, key]) => key);
      expect([requests[at], found]).to.deep.equal([requests[at], keys]);
    }
  });

  it("waits for Balsa-Min-Revision before it begins", async () => {
    const early = { "balsa-min-revision": "1", "balsa-timeout": "30ms" };
    for (const query of ["key=a", "key=a&since=0"]) {
      const reply = await ignoringStalls(() => sendRequest(node.port, "GET", `/watch?${query}`, { headers: early }));
      expect([query, problemOf(reply).code]).to.deep.equal([query, "TOO_STALE"]);
    }
    const connection = watch("key=a", ["Balsa-Min-Revision: 1"]);
    history.command(["a", "1"]);
    node.counters.set("revisionApplied", 1);
    node.toIngressFromStore({ kind: "batchApplied", appliedIndex: 0, appliedTerm: 1, revision: 1, results: [] });
    expect(await connection.until("id: 1\n\n")).to.include("Balsa-Revision: 1\r\n");
  });

  it("rejects invalid requests with 400", async () => {
    const queries = [
      ...["", "since=1", "key=", "key=a&prefix=b", "prefix=a&end=b", "start=b&end=a", "start=a&end=a", "key=a&since=x"],
      ...["key=a&since=-1", "key=a&keyBase64=YQ==", "keyBase64=*", "key=a&prev=maybe", "key=a&limit=1"],
      `key=${"k".repeat(4097)}`,
    ];
    for (const query of queries) {
      const reply = await sendRequest(node.port, "GET", `/watch?${query}`);
      expect(problemOf(reply).code, query).to.equal("BAD_REQUEST");
    }
    for (const id of ["x", "1.0", "1.2.3", "9007199254740993", "1, 2"]) {
      const reply = await sendRequest(node.port, "GET", "/watch?key=a", { headers: { "Last-Event-ID": id } });
      expect(problemOf(reply).code, id).to.equal("BAD_REQUEST");
    }
    expect((await sendRequest(node.port, "PUT", "/watch?key=a")).status).to.equal(405);
  });

  it("responds with 410 below the compacted revision, and can start exactly at it", async () => {
    for (const value of ["1", "2", "3"]) command(["a", value], ["b", value]);
    history.compactedRevision = 2;
    const since = await sendRequest(node.port, "GET", "/watch?prefix=&since=1");
    expect([since.status, problemOf(since).code]).to.deep.equal([410, "COMPACTED"]);
    const middle = await sendRequest(node.port, "GET", "/watch?prefix=", { headers: { "Last-Event-ID": "2.1" } });
    expect(middle.status).to.equal(410);
    await watch("prefix=&since=2").until("id: 3\nevent");
  });

  it("serves HEAD without a stream, and HTTP/1.0 without chunks", async () => {
    const reply = await sendRequest(node.port, "HEAD", "/watch?key=a");
    expect([reply.status, reply.headers["content-type"]]).to.deep.equal([200, "text/event-stream; charset=utf-8"]);
    expect(reply.body.length).to.equal(0);
    const old = watch("key=a&since=0", [], "1.0");
    command(["a", "1"]);
    const text = await old.until("event: put");
    expect(text).not.to.include("Transfer-Encoding");
  });

  it("names the origin that may read it", async () => {
    await node.stop();
    await start(["http://app.example"]);
    const connection = watch("key=a&since=0", ["Origin: http://app.example"]);
    expect(await connection.until("\n\n")).to.include("Access-Control-Allow-Origin: http://app.example\r\n");
    const rejected = await exchangeRaw(
      node.port,
      `GET /watch?key=a HTTP/1.1\r\nHost: 127.0.0.1:${node.port}\r\nOrigin: http://other.example\r\nConnection: close\r\n\r\n`,
    );
    expect(rejected).to.match(/^HTTP\/1\.1 403 /);
  });

  it("is counted, and released when its client disconnects", async () => {
    const connection = watch("key=a&since=0");
    command(["a", "1"]);
    await connection.until("event: put");
    const metric = async (name: string): Promise<number> => {
      const text = (await sendRequest(node.port, "GET", "/metrics")).body.toString();
      return Number(new RegExp(`^${name} (\\d+)$`, "m").exec(text)?.[1]);
    };
    expect(await metric("balsa_watchers")).to.equal(1);
    expect(await metric("balsa_watch_events_total")).to.equal(1);
    connection.reset();
    let left = 1;
    while (left > 0) left = await metric("balsa_watchers");
  });

  it("delivers every change to a client that has half-closed the connection", async () => {
    const connection = watch("key=a&since=0");
    await connection.until("id: 0\n\n");
    connection.socket.end();
    await connection.until("event: progress", 3);
    command(["a", "1"]);
    command(["a", "2"]);
    await connection.until("event: put", 2);
  });

  it("ends when the node's state is older than the watch allows, and does not start on such a node", async () => {
    node.markFresh();
    const [bounded, plain] = [watch("key=a&since=0&max-age=1h"), watch("key=a&since=0")];
    for (const one of [bounded, plain]) await one.until("id: 0\n\n");
    node.markFresh(3_600_001);
    await bounded.until("0\r\n\r\n");
    expect(plain.received).not.to.contain("0\r\n\r\n");
    expect(problemOf(await sendRequest(node.port, "GET", "/watch?key=a&since=0&max-age=1h")).code).to.equal(
      "TOO_STALE",
    );
    expect((await sendRequest(node.port, "GET", "/watch?key=a&max-age=2s")).status).to.equal(400);
  });

  it("sends progress events well within the watch's maximum age", async () => {
    node.markFresh();
    const clock = useFakeClock();
    const connection = watch("key=a&since=0&max-age=3s");
    await connection.until("event: progress");
    // A watch with a write in flight gets no progress event. Over TLS, a write completes a few event-loop iterations
    // after its bytes are sent.
    await sendRequest(node.port, "GET", "/livez");
    clock.tick(2_999);
    await connection.until("event: progress", 2);
  });

  it("reports the end of the history at once to a watch with a maximum age, and to no other", async () => {
    node.markFresh();
    useFakeClock();
    command(["b", "1"]);
    const [bounded, plain] = [watch("key=a&since=0&max-age=1h"), watch("key=a&since=0")];
    await Promise.all([bounded.until('event: progress\ndata: {"revision":1}'), plain.until("event: progress")]);
    command(["a", "1"]);
    expect(await plain.until("event: put")).not.to.include('{"revision":1}');
  });

  it("ends cleanly when the node stops", async () => {
    const connection = watch("key=a&since=0");
    command(["a", "1"]);
    await connection.until("event: put");
    await node.stop();
    const text = await connection.closed();
    expect(text.endsWith("0\r\n\r\n"), "the last chunk").to.equal(true);
    await start();
  });
});
