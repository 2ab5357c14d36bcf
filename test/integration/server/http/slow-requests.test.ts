import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, it } from "mocha";
import type { Propose } from "../../../../src/actors/protocol/ingress-raft.ts";
import { SlowRequests } from "../../../../src/server/http/exchange/slow-requests.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { RawConnection, sendRequest } from "../../../support/server/client.ts";
import { describeEachMode } from "../../../support/server/connection-modes.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { until, untilTrue } from "../../../support/until.ts";

const slowMs = 40;

describeEachMode("http: slow requests", () => {
  const useFakeClock = fakeClocks();
  let node: FakeNode;

  afterEach(() => node.stop());

  it("are logged with their stages once they complete", async () => {
    node = await FakeNode.start({ slowRequestMs: slowMs });
    const clock = useFakeClock();
    let held: Propose | undefined;
    node.onMessage = (message) => {
      if (message.kind === "propose") held = message;
      return message.kind === "propose";
    };
    const slow = sendRequest(node.port, "PUT", "/key/a", { body: "1" });
    await untilTrue("a request held", () => held !== undefined);
    clock.tick(slowMs);
    if (held === undefined) throw new Error("nothing was proposed");
    node.toIngress({ kind: "proposalAccepted", proposalId: held.proposalId, term: node.term });
    // Raft's messages are processed in order, so the acceptance has arrived when this read completes.
    await sendRequest(node.port, "GET", "/key/b");
    clock.tick(2 * slowMs);
    node.applyNow(held);
    expect((await slow).status).to.equal(204);
    const [line, ...more] = node.logged;
    expect(more).to.deep.equal([]);
    expect(line?.level).to.equal("warn");
    expect(line?.message).to.match(/^PUT \/key\/… was answered 204 after \d+ ms$/);
    expect(line?.fields).to.include({ method: "PUT", target: "/key/…", status: 204, client: "127.0.0.1" });
    const stages = { receiveMs: 0, queueMs: 0, raftMs: slowMs, applyMs: 2 * slowMs, answerMs: 0 };
    expect(line?.fields).to.include({ ...stages, totalMs: 3 * slowMs });
  });

  it("are logged as queued when no leader accepted them", async () => {
    node = await FakeNode.start({ slowRequestMs: slowMs }, (fresh) => {
      fresh.leaderId = null;
    });
    const rejected = await sendRequest(node.port, "GET", "/key/a", { headers: { "balsa-timeout": `${2 * slowMs}ms` } });
    expect(rejected.status).to.equal(503);
    expect(node.logged[0]?.message).to.match(/^GET \/key\/… was answered 503/);
    expect(node.logged[0]?.fields).to.include.keys("receiveMs", "queueMs");
    expect(node.logged[0]?.fields).not.to.include.keys("raftMs");
  });

  it("are logged when their client gave up", async () => {
    node = await FakeNode.start({ slowRequestMs: slowMs }, (fresh) => {
      fresh.leaderId = null;
    });
    const clock = useFakeClock();
    const client = new RawConnection(node.port);
    client.socket.write("PUT /key/b HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n1");
    await until("the write waits", async () => {
      const { body } = await sendRequest(node.port, "GET", "/metrics");
      return /^balsa_pending_requests 1$/m.exec(body.toString()) ?? undefined;
    });
    clock.tick(3 * slowMs);
    client.reset();
    await untilTrue("a line", () => node.logged.length > 0);
    const lines = node.logged.map(({ message }) => message);
    expect(lines).to.deep.equal([`PUT /key/… was abandoned by its client after ${3 * slowMs} ms`]);
  });

  it("are not logged when the option is off", async () => {
    node = await FakeNode.start({ slowRequestMs: 0 }, (fresh) => {
      fresh.leaderId = null;
    });
    await sendRequest(node.port, "GET", "/key/a", { headers: { "balsa-timeout": `${2 * slowMs}ms` } });
    expect(node.logged).to.deep.equal([]);
  });
});

describeEachMode("http: very many slow requests", () => {
  let lines: string[];
  let slow: SlowRequests;

  beforeEach(() => {
    lines = [];
    slow = new SlowRequests(10, (message) => lines.push(message));
  });

  function response(count: number, nowMs: number): void {
    for (let at = 0; at < count; at++) {
      const request = new IncomingMessage(new Socket());
      request.method = "GET";
      request.url = `/key/${"a".repeat(300)}`;
      const exchange = {
        request,
        startedAtMs: nowMs - 20,
        receivedAtMs: undefined,
        ticket: undefined,
        milestones: null,
      };
      slow.onResponded(exchange, 200, nowMs);
    }
  }

  it("are logged ten a second, then counted, even if no other follows", () => {
    response(25, 5_000);
    expect(lines).to.have.length(10);
    response(1, 6_500);
    expect(lines.slice(10)).to.have.length(2);
    expect(lines[10]).to.equal("15 more requests took over 10 ms");
    response(12, 6_600);
    slow.sweep(6_700);
    expect(lines).to.have.length(21);
    slow.sweep(7_600);
    expect(lines[21]).to.equal("3 more requests took over 10 ms");
    slow.sweep(9_000);
    expect(lines).to.have.length(22);
  });

  it("show no more of a target than its beginning", () => {
    response(1, 5_000);
    expect(lines[0]).to.have.length.below(260);
  });
});
