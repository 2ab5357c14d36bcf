/**
 * @module
 * What the client retries, and which outcome it reports, against nodes that respond, reject, disconnect and stay
 * silent.
 */

import { expect } from "chai";
import { afterEach, describe, it } from "mocha";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { BalsaClient, type ClientOptions } from "../../../src/client/balsa-client.ts";
import { type FakeNode, problem, type Respond, startFakeNode, unusedEndpoint } from "../../support/client/fake-node.ts";
import { fakeClocks } from "../../support/fake-clock.ts";
import { untilTrue } from "../../support/until.ts";

const open: { close(): unknown }[] = [];

async function node(respond: Respond): Promise<FakeNode> {
  const fake = await startFakeNode(respond);
  open.push(fake);
  return fake;
}

function clientOf(endpoints: readonly string[], options: Partial<ClientOptions> = {}): BalsaClient {
  const client = new BalsaClient({ endpoints, timeoutMs: 2_000, ...options });
  open.push(client);
  return client;
}

async function errorFrom(call: Promise<unknown>): Promise<BalsaError> {
  const caught = await call.then(
    () => undefined,
    (cause: unknown) => cause,
  );
  if (caught instanceof BalsaError) return caught;
  throw new Error("the call did not throw a BalsaError", { cause: caught });
}

const acceptPut: Respond = (_, response) => {
  response.writeHead(204, { etag: '"7"', "balsa-revision": "9" }).end();
};
const acceptGet: Respond = (_, response) => {
  response.writeHead(200, { etag: '"3"', "balsa-revision": "5" }).end("x");
};
const disconnect: Respond = (_, response) => response.destroy();
const rejectWith =
  (status: number, code: string, outcome: string): Respond =>
  (_, response) =>
    problem(response, status, code, outcome);

/** Handles each request with the next handler in the list, and all later ones with the last. */
function inSequence(...responds: readonly Respond[]): Respond {
  let at = 0;
  return (requested, response) => responds[Math.min(at++, responds.length - 1)]?.(requested, response);
}

function keysOf({ requests }: FakeNode): unknown[] {
  return requests.map(({ headers }) => headers["idempotency-key"]);
}

const transientErrors = [
  [503, "NO_LEADER", "not-applied"],
  [503, "OVERLOADED", "not-applied"],
  [503, "SHUTTING_DOWN", "not-applied"],
  [503, "LEADERSHIP_LOST", "unknown"],
  [504, "TIMEOUT", "unknown"],
] as const;

afterEach(async () => {
  await Promise.all(open.splice(0).map((one) => one.close()));
});

describe("a call of the client", () => {
  it("moves to the next endpoint when the connection is refused, and stays there", async () => {
    const fake = await node(acceptPut);
    const client = clientOf([await unusedEndpoint(), fake.endpoint]);
    await client.put("a", "1");
    await client.put("b", "2");
    expect(fake.requests).to.have.length(2);
  });

  it("goes through the endpoints again until one has started", async () => {
    const fake = await node(
      inSequence(rejectWith(503, "NO_LEADER", "not-applied"), rejectWith(503, "NO_LEADER", "not-applied"), acceptPut),
    );
    await clientOf([fake.endpoint]).put("a", "1");
    expect(fake.requests).to.have.length(3);
  });

  it("fails after the maximum number of rounds", async () => {
    const fake = await node(rejectWith(503, "NO_LEADER", "not-applied"));
    const error = await errorFrom(clientOf([fake.endpoint], { roundsMax: 2 }).put("a", "1"));
    expect(error).to.include({ code: "NO_LEADER", outcome: "not-applied" });
    expect(fake.requests).to.have.length(2);
  });

  it("reports that no node is reachable, and that nothing was applied", async () => {
    const client = clientOf([await unusedEndpoint(), await unusedEndpoint()], { timeoutMs: 30_000, roundsMax: 2 });
    const error = await errorFrom(client.put("a", "1"));
    expect(error).to.include({ code: "UNREACHABLE", outcome: "not-applied" });
    expect(error.message).to.match(/ECONNREFUSED.*; .*ECONNREFUSED/);
  });

  it("names the function that the program called, not internal ones", async () => {
    const client = clientOf([await unusedEndpoint()], { roundsMax: 1 });
    expect((await errorFrom(client.lock("a"))).message).to.match(/^lock\("a"\): http:/);
    expect((await errorFrom(client.leaderOf("a"))).message).to.match(/^leaderOf\("a"\): http:/);
  });

  it("ends with the reason of its signal, before it is sent and while it waits", async () => {
    const silent = await node(() => undefined);
    const client = clientOf([silent.endpoint]);
    const reason = new Error("enough");
    const early = await client.get("a", { signal: AbortSignal.abort(reason) }).catch((cause: unknown) => cause);
    expect(early).to.equal(reason);
    expect(silent.requests).to.have.length(0);
    const cancellation = new AbortController();
    const late = client.get("a", { signal: cancellation.signal }).catch((cause: unknown) => cause);
    await untilTrue("a request", () => silent.requests.length > 0);
    cancellation.abort(reason);
    expect(await late).to.equal(reason);
  });

  it("is rejected once the client is closed", async () => {
    const fake = await node(acceptPut);
    const client = clientOf([fake.endpoint]);
    client.close();
    const error = await errorFrom(client.put("a", "1"));
    expect(error).to.include({ code: "UNREACHABLE", outcome: "not-applied" });
    expect(error.message).to.equal('put("a"): this client is closed');
  });

  it("follows a redirect among its endpoints, with the path's bytes unchanged", async () => {
    const leader = await node(acceptPut);
    const follower = await node(({ path }, response) => {
      response.writeHead(307, { location: `${leader.endpoint}${path}` }).end();
    });
    await clientOf([follower.endpoint, leader.endpoint]).put("..", "1");
    expect(leader.requests[0]?.path).to.equal("/key/%2E%2E");
  });

  it("ends a loop of redirects, and says so", async () => {
    const looping = await node(({ path }, response) => void response.writeHead(307, { location: path }).end());
    const error = await errorFrom(clientOf([looping.endpoint]).put("a", "1"));
    expect(error.message).to.contain("after 3 other redirects");
  });

  it("follows no redirect to a host that it was not given", async () => {
    const unidentified = await node(acceptPut);
    const follower = await node(({ path }, response) => {
      response.writeHead(307, { location: `${unidentified.endpoint}${path}` }).end();
    });
    const error = await errorFrom(clientOf([follower.endpoint]).put("a", "secret"));
    expect(error.message).to.contain("none of the endpoints");
    expect(unidentified.requests).to.have.length(0);
  });
});

describe("a read of the client", () => {
  const useFakeClock = fakeClocks();

  for (const [status, code, outcome] of [...transientErrors, [503, "TOO_STALE", "not-applied"] as const]) {
    it(`is retried on the next node after ${code}`, async () => {
      const first = await node(rejectWith(status, code, outcome));
      const fake = await node(acceptGet);
      expect((await clientOf([first.endpoint, fake.endpoint]).get("a"))?.revision).to.equal(5);
    });
  }

  it("is retried on the next node when its connection breaks or the node stays silent", async () => {
    const clock = useFakeClock();
    // The first attempt has half of the timeout, and a grace period of 500 ms.
    const staySilent: Respond = () => void clock.tick(1_500);
    for (const respond of [disconnect, staySilent]) {
      const first = await node(respond);
      const fake = await node(acceptGet);
      expect((await clientOf([first.endpoint, fake.endpoint]).get("a"))?.revision).to.equal(5);
    }
  });

  it("is not retried after a permanent error", async () => {
    const fake = await node(rejectWith(400, "BAD_REQUEST", "not-applied"));
    expect(await errorFrom(clientOf([fake.endpoint]).get("a"))).to.include({ code: "BAD_REQUEST" });
    expect(fake.requests).to.have.length(1);
  });
});

describe("a write of the client", () => {
  for (const [status, code, outcome] of transientErrors) {
    it(`is sent again after ${code}, and applied once`, async () => {
      const first = await node(rejectWith(status, code, outcome));
      const fake = await node(acceptPut);
      expect((await clientOf([first.endpoint, fake.endpoint]).put("a", "1")).revision).to.equal(9);
      // A cluster without capacity for idempotency keys still accepts the write.
      const key = code === "OVERLOADED" ? undefined : keysOf(first)[0];
      expect(keysOf(fake)).to.deep.equal([key]);
    });
  }

  it("gets a new idempotency key each time", async () => {
    const fake = await node(acceptPut);
    const client = clientOf([fake.endpoint]);
    await client.put("a", "1");
    await client.delete("a").catch(() => undefined);
    const [one, other] = keysOf(fake);
    expect(one).to.match(/^[\w-]{16}$/);
    expect(other)
      .to.match(/^[\w-]{16}$/)
      .and.not.equal(one);
  });

  it("is sent again under one key when its connection breaks after it was sent", async () => {
    const breaking = await node(inSequence(disconnect, acceptPut));
    await clientOf([breaking.endpoint]).put("a", "1");
    const [first, second] = keysOf(breaking);
    expect(breaking.requests).to.have.length(2);
    expect(second).to.equal(first);
  });

  it("keeps a caller's key, even when the cluster has no capacity for keys", async () => {
    const fake = await node(inSequence(rejectWith(503, "OVERLOADED", "not-applied"), acceptPut));
    await clientOf([fake.endpoint], { repeatWrites: false }).put("a", "1", { idempotencyKey: "mine" });
    expect(keysOf(fake)).to.deep.equal(["mine", "mine"]);
  });

  it("is never sent again without a key once its outcome is unknown", async () => {
    for (const respond of [
      rejectWith(503, "LEADERSHIP_LOST", "unknown"),
      rejectWith(503, "NO_LEADER", "unknown"),
      disconnect,
    ]) {
      const uncertain = await node(respond);
      const fake = await node(acceptPut);
      const client = clientOf([uncertain.endpoint, fake.endpoint], { repeatWrites: false });
      expect(await errorFrom(client.put("a", "1"))).to.include({ outcome: "unknown" });
      expect(fake.requests).to.have.length(0);
      expect(keysOf(uncertain)).to.deep.equal([undefined]);
    }
  });

  it("keeps its key when the cluster has no capacity for it after an attempt in doubt", async () => {
    const fake = await node(inSequence(disconnect, rejectWith(503, "OVERLOADED", "not-applied"), acceptPut));
    await clientOf([fake.endpoint]).put("a", "1");
    const keys = keysOf(fake);
    expect(keys).to.have.length(3);
    expect(new Set(keys).size).to.equal(1);
  });

  it("without a key is retried when it certainly was not applied", async () => {
    const rejecting = await node(rejectWith(503, "NO_LEADER", "not-applied"));
    const fake = await node(acceptPut);
    const client = clientOf([rejecting.endpoint, fake.endpoint], { repeatWrites: false });
    expect((await client.put("a", "1")).revision).to.equal(9);
  });

  it("is unknown when one attempt is, whatever the other attempts returned", async () => {
    const fake = await node(inSequence(disconnect, rejectWith(503, "NO_LEADER", "not-applied")));
    const error = await errorFrom(clientOf([fake.endpoint], { timeoutMs: 300 }).put("a", "1"));
    expect(error).to.include({ code: "CONNECTION_LOST", outcome: "unknown" });
    const rejecting = await node(inSequence(disconnect, rejectWith(507, "STORAGE_FULL", "not-applied")));
    const full = await errorFrom(clientOf([rejecting.endpoint]).put("a", "1"));
    expect(full).to.include({ code: "STORAGE_FULL", outcome: "unknown" });
  });

  it("is settled by the outcome that is remembered under its key", async () => {
    const fake = await node(inSequence(disconnect, rejectWith(412, "PRECONDITION_FAILED", "not-applied")));
    const error = await errorFrom(clientOf([fake.endpoint]).put("a", "1", { condition: "absent" }));
    expect(error).to.include({ code: "PRECONDITION_FAILED", outcome: "not-applied" });
  });

  it("gives up on a silent node in time, with an unknown outcome", async () => {
    const silent = await node(() => undefined);
    const error = await errorFrom(clientOf([silent.endpoint], { timeoutMs: 50 }).put("a", "1"));
    expect(error).to.include({ code: "TIMEOUT", outcome: "unknown" });
  });

  it("reports a node's rejection in the program's own terms", async () => {
    const fake = await node((_, response) => {
      response.writeHead(422, { "content-type": "application/problem+json" });
      const detail = "this Idempotency-Key was sent with another request; the body is too large";
      response.end(JSON.stringify({ code: "IDEMPOTENCY_MISMATCH", detail, outcome: "not-applied" }));
    });
    const error = await errorFrom(clientOf([fake.endpoint]).put("a", "1"));
    expect(error.message).to.equal(
      'put("a"): this idempotencyKey was sent with another request; what was given is too large. ' +
        "A write that may be repeated needs a fixed Date in expires, not a duration",
    );
  });

  it("recognizes a proxy's rejection by its status", async () => {
    for (const [status, code] of [
      [401, "UNAUTHENTICATED"],
      [403, "FORBIDDEN"],
    ] as const) {
      const proxy = await node((_, response) => void response.writeHead(status).end("<html>"));
      const error = await errorFrom(clientOf([proxy.endpoint]).put("a", "1"));
      expect(error).to.include({ code, outcome: "not-applied" });
    }
  });

  it("reports an unintelligible response as INTERNAL, outcome unknown", async () => {
    const fake = await node((_, response) => {
      response.writeHead(418).end("<html>");
    });
    const error = await errorFrom(clientOf([fake.endpoint]).put("a", "1"));
    expect(error).to.include({ code: "INTERNAL", outcome: "unknown" });
  });

  it("that changes members is sent once, without a key", async () => {
    const fake = await node(disconnect);
    const error = await errorFrom(clientOf([fake.endpoint]).members.remove("n1"));
    expect(error).to.include({ code: "CONNECTION_LOST", outcome: "unknown" });
    expect(keysOf(fake)).to.deep.equal([undefined]);
  });
});
