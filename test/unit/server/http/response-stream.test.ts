import { EventEmitter } from "node:events";
import { setImmediate } from "node:timers/promises";
import { expect } from "chai";
import { describe, it } from "mocha";
import type { Exchange } from "../../../../src/server/http/exchange/exchange.ts";
import { sendStream } from "../../../../src/server/http/exchange/response-stream.ts";
import { fakeClocks } from "../../../support/fake-clock.ts";

const stallMs = 30_000;

async function* pieces(): AsyncGenerator<Buffer> {
  yield await Promise.resolve(Buffer.alloc(640 * 1024));
}

/** A client that reads nothing until the test lets it. */
class StalledClient extends EventEmitter {
  readonly destroyed = false;
  written = 0;
  resets = 0;
  finished = false;

  write(bytes: Uint8Array): boolean {
    this.written += bytes.length;
    return false;
  }

  get exchange(): Exchange {
    const double = {
      response: this,
      request: { socket: { destroyed: false } },
      sendHeaders: () => undefined,
      finish: () => {
        this.finished = true;
      },
      reset: () => {
        this.resets++;
      },
    };
    return double as unknown as Exchange;
  }
}

describe("a streamed response", () => {
  const useFakeClock = fakeClocks();

  it("continues as long as its client reads, however slowly", async () => {
    const client = new StalledClient();
    const clock = useFakeClock();
    const writing = sendStream(client.exchange, [], pieces(), Number.POSITIVE_INFINITY);
    await setImmediate();
    for (let piece = 0; piece < 10; piece++) {
      expect(client.written).to.equal((piece + 1) * 64 * 1024);
      clock.tick(stallMs - 1);
      client.emit("drain");
      await setImmediate();
    }
    await writing;
    expect(client.written).to.equal(640 * 1024);
    expect([client.finished, client.resets]).to.deep.equal([true, 0]);
  });

  it("is aborted, visibly incomplete, when its client reads nothing for too long", async () => {
    const client = new StalledClient();
    const clock = useFakeClock();
    const writing = sendStream(client.exchange, [], pieces(), Number.POSITIVE_INFINITY);
    await setImmediate();
    clock.tick(stallMs - 1);
    expect(await Promise.race([writing, setImmediate("waits")])).to.equal("waits");
    clock.tick(1);
    await writing;
    expect(client.written).to.be.below(640 * 1024);
    expect([client.finished, client.resets]).to.deep.equal([false, 1]);
    expect(client.listenerCount("drain") + client.listenerCount("close")).to.equal(0);
  });
});
