/**
 * @module
 * The client's request ids: idempotency keys at first, then sequence numbers once it has a write session.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { BalsaClient, type ClientOptions } from "../../../src/client/balsa-client.ts";
import { NumberedWrites, RequestIds, sessionNumbersMax } from "../../../src/client/call/request-ids.ts";
import { sessionNumbersMax as acceptedMax } from "../../../src/kv/limits.ts";
import {
  type FakeNode,
  problem,
  type RecordedRequest,
  type Respond,
  respondJson,
  startFakeNode,
} from "../../support/client/fake-node.ts";

const keyedWrites = 8;
const open: { close(): unknown }[] = [];

const accept: Respond = (_, response) => {
  response.writeHead(204, { etag: '"7"', "balsa-revision": "9", "balsa-deleted": "1" }).end();
};

/** A node that opens sessions `s1`, `s2` and so on, and handles writes with `onWrite`. */
async function node(onWrite: Respond, onOpen?: Respond): Promise<FakeNode> {
  let opened = 0;
  const fake = await startFakeNode((requested, response) => {
    if (requested.path !== "/session") return onWrite(requested, response);
    if (onOpen !== undefined) return onOpen(requested, response);
    respondJson(response, 201, { id: `s${++opened}` });
  });
  open.push(fake);
  return fake;
}

function clientOf(endpoints: readonly string[], options: Partial<ClientOptions> = {}): BalsaClient {
  const client = new BalsaClient({ endpoints, timeoutMs: 2_000, ...options });
  open.push(client);
  return client;
}

/** For each recorded write: its position in a session, or that it had a key. */
function requestIdsOf({ requests }: FakeNode): string[] {
  return requests
    .filter(({ path }) => path !== "/session")
    .map(({ headers }) =>
      String(headers["balsa-session"] ?? (headers["idempotency-key"] === undefined ? "none" : "key")),
    );
}

function openings({ requests }: FakeNode): number {
  return requests.filter(({ path }) => path === "/session").length;
}

/** Writes until the client has a new session, and clears the recorded requests. */
async function withSession(client: BalsaClient, fake: FakeNode): Promise<void> {
  (fake.requests as RecordedRequest[]).length = 0;
  while (!requestIdsOf(fake).some((name) => name.startsWith("s"))) await client.put("a", "1");
  (fake.requests as RecordedRequest[]).length = 0;
}

async function errorFrom(call: Promise<unknown>): Promise<BalsaError> {
  const caught: unknown = await call.then(
    () => undefined,
    (cause: unknown) => cause,
  );
  if (caught instanceof BalsaError) return caught;
  throw new Error("the call did not throw a BalsaError", { cause: caught });
}

/** Refuses the first of the writes in a session, and accepts all others. */
function rejectingOne(reject: Respond): { readonly respond: Respond; arm(): void } {
  let isArmed = false;
  const respond: Respond = (requested, response) => {
    if (!isArmed) return accept(requested, response);
    isArmed = false;
    reject(requested, response);
  };
  return { respond, arm: () => (isArmed = true) };
}

afterEach(async () => {
  await Promise.all(open.splice(0).map((one) => one.close()));
});

describe("the request ids of a client's writes", () => {
  it("are keys at first, and then numbers of one session, each with the lowest awaited one", async () => {
    const fake = await node(accept);
    const client = clientOf([fake.endpoint]);
    for (let write = 0; write < keyedWrites; write++) await client.put("a", "1");
    expect(requestIdsOf(fake)).to.deep.equal(Array(keyedWrites).fill("key"));
    await withSession(client, fake);
    await client.delete("a");
    await Promise.all([client.put("a", "1"), client.put("b", "1")]);
    expect(requestIdsOf(fake).sort()).to.deep.equal([
      "s1; number=2; awaited=2",
      "s1; number=3; awaited=3",
      "s1; number=4; awaited=3",
    ]);
    expect(openings(fake)).to.equal(0);
  });

  it("stay keys when the cluster has no sessions, which is not checked again at once", async () => {
    const fake = await node(accept, (_, response) => problem(response, 404, "ROUTE_NOT_FOUND", "not-applied"));
    const client = clientOf([fake.endpoint]);
    for (let write = 0; write < 3 * keyedWrites; write++) await client.put("a", "1");
    expect(requestIdsOf(fake)).to.deep.equal(Array(3 * keyedWrites).fill("key"));
    expect(openings(fake)).to.equal(1);
  });

  it("stay keys when the session header does not reach the nodes", async () => {
    const fake = await node(accept, ({ headers }, response) => {
      expect(headers["balsa-session"]).to.equal("new");
      problem(response, 400, "BAD_REQUEST", "not-applied");
    });
    const client = clientOf([fake.endpoint]);
    for (let write = 0; write < 3 * keyedWrites; write++) await client.put("a", "1");
    expect(requestIdsOf(fake)).to.deep.equal(Array(3 * keyedWrites).fill("key"));
  });

  it("stay keys after one attempt to open a session when a browser rejects the header, which looks like a lost connection", async () => {
    const fake = await node(accept, (_, response) => response.destroy());
    const client = clientOf([fake.endpoint]);
    for (let write = 0; write < 3 * keyedWrites; write++) await client.put("a", "1");
    expect(openings(fake)).to.equal(1);
  });

  it("are the program's own keys, or absent if it disables them", async () => {
    const fake = await node(accept);
    const client = clientOf([fake.endpoint]);
    await withSession(client, fake);
    await client.put("a", "1", { idempotencyKey: "mine" });
    expect(fake.requests[0]?.headers)
      .to.include({ "idempotency-key": "mine" })
      .and.not.to.have.property("balsa-session");
    const plain = clientOf([fake.endpoint], { repeatWrites: false });
    for (let write = 0; write < 2 * keyedWrites; write++) await plain.put("a", "1");
    expect(requestIdsOf(fake).slice(1)).to.deep.equal(Array(2 * keyedWrites).fill("none"));
    expect(openings(fake)).to.equal(0);
  });

  it("are the same when a write is sent again, at whatever node", async () => {
    const doubtful = rejectingOne((_, response) => problem(response, 504, "TIMEOUT", "unknown"));
    const [fake, other] = [await node(doubtful.respond), await node(accept)];
    const client = clientOf([fake.endpoint, other.endpoint]);
    await withSession(client, fake);
    doubtful.arm();
    await client.put("a", "1");
    expect(requestIdsOf(fake)).to.deep.equal(["s1; number=2; awaited=2"]);
    expect(requestIdsOf(other)).to.deep.equal(requestIdsOf(fake));
  });
});

describe("a session that the cluster has forgotten", () => {
  const expired = rejectingOne((_, response) => problem(response, 410, "SESSION_EXPIRED", "unknown"));

  it("fails no first attempt of a write: it is sent at once with a key", async () => {
    const fake = await node(expired.respond);
    const client = clientOf([fake.endpoint], { roundsMax: 1 });
    await withSession(client, fake);
    expired.arm();
    await client.put("a", "1");
    expect(requestIdsOf(fake)).to.deep.equal(["s1; number=2; awaited=2", "key"]);
    await withSession(client, fake);
    await client.put("a", "1");
    expect(requestIdsOf(fake)).to.deep.equal(["s2; number=2; awaited=2"]);
  });

  it("is abandoned when a node has no sessions, as after a restore, and the write is sent with a key", async () => {
    const stale = rejectingOne((_, response) => problem(response, 503, "TOO_STALE", "not-applied"));
    const fake = await node(stale.respond);
    const client = clientOf([fake.endpoint], { roundsMax: 1 });
    await withSession(client, fake);
    stale.arm();
    await client.put("a", "1");
    expect(requestIdsOf(fake)).to.deep.equal(["s1; number=2; awaited=2", "key"]);
    await withSession(client, fake);
    await client.put("a", "1");
    expect(requestIdsOf(fake)).to.deep.equal(["s2; number=2; awaited=2"]);
  });

  it("leaves the outcome unknown for a write that may have been applied before", async () => {
    const fake = await node(expired.respond);
    const doubtful = rejectingOne((_, response) => {
      expired.arm();
      response.destroy();
    });
    const first = await node(doubtful.respond);
    const client = clientOf([first.endpoint, fake.endpoint]);
    await withSession(client, first);
    doubtful.arm();
    const error = await errorFrom(client.put("a", "1"));
    // Programs know nothing of sessions, so they get the same error as before sessions existed.
    expect(error).to.include({ code: "CONNECTION_LOST", outcome: "unknown" });
    expect(requestIdsOf(fake)).to.deep.equal(["s1; number=2; awaited=2"]);
  });
});

describe("a write that the cluster has no capacity to record", () => {
  it("is sent with a key, and then without one", async () => {
    let rejections = 0;
    const fake = await node((requested, response) => {
      if (rejections === 0) return accept(requested, response);
      rejections -= 1;
      problem(response, 503, "OVERLOADED", "not-applied");
    });
    const client = clientOf([fake.endpoint]);
    await withSession(client, fake);
    rejections = 2;
    await client.put("a", "1");
    expect(requestIdsOf(fake)).to.deep.equal(["s1; number=2; awaited=2", "key", "none"]);
  });
});

describe("a session of the client", () => {
  it("has at most as many numbers in flight as the cluster accepts", () => {
    expect(sessionNumbersMax).to.equal(acceptedMax);
    const session = new NumberedWrites("s");
    const stuck = session.assign();
    let last = stuck;
    while (session.isOpen) {
      last = session.assign();
      session.settle(last);
    }
    expect(last - stuck).to.equal(sessionNumbersMax - 1);
    session.settle(stuck);
    expect(session.isOpen).to.equal(true);
    expect(session.headerOf(session.assign())).to.equal("s; number=4097; awaited=4097");
  });

  it("is replaced when one write is pending for too long", async () => {
    let opened = 0;
    const names = new RequestIds(() => Promise.resolve(`s${++opened}`));
    const settled = async (): Promise<string> => {
      const repetition = names.assign();
      await Promise.resolve();
      names.settle(repetition);
      return repetition.kind === "numbered" ? repetition.session.headerOf(repetition.number).slice(0, 2) : "key";
    };
    for (let write = 0; write < keyedWrites; write++) await settled();
    names.assign();
    const counts = new Map<string, number>();
    for (let write = 0; write < sessionNumbersMax + 10; write++) {
      const name = await settled();
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    expect(counts.get("s1")).to.equal(sessionNumbersMax - 1);
    expect(counts.get("s2")).to.be.at.least(9);
    expect(opened).to.equal(2);
  });
});
