import { promisify } from "node:util";
import cookie from "@fastify/cookie";
import session from "@fastify/session";
import { expect } from "chai";
import type { SessionData } from "express-session";
import fastify, { type InjectOptions } from "fastify";
import { afterEach, beforeEach, describe, it } from "mocha";
import { sessionStore } from "../../../src/adapters/express-session.ts";
import * as forFastify from "../../../src/adapters/fastify.ts";
import type { StoreClient } from "../../../src/client/store-client.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { countRequests, keysOf } from "../../support/client/adapters.ts";

declare module "fastify" {
  interface Session {
    user?: string;
  }
}

/** An app with the defaults of the plugin, which saves the session in every request. */
async function appOf(client: StoreClient) {
  const options = { secret: "s".repeat(32), cookie: { secure: false, maxAge: 3_600_000 } };
  const app = fastify().register(cookie);
  app.register(session, { ...options, store: forFastify.sessionStore(client) });
  app.get("/", ({ session }) => session.user ?? "nobody");
  app.get<{ Params: { user: string } }>("/as/:user", ({ session, params }) => (session.user = params.user));
  app.get("/logout", ({ session }) => session.destroy().then(() => "nobody"));
  await app.ready();
  // The app itself has a `then`.
  return { inject: (request: InjectOptions) => app.inject(request) };
}

describe("sessionStore under @fastify/session", () => {
  let cluster: MemoryCluster;
  let cookies: Record<string, string>;

  beforeEach(async () => {
    cluster = await memoryCluster();
    const login = await (await appOf(cluster.connect())).inject({ url: "/as/ann" });
    cookies = { sessionId: login.cookies[0]?.value ?? "" };
    await cluster.advance("10s");
  });

  afterEach(async () => {
    await cluster.close();
  });

  /** Sends all requests at once, to the instances in turn. */
  async function visit(instances: number, urls: readonly string[]): Promise<{ bodies: string[]; writes: number }> {
    const clients = Array.from({ length: instances }, () => cluster.connect());
    const apps = await Promise.all(clients.map(appOf));
    const counts = clients.map(countRequests);
    const responses = await Promise.all(urls.map(async (url, at) => apps[at % instances]?.inject({ url, cookies })));
    return {
      bodies: responses.map((response) => response?.body ?? ""),
      writes: counts.reduce((sum, { writes }) => sum + writes, 0),
    };
  }

  const reads: readonly string[] = Array(30).fill("/");

  for (const instances of [1, 3, 30]) {
    it(`makes at most one write in each of ${instances} instances for 30 parallel requests`, async () => {
      const { bodies, writes } = await visit(instances, reads);
      expect(bodies).to.deep.equal(reads.map(() => "ann"));
      expect(writes).to.be.within(1, instances);
    });
  }

  it("makes fewer writes than requests if each changes the session", async () => {
    const users = reads.map((_, at) => `user-${at}`);
    const { bodies, writes } = await visit(
      3,
      users.map((user) => `/as/${user}`),
    );
    expect(bodies).to.deep.equal(users);
    expect(writes).to.be.below(users.length);
    expect((await visit(1, ["/"])).bodies[0]).to.be.oneOf(users);
  });

  it("revives no session that is destroyed among parallel requests", async () => {
    const changes = reads.map((_, at) => `/as/${at}`);
    const [key = ""] = await keysOf(cluster.client);
    await visit(3, changes.with(15, "/logout"));
    expect(await cluster.client.get(key)).to.equal(undefined);
  });

  it("decides each save of a shared write as if it were alone", async () => {
    const store = sessionStore(cluster.client, { prefix: "direct/" });
    const replace = promisify(store.compareAndSet.bind(store));
    const of = (generation: string, fields: object = {}): SessionData =>
      ({ cookie: {}, __fastifySessionMetadata: { generation }, ...fields }) as unknown as SessionData;
    await promisify(store.set.bind(store))("a", of("g"));
    const outcomes = await Promise.allSettled([
      replace("a", "g", of("g", { user: "first" })),
      replace("a", "g", of("h")),
      replace("a", "g", of("g", { user: "outdated" })),
      replace("a", "h", of("h", { user: 1n })),
      replace("a", "h", of("h", { cookie: { expires: new Date(0) } })),
      replace("a", "h", of("h", { user: "expired" })),
    ]);
    const codes = outcomes.map((outcome) => (outcome.status === "fulfilled" ? "ok" : outcome.reason.code));
    expect(codes).to.deep.equal(["ok", "ok", "ENOENT", "BAD_REQUEST", "ok", "ENOENT"]);
    expect(await keysOf(cluster.client, "direct/")).to.deep.equal([]);
  });

  it("keeps a save that changes nothing, if an older save that timed out arrives later", async () => {
    const app = await appOf(cluster.client);
    await app.inject({ url: "/", cookies });
    const put = cluster.client.put.bind(cluster.client);
    const delayed: Parameters<typeof put>[] = [];
    cluster.client.put = (...args) => {
      cluster.client.put = put;
      delayed.push(args);
      return Promise.reject(new Error("timed out"));
    };
    expect((await app.inject({ url: "/as/bob", cookies })).statusCode).to.equal(500);
    expect((await app.inject({ url: "/as/ann", cookies })).statusCode).to.equal(200);
    const outcomes = await Promise.allSettled(delayed.map((args) => put(...args)));
    expect(outcomes.map(({ status }) => status)).to.deep.equal(["rejected"]);
    expect((await app.inject({ url: "/", cookies })).body).to.equal("ann");
  });

  it("does not write a save over a logout between its read and its write", async () => {
    const put = cluster.client.put.bind(cluster.client);
    cluster.client.put = async (...args) => {
      await visit(1, ["/logout"]);
      return await put(...args);
    };
    await (await appOf(cluster.client)).inject({ url: "/as/bob", cookies });
    expect(await keysOf(cluster.client)).to.deep.equal([]);
  });
});
