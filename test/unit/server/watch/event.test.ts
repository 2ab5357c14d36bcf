import { expect } from "chai";
import { EventSource } from "eventsource";
import { describe, it } from "mocha";
import {
  EventStream,
  encodeLagged,
  encodeProgress,
  encodeStreamStart,
} from "../../../../src/server/http/watch/event.ts";
import { SinkDouble } from "../../../support/server/watch-double.ts";

/**
 * Reads a stream as Balsa's first clients do: they skip an id that is not above the last one, only advance the position
 * for a block without data, and fail the watch on an event of any kind but these three.
 */
function followAsFirstClients(text: string, since: number): { readonly position: number; readonly failure: string } {
  let position = since;
  let id = "";
  for (const block of text.split("\n\n").slice(0, -1)) {
    const field = (name: string): string | undefined => new RegExp(`^${name}: (.*)$`, "m").exec(block)?.[1];
    id = field("id") ?? id;
    if (!(Number(id) > position)) continue;
    position = Number(id);
    const event = field("event") ?? "";
    if (field("data") === undefined || ["put", "delete", "lagged"].includes(event)) continue;
    return { position, failure: event };
  }
  return { position, failure: "" };
}

function textOf(...pieces: readonly Buffer[]): string {
  return Buffer.concat(pieces).toString();
}

describe("http: the stream of a watch", () => {
  it("is drained by its last write's callback, although Bun still counts that write then", () => {
    const callbacks: (() => void)[] = [];
    const write = (_: Uint8Array, onFlushed: () => void): number => callbacks.push(onFlushed);
    const stream = new EventStream(Object.assign(new SinkDouble(), { writableLength: 36, write }), false);
    const backlogs: number[] = [];
    stream.onDrained = () => backlogs.push(stream.backlog);
    stream.sendCreated(1);
    stream.sendProgress(2);
    callbacks[0]?.();
    expect([stream.backlog, backlogs]).to.deep.equal([36, []]);
    callbacks[1]?.();
    expect(backlogs).to.deep.equal([0]);
  });
});

describe("http: progress events in a watch", () => {
  it("advance the first clients, which do not know that event", () => {
    const text = textOf(encodeStreamStart(5), encodeProgress(5), encodeProgress(9));
    expect(followAsFirstClients(text, 5)).to.deep.equal({ position: 9, failure: "" });
    expect(followAsFirstClients(text, 3)).to.deep.equal({ position: 9, failure: "" });
    expect(followAsFirstClients(text + textOf(encodeLagged(11)), 5)).to.deep.equal({ position: 11, failure: "" });
    // Such a client would not survive the event by itself.
    const [, event = ""] = textOf(encodeProgress(9)).split("\n\n");
    expect(followAsFirstClients(`${event}\n\n`, 5).failure).to.equal("progress");
  });

  it("tell the package eventsource from where to resume", async () => {
    const resumedFrom = await new Promise((resolve) => {
      const responses = [`retry: 5\n${textOf(encodeProgress(5), encodeProgress(9))}`];
      const source = new EventSource("http://localhost/watch", {
        fetch: (_, { headers }) => {
          const text = responses.pop();
          if (text === undefined) {
            source.close();
            resolve(headers["Last-Event-ID"]);
          }
          return Promise.resolve(new Response(text ?? "", { headers: { "Content-Type": "text/event-stream" } }));
        },
      });
    });
    expect(resumedFrom).to.equal("9");
  });

  it("carry no position in the middle of a command", () => {
    expect(encodeProgress(null).toString()).to.equal(":\n\n");
  });
});
