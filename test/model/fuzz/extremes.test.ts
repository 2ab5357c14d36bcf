/**
 * @module
 * The smallest and largest numbers in every numeric field of a write. Every node executes what the log accepts, so one
 * request that the state cannot hold would stop them all.
 */

import { expect } from "chai";
import { after, before, describe, it } from "mocha";
import { type SendOptions, sendRequest } from "../../support/server/client.ts";
import { FakeNode } from "../../support/server/fake-node.ts";

const numbers: readonly string[] = [0, 7, 15, 16, 31, 32, 53, 63, 64].flatMap((bits) =>
  [-2n, -1n, 0n, 1n].map((more) => String(2n ** BigInt(bits) + more)),
);
const digits: readonly string[] = [14, 15, 16].flatMap((length) => ["9".repeat(length), `1${"0".repeat(length)}`]);

type Write = readonly [method: string, path: string, ask?: SendOptions];

const writes: Readonly<Record<string, (number: string) => Write>> = {
  "a write's number in a session": (number) => [
    "PUT",
    "/key/a",
    { body: "1", headers: { "balsa-session": `${session}; number=${number}; awaited=${number}` } },
  ],
  "a time to live": (number) => ["PUT", `/key/a?ttl=${number}ms`, { body: "1" }],
  "the lease of a key": (number) => ["PUT", `/key/a?lease=${number}`, { body: "1" }],
  "a condition": (number) => ["PUT", "/key/a", { body: "1", headers: { "if-match": `"${number}"` } }],
  "several conditions": (number) => ["DELETE", "/key/a", { headers: { "if-match": `"1", "${number}"` } }],
  "a lease that is granted": (number) => ["POST", "/lease", { body: `{"ttl":"${number}ms"}` }],
  "a lease that is kept alive": (number) => ["POST", `/lease/${number}/keepalive`],
  "a lease that is ended": (number) => ["DELETE", `/lease/${number}`],
  "a compaction": (number) => ["POST", "/compact", { body: `{"revision":${number}}` }],
  "a transaction": (number) => [
    "POST",
    "/txn",
    {
      body: `{"if":[{"key":"a","target":"version","op":"<","operand":${number}}],"then":[{"put":{"key":"a","value":""}}]}`,
    },
  ],
};
const session = "HcXk3v0uEmBqY2-d";

describe("the smallest and largest numbers", () => {
  let node: FakeNode;

  before(async () => {
    node = await FakeNode.start();
    node.view.apply({ origin: 1, sequence: 1, operation: { kind: "sessionOpen", sessionId: Buffer.from(session) } });
  });
  after(() => node.stop());

  for (const [name, write] of Object.entries(writes)) {
    it(`are accepted or rejected as ${name}, and again when they are stored`, async () => {
      for (const number of [...numbers, ...digits]) {
        const [method, path, requested] = write(number);
        for (const time of ["first", "second"]) {
          const { status } = await sendRequest(node.port, method, path, requested);
          expect(status, `${number}, the ${time} time`).to.be.within(200, 499);
        }
      }
      expect(node.failures).to.deep.equal([]);
    });
  }
});
