import { connect } from "node:net";
import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { Random } from "../../../scripts/stage/random.ts";
import type { Propose } from "../../../src/actors/protocol/ingress-raft.ts";
import { sendRequest } from "../../support/server/client.ts";
import { FakeNode } from "../../support/server/fake-node.ts";
import { fuzzSeed } from "./random.ts";

const connections = Number(process.env["BALSA_FUZZ_CASES"] ?? 60);
const read = "GET /key/none?level=stale HTTP/1.1\r\nHost: localhost\r\n\r\n";

/** A node that holds writes until the test releases them. */
class SlowNode {
  readonly node: FakeNode;
  /** While false, each write completes at once. */
  isSlow = true;
  readonly #held: Propose[] = [];

  constructor(node: FakeNode) {
    this.node = node;
    node.onMessage = (message) => {
      if (!this.isSlow || message.kind !== "propose") return false;
      this.#held.push(message);
      return true;
    };
  }

  response(): void {
    for (const proposal of this.#held.splice(0)) this.node.acceptAndApply(proposal);
  }
}

/** No two parts of a value are alike, so swapped parts are detected. */
function valueOf(random: Random): string {
  const parts = Array.from({ length: random.pick([0, 1, 20, 400, 4000]) }, (_, at) => at.toString(36));
  return parts.join(" ");
}

/**
 * Sends the first request, then the others in randomly split chunks. Usually the server reads a chunk before the next
 * is sent. Responses may arrive meanwhile.
 */
async function sendInPieces(slow: SlowNode, [first = "", ...others]: string[], random: Random): Promise<string> {
  const { port } = slow.node;
  const socket = connect({ port, host: "127.0.0.1", noDelay: true });
  let received = "";
  socket.on("data", (bytes: Buffer) => {
    received += bytes.toString("latin1");
  });
  const closed = new Promise((resolve) => {
    socket.on("close", resolve);
  });
  slow.isSlow = true;
  socket.write(first);
  await sendRequest(port, "GET", "/livez");
  const text = others.join("");
  for (let at = 0; at < text.length;) {
    const end = at + 1 + random.below(random.pick([10, 300, 20_000]));
    socket.write(text.slice(at, end));
    at = end;
    if (random.below(3) > 0) await sendRequest(port, "GET", "/livez");
    if (random.below(4) === 0) slow.response();
  }
  slow.isSlow = false;
  slow.response();
  socket.end();
  await closed;
  return received;
}

describe(`pipelined requests (BALSA_FUZZ_SEED=${fuzzSeed})`, () => {
  let slow: SlowNode;

  before(async () => {
    slow = new SlowNode(await FakeNode.start());
    slow.node.markFresh();
  });

  after(() => slow.node.stop());

  it("all get a response, and each value has its own bytes in order", async () => {
    const random = new Random(fuzzSeed);
    for (let count = 0; count < connections; count++) {
      const values = new Map<string, string>();
      const requests = Array.from({ length: 1 + random.below(random.pick([3, 60])) }, (_, at) => {
        // Mixing reads with writes makes later requests wait.
        if (random.below(6) === 0) return read;
        const [path, value] = [`/key/${count}-${at}`, valueOf(random)];
        values.set(path, value);
        return `PUT ${path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${value.length}\r\n\r\n${value}`;
      });
      const responses = await sendInPieces(slow, requests, random);
      const expected = requests.map((request) => `HTTP/1.1 ${request === read ? 404 : 204}`);
      expect(responses.match(/HTTP\/1\.1 \d+/g), `connection ${count}`).to.deep.equal(expected);
      for (const [path, value] of values) {
        const { body } = await sendRequest(slow.node.port, "GET", `${path}?level=stale`);
        expect(body.toString(), path).to.equal(value);
      }
    }
  }).timeout(60_000);
});
