/**
 * @module
 * The requests of a lock: how few they are, and that it stays exclusive when one of them is repeated or cut.
 */

import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type BalsaClient, textOf } from "../../../../../src/client/index.ts";
import { CompleteResponse } from "../../../../../src/client/transport/complete-response.ts";
import type { TransportRequest, TransportResponse } from "../../../../../src/client/transport/transport.ts";
import { type SimulatedProcess, SimulatedProcesses } from "../../../../support/client/simulated-processes.ts";
import { failureOf } from "../../../../support/until.ts";

type Forward = () => Promise<TransportResponse>;

let world: SimulatedProcesses;
let own: SimulatedProcess;
let client: BalsaClient;
let other: BalsaClient;

function putBehindProxy(
  process: SimulatedProcess,
  proxy: (request: TransportRequest, forward: Forward) => ReturnType<Forward>,
): void {
  const send = process.request.bind(process);
  process.request = (request) => proxy(request, () => send(request));
}

/** Replaces a header of each response that has it. */
function rewriteHeader(process: SimulatedProcess, name: string, value: string): void {
  putBehindProxy(process, async ({ isStream }, forward) => {
    const response = await forward();
    if (isStream === true || !response.headers.has(name)) return response;
    const headers = new Map(response.headers).set(name, value);
    return new CompleteResponse(response.status, headers, await response.whole(Number.POSITIVE_INFINITY));
  });
}

/** The method and route of each request, except for watches. */
function routes(): string[] {
  return own.requests.map((line) => /^\w+ \/\w+/.exec(line)?.[0] ?? line).filter((route) => !route.endsWith("/watch"));
}

async function leaseCount(through = other): Promise<number> {
  let count = 0;
  for await (const _ of through.leases.list()) count++;
  return count;
}

/** Puts a holder's key, and then those of `count` waiters. They sort after every lease id, and the holder's last. */
async function fillQueue(name: string, count: number): Promise<{ holder: string; waiters: { prefix: string } }> {
  const [holder, prefix] = [`balsa/lock/${name}/z`, `balsa/lock/${name}/y`];
  await other.put(holder, "");
  await other.txn({ then: Array.from({ length: count }, (_, at) => ({ put: { key: prefix + at, value: "" } })) });
  return { holder, waiters: { prefix } };
}

/** Checks that this client gets the lock only once the holder has left too, and with the right fence. */
async function expectWaitForHolder(name: string, waiterCount: number): Promise<void> {
  const { holder, waiters } = await fillQueue(name, waiterCount);
  let isHeld = false;
  const acquired = client.lock(name).finally(() => (isHeld = true));
  await world.clock.advance(500);
  await other.txn({ then: [{ delete: waiters }] });
  await world.clock.advance(500);
  expect(isHeld).to.equal(false);
  await other.delete(holder);
  const { key, fence } = await acquired;
  expect(await other.getItem(key)).to.include({ createRevision: fence });
}

function useNode(): void {
  beforeEach(async () => {
    world = await SimulatedProcesses.start(Date.UTC(2030, 0));
    own = world.add();
    [client, other] = [own.client, world.add().client];
  });
  afterEach(() => world.close());
}

describe("the requests of a free lock", () => {
  useNode();

  it("are three and a revocation, with a function", async () => {
    await client.lock("a", () => undefined);
    expect(await leaseCount(client)).to.equal(0);
    expect(routes()).to.deep.equal(["POST /lease", "POST /txn", "POST /txn", "DELETE /lease", "GET /lease"]);
  });

  it("are three without a function, as for an election, and the last revokes the lease", async () => {
    await (await client.lock("a")).release();
    await (await client.elect("a", { value: new Uint8Array([255, 0]) })).resign();
    const three = ["POST /lease", "POST /txn", "DELETE /lease"];
    expect([routes(), await leaseCount()]).to.deep.equal([[...three, ...three], 0]);
  });
});

describe("a lock that another holds", () => {
  useNode();
  /** Two keys of it exceed what the cluster keeps for a retry. */
  const longName = "n".repeat(3_000);

  // With its own key, the waiters fill the list exactly.
  it("is not acquired from a list that is cut before the holder", () => expectWaitForHolder("a", 15));

  it("is not acquired when a retry has lost the list", async () => {
    own.onNext((body) => body.includes('"range"'), "lose response");
    await expectWaitForHolder(longName, 1);
  });

  it("is not acquired when a proxy's retry has lost the list", async () => {
    const lists: unknown[] = [];
    putBehindProxy(own, async ({ path }, forward) => {
      if (path !== "/txn") return await forward();
      await (await forward()).whole(Number.POSITIVE_INFINITY);
      const response = await forward();
      const body = await response.whole(Number.POSITIVE_INFINITY);
      lists.push(JSON.parse(textOf(body)).results);
      return new CompleteResponse(response.status, response.headers, body);
    });
    await expectWaitForHolder(longName, 1);
    expect(lists).to.deep.equal([null]);
  });

  it("is not acquired from the old list of a retry, after the key was deleted", async () => {
    own.onNext((body) => body.includes('"range"'), "lose response");
    const failure = failureOf(client.lock("a", () => expect.fail("it ran")));
    await world.clock.settle();
    await other.txn({ then: [{ delete: { prefix: "balsa/lock/a/" } }] });
    await other.lock("a", { waitMs: 0 });
    await world.clock.advance(500);
    expect(await failure).to.include({ code: "LEASE_NOT_FOUND" });
  });
});

describe("the release of a lock with a function", () => {
  useNode();

  it("frees the lock without waiting for the revocation, and the lease expires if the client closes", async () => {
    const revocations: boolean[] = [];
    putBehindProxy(own, ({ method, background, cancellation }, forward) => {
      if (method !== "DELETE") return forward();
      revocations.push(background);
      return new Promise((_, reject) => cancellation.onEnd(() => reject(cancellation.reason)));
    });
    expect(await client.lock("a", () => "done")).to.equal("done");
    await (await other.lock("a", { waitMs: 0 })).release();
    expect([revocations, await leaseCount()]).to.deep.equal([[true], 1]);
    client.close();
    await world.clock.advance(10_000);
    expect(await leaseCount()).to.equal(0);
  });

  it("reports no loss if its response is lost, and it has no request id", async () => {
    const plain = world.add({ repeatWrites: false });
    await plain.client.lock("a", () => plain.onNext((body) => body.includes('"delete"'), "lose response"));
    await world.clock.settle();
    expect(await leaseCount()).to.equal(0);
  });

  it("reports a loss if another cluster responds to its retry", async () => {
    const run = (): void => {
      own.onNext((body) => body.includes('"delete"'), "delay");
      rewriteHeader(own, "balsa-cluster-id", "restored");
    };
    const failure = failureOf(client.lock("a", run));
    await world.clock.advance(500);
    expect(await failure).to.include({ code: "LEASE_NOT_FOUND", outcome: "unknown" });
  });

  it("does not delete a key that has replaced its own", async () => {
    own.rejectsWatches = true;
    const run = async ({ key }: { key: string }): Promise<void> => {
      await other.delete(key);
      await other.put(key, "another's");
    };
    expect(await failureOf(client.lock("a", run))).to.include({ code: "LEASE_NOT_FOUND", outcome: "unknown" });
    expect((await other.keysPage({ prefix: "balsa/lock/a/" })).items).to.have.length(1);
  });
});
