import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { itemFolder, waitingFolder } from "../../../../../src/base/queue-format.ts";
import { BalsaClient } from "../../../../../src/client/index.ts";
import { sendRequest } from "../../../../support/server/client.ts";
import { FakeNode } from "../../../../support/server/fake-node.ts";
import { addToken } from "../../../../support/server/tokens.ts";
import { untilTrue } from "../../../../support/until.ts";

describe("http: adding an item to a queue", () => {
  let node: FakeNode;
  let client: BalsaClient;

  beforeEach(async () => {
    node = await FakeNode.start({ tokens: "required" });
    node.markFresh();
    for (const name of ["a", "b"]) addToken(node, name, { read: ["balsa/"], write: ["balsa/"] });
    client = new BalsaClient({ endpoints: [`http://127.0.0.1:${node.port}`], token: "secret-a" });
  });

  afterEach(async () => {
    client.close();
    await node.stop();
    expect(node.failures).to.deep.equal([]);
  });

  /** Returns the id of the item, which must be new. */
  async function add(query: string, value: string, headers: Record<string, string> = {}): Promise<string> {
    const reply = await sendRequest(node.port, "POST", `/queue/jobs/items${query}`, {
      headers: { authorization: "Bearer secret-a", ...headers },
      body: JSON.stringify(value),
    });
    const body = JSON.parse(String(reply.body));
    expect(body).to.include({ added: true });
    return body.id;
  }

  it("adds one item for each token that sends the same Idempotency-Key and body", async () => {
    const addAs = (name: string): Promise<string> =>
      add("", "job", { authorization: `Bearer secret-${name}`, "idempotency-key": "k-1" });
    const ids = [await addAs("a"), await addAs("b")];
    expect([await addAs("a"), await addAs("b")], "the retries").to.deep.equal(ids);
    expect(await client.queue("jobs").count("waiting")).to.equal(2);
  });

  it("rejects an integer whose digits a worker would change", async () => {
    const bodies = ['{"id":1234567890123456789}', "[-9007199254740993]", '"1234567890123456789"', String(2 ** 60)];
    const headers = { authorization: "Bearer secret-a" };
    const statuses: number[] = [];
    for (const body of bodies)
      statuses.push((await sendRequest(node.port, "POST", "/queue/jobs/items", { headers, body })).status);
    expect([statuses, await client.queue("jobs").count("waiting")]).to.deep.equal([[400, 400, 200, 200], 2]);
  });

  it("dates the item that it moves to the front of a line, which then overtakes no due item", async () => {
    const front = await add("?orderingKey=k", "front");
    await add("?orderingKey=k", "second");
    await add("", "due");
    // A deletion from outside does not advance the line, so the next add does.
    for (const folder of [itemFolder, waitingFolder])
      expect(await client.deleteRange({ prefix: `balsa/queue/jobs/${folder}${front}` })).to.include({ deleted: 1 });
    await add("?orderingKey=k", "third");
    const ran: string[] = [];
    const worker = client.queue<string>("jobs").work((value) => void ran.push(value));
    try {
      await untilTrue("all items have run", () => ran.length === 3);
    } finally {
      await worker.stop();
    }
    expect(ran).to.deep.equal(["due", "second", "third"]);
  });
});
