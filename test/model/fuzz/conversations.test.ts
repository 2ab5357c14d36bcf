import { connect, Socket } from "node:net";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { Random } from "../../../scripts/stage/random.ts";
import { RequestReader } from "../../../src/server/http/fast-path/request.ts";
import { sendRequest } from "../../support/server/client.ts";
import { baseConfig, FakeNode } from "../../support/server/fake-node.ts";
import { type Conversation, conversation } from "./conversations.ts";
import { fuzzSeed } from "./random.ts";

const cases = Number(process.env["BALSA_FUZZ_CASES"] ?? 400);

const lastResponse = "\r\nConnection: close\r\n";

/** The number of complete responses in `received`, to requests with these methods. */
function completeResponses(received: string, methods: readonly string[]): number {
  const text = received.replaceAll("HTTP/1.1 100 Continue\r\n\r\n", "");
  let at = 0;
  for (const [responses, method] of methods.entries()) {
    const headEnd = text.indexOf("\r\n\r\n", at) + 4;
    if (headEnd < 4) return responses;
    const length = /\r\nContent-Length: (\d+)/.exec(text.slice(at, headEnd))?.[1] ?? 0;
    at = headEnd + (method === "HEAD" ? 0 : Number(length));
    if (at > text.length) return responses;
  }
  return methods.length;
}

/** Removes the time-dependent parts of responses. */
function withoutTimes(responses: string): string {
  return responses.replaceAll(/(Date|Balsa-Age-Ms): [^\r]*/g, "$1");
}

/**
 * Sends each step after the previous one's responses, and returns everything received. `cutAt` returns the number of
 * bytes of a step that the server reads before the rest is sent; 0 sends the step in one piece.
 */
async function talk(port: number, { steps, rest }: Conversation, cutAt: (step: number) => number): Promise<string> {
  let received = "";
  const socket = connect({ port, host: "127.0.0.1", noDelay: true });
  const closed = new Promise<void>((resolve) => {
    socket.on("close", () => resolve());
  });
  let look = (): void => undefined;
  socket.on("data", (bytes: Buffer) => {
    received += bytes.toString("latin1");
    look();
  });
  // A server that has rejected may close while the client still sends.
  socket.on("error", () => undefined);
  const requested: string[] = [];
  for (const [step, { bytes, methods }] of steps.entries()) {
    const cut = cutAt(step);
    if (cut > 0) {
      socket.write(bytes.subarray(0, cut));
      // The server reads these bytes before it responds to the later request.
      await sendRequest(port, "GET", "/livez");
    }
    if (!socket.writable) break;
    requested.push(...methods);
    const responded = new Promise<void>((resolve) => {
      look = () => {
        if (completeResponses(received, requested) === requested.length) resolve();
      };
    });
    socket.write(bytes.subarray(cut));
    look();
    await Promise.race([responded, closed]);
    // A response may come before the last bytes are read.
    if (cut > 0) await sendRequest(port, "GET", "/livez");
    if (received.includes(lastResponse)) break;
  }
  // Whether a server reads anything after its last response depends on timing.
  socket.end(received.includes(lastResponse) ? "" : rest);
  await closed;
  return withoutTimes(received);
}

describe(`conversations on the fast path and with node:http (BALSA_FUZZ_SEED=${fuzzSeed})`, () => {
  let [fast, plain]: FakeNode[] = [];

  before(async () => {
    [fast, plain] = await Promise.all([0, 1].map(() => FakeNode.start()));
    fast?.markFresh();
    plain?.markFresh();
  });

  after(() => Promise.all([fast?.stop(), plain?.stop()]));

  it("get the same responses, and leave the same state", async () => {
    if (fast === undefined || plain === undefined) throw new Error("not started");
    const random = new Random(fuzzSeed);
    const reader = new RequestReader(new Socket(), baseConfig.headerBytesMax);
    let [steps, taken] = [0, 0];
    for (let count = 1; count <= cases; count++) {
      const logged = conversation(random);
      const cuts = logged.steps.map(({ bytes }) => (random.below(8) > 0 ? 0 : random.below(bytes.length)));
      const [responses, expected] = await Promise.all([
        talk(fast.port, logged, (step) => cuts[step] ?? 0),
        // An incomplete request goes to node:http, and so does its connection.
        talk(plain.port, logged, (step) => (step === 0 ? 1 : 0)),
      ]);
      const words = [...logged.steps.map(({ bytes }) => bytes), logged.rest].map((bytes) => bytes.toString("latin1"));
      expect(responses, `conversation ${count}: ${JSON.stringify(words)}`).to.equal(expected);
      steps += logged.steps.length;
      taken += logged.steps.filter(({ bytes }) => reader.read(bytes) !== undefined).length;
    }
    expect(taken / steps, "share of steps that the lane takes").to.be.above(0.3);
    const [left, right] = await Promise.all([fast, plain].map(({ port }) => sendRequest(port, "GET", "/keys?prefix=")));
    expect(left?.body.toString()).to.equal(right?.body.toString());
  }).timeout(60_000);
});
