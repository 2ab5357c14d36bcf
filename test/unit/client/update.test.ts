/**
 * @module
 * `update` repeats a write only if it certainly was not applied.
 */

import { expect } from "chai";
import { describe, it } from "mocha";
import { BalsaClient } from "../../../src/client/balsa-client.ts";
import type { PutOptions } from "../../../src/client/index.ts";
import { problem, type Respond, respondJson, startFakeNode } from "../../support/client/fake-node.ts";

/** Updates a key with a lease, at a node that responds to every write with `onWrite`. */
async function updateAt(
  onWrite: Respond,
  options: PutOptions = {},
  value = "1",
): Promise<{ error: unknown; writes: string[] }> {
  const item = { key: "a", value, createRevision: 2, modRevision: 7, version: 1, lease: "128" };
  const node = await startFakeNode((request, response) =>
    request.method === "GET" ? respondJson(response, 200, item) : onWrite(request, response),
  );
  const client = new BalsaClient({ endpoints: [node.endpoint], repeatWrites: false });
  const error = await client.update("a", () => 2, options).catch((cause: unknown) => cause);
  client.close();
  await node.close();
  const writes = node.requests.filter(({ method }) => method === "PUT");
  return { error, writes: writes.map(({ path, headers }) => `${path} ${headers["if-match"]}`) };
}

describe("update", () => {
  it("does not start again when the outcome of its write is unknown", async () => {
    const { error, writes } = await updateAt((_, response) => response.destroy());
    expect(error).to.include({ outcome: "unknown" });
    expect(writes).to.deep.equal(['/key/a?keep-expiry "7"']);
  });

  it("repeats after conflicts until its time is up", async () => {
    const conflict: Respond = (_, response) => problem(response, 412, "PRECONDITION_FAILED", "not-applied");
    const { error } = await updateAt(conflict, { timeoutMs: 200 });
    expect(error).to.include({ code: "TIMEOUT" });
  });

  it("rejects a stored integer whose digits would change, but not one that JavaScript wrote", async () => {
    const accept: Respond = (_, response) => response.writeHead(204).end();
    const { error, writes } = await updateAt(accept, {}, '{"id":1234567890123456789}');
    expect(error).to.include({ code: "BAD_REQUEST", outcome: "not-applied" });
    expect(writes).to.deep.equal([]);
    expect((await updateAt(accept, {}, JSON.stringify({ id: 2 ** 60 }))).writes).to.have.length(1);
  });

  it("rejects an idempotency key, which cannot cover several attempts", async () => {
    const { error, writes } = await updateAt(() => undefined, { idempotencyKey: "i" });
    expect(error).to.include({ code: "BAD_REQUEST" });
    expect(writes).to.deep.equal([]);
  });
});
