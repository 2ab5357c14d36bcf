import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { afterRevision } from "../../../../src/kv/rows/keys.ts";
import { rangeOfPrefix } from "../../../../src/kv/transaction.ts";
import { EventStream } from "../../../../src/server/http/watch/event.ts";
import { onHalfClose } from "../../../../src/server/http/watch/watches.ts";
import { Backlogs } from "../../../../src/server/service/watch/backlogs.ts";
import { HalfClosed } from "../../../../src/server/service/watch/half-closed.ts";
import { Watcher } from "../../../../src/server/service/watch/watcher.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";
import { problemOf, RawConnection, sendRequest } from "../../../support/server/client.ts";
import { describeEachMode } from "../../../support/server/connection-modes.ts";
import { FakeNode } from "../../../support/server/fake-node.ts";
import { SinkDouble } from "../../../support/server/watch-double.ts";
import { until, untilTrue } from "../../../support/until.ts";

describe("a watch whose client has half-closed the connection", () => {
  const backlogs = new Backlogs({ bytesMax: 1000, totalBytesMax: 1000 });
  let written: Watcher[];
  let failures: unknown[];
  let halfClosed: HalfClosed;

  beforeEach(() => {
    written = [];
    failures = [];
    halfClosed = new HalfClosed(
      (watcher) => {
        written.push(watcher);
        watcher.keepAlive(null);
      },
      (cause) => void failures.push(cause),
    );
  });

  afterEach(() => expect(failures).to.deep.equal([]));

  function watch(sink = new SinkDouble()): Watcher {
    const request = {
      ranges: [{ key: null, range: rangeOfPrefix(Buffer.of()) }],
      after: null,
      maxAgeMs: Number.POSITIVE_INFINITY,
    };
    return new Watcher(request, afterRevision(1), new EventStream(sink, false), backlogs, { events: 0, lagged: 0 });
  }

  const socketDouble = (readableEnded = false): Socket =>
    Object.assign(new EventEmitter(), { readableEnded }) as Socket;
  const follow = (watcher: Watcher, socket: Socket): void => onHalfClose(socket, () => halfClosed.add(watcher));
  const writesTo = (watcher: Watcher): number => written.filter((one) => one === watcher).length;

  it("is written to until that fails", async () => {
    const [gone, reading, open] = [watch(), watch(), watch()];
    const sockets = [gone, reading, open].map((watcher) => {
      const socket = socketDouble();
      follow(watcher, socket);
      return socket;
    });
    for (const socket of sockets.slice(0, 2)) socket.emit("end");
    await untilTrue("both are written to twice", () => writesTo(gone) >= 2 && writesTo(reading) >= 2);
    gone.close();
    const writes = writesTo(gone);
    const before = writesTo(reading);
    await untilTrue("the other one is written to", () => writesTo(reading) >= before + 2);
    expect([writesTo(gone), writesTo(open)]).to.deep.equal([writes, 0]);
    reading.close();
  });

  it("is also probed when it starts after the half-close", async () => {
    const watcher = watch();
    follow(watcher, socketDouble(true));
    await untilTrue("it is written to twice", () => writesTo(watcher) >= 2);
    watcher.close();
  });

  it("gets no more writes while earlier ones are unread", async () => {
    const sink = new SinkDouble();
    sink.stalled = true;
    const [stalled, other] = [watch(sink), watch()];
    stalled.keepAlive(null);
    for (const watcher of [stalled, other]) follow(watcher, socketDouble(true));
    await untilTrue("the other one is written to", () => writesTo(other) >= 2);
    expect(writesTo(stalled)).to.equal(0);
    sink.drain();
    await untilTrue("it is written to", () => writesTo(stalled) >= 1);
    for (const watcher of [stalled, other]) watcher.close();
  });

  it("is tracked in order of closing, until it ends", async () => {
    const [first, second, third] = [watch(), watch(), watch()];
    expect(halfClosed.oldest()).to.equal(undefined);
    const sockets = [third, second, first].map((watcher) => {
      const socket = socketDouble();
      follow(watcher, socket);
      return socket;
    });
    for (const socket of sockets.toReversed()) socket.emit("end");
    for (const watcher of [first, second, third]) {
      expect(halfClosed.oldest()).to.equal(watcher);
      watcher.close();
    }
    expect(halfClosed.oldest()).to.equal(undefined);
  });

  it("adds one listener per connection, however many requests it carried", () => {
    const socket = socketDouble();
    for (let count = 0; count < 16; count++) follow(watch(), socket);
    expect(socket.listenerCount("end")).to.equal(1);
  });
});

describeEachMode("GET /watch: the client closes", () => {
  const useFakeClock = fakeClocks();
  let node: FakeNode;

  beforeEach(async () => {
    node = await FakeNode.start({ watchesMax: 1 });
  });

  afterEach(async () => {
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  async function watch(): Promise<RawConnection> {
    const connection = new RawConnection(node.port);
    connection.socket.write("GET /watch?key=a&since=0 HTTP/1.1\r\nHost: localhost\r\n\r\n");
    await connection.until("id: 0\n\n");
    return connection;
  }

  const closings: readonly (readonly [how: string, close: (connection: RawConnection) => void])[] = [
    ["with a reset", (connection) => connection.reset()],
    ["without one", ({ socket }) => void socket.destroy()],
    [
      "one half after the other",
      ({ socket }) => {
        socket.end();
        socket.once("data", () => socket.destroy());
      },
    ],
  ];

  for (const [how, close] of closings) {
    it(`is released before the next progress event: ${how}`, async () => {
      // Regular progress events never fire. The pauses of `HalfClosed` stay real: they use `node:timers/promises`.
      useFakeClock();
      const connection = await watch();
      expect(problemOf(await sendRequest(node.port, "GET", "/watch?key=a")).code).to.equal("OVERLOADED");
      close(connection);
      await until("the watch is forgotten", async () => {
        const { body } = await sendRequest(node.port, "GET", "/metrics");
        return /^balsa_watchers 0$/m.exec(body.toString()) ?? undefined;
      });
    });
  }

  for (const [target, body] of [
    ["GET /watch?key=a", ""],
    ["POST /watch", '{"ranges":[{"key":"a"}]}'],
    ["POST /channel", '{"keys":["a"]}'],
  ] as const) {
    it(`gives up the connection of a watch beyond the limit, so that other requests get one: ${target}`, async () => {
      const served = await watch();
      const rejected = new RawConnection(node.port);
      rejected.socket.write(`${target} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
      await rejected.until("OVERLOADED");
      expect(rejected.received).to.include("Connection: close");
      await rejected.closed();
      served.socket.destroy();
    });
  }

  it("shares the limit with subscriptions to channels", async () => {
    const abandoned = await watch();
    abandoned.socket.end();
    await abandoned.until("event: progress", 4);
    const subscription = new RawConnection(node.port);
    subscription.socket.write('POST /channel HTTP/1.1\r\nHost: localhost\r\nContent-Length: 14\r\n\r\n{"keys":["a"]}');
    await subscription.until("event: open");
    await abandoned.closed();
    expect(problemOf(await sendRequest(node.port, "GET", "/watch?key=a")).code).to.equal("OVERLOADED");
    subscription.reset();
    await until("the slot is free", async () => {
      const next = new RawConnection(node.port);
      next.socket.write("GET /watch?key=a&since=0 HTTP/1.1\r\nHost: localhost\r\n\r\n");
      await next.until("\r\n");
      next.socket.destroy();
      return next.received.startsWith("HTTP/1.1 200") || undefined;
    });
  });

  it("continues for a client that half-closes and keeps reading, until its slot is needed", async () => {
    const reading = await watch();
    reading.socket.end();
    await reading.until("event: progress", 4);
    const next = await watch();
    expect((await reading.closed()).endsWith("0\r\n\r\n"), "the last chunk").to.equal(true);
    expect(problemOf(await sendRequest(node.port, "GET", "/watch?key=a")).code).to.equal("OVERLOADED");
    next.socket.destroy();
  });
});
