import { promisify } from "node:util";
import { expect } from "chai";
import express from "express";
import session, { type SessionData } from "express-session";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type SessionStore, sessionStore } from "../../../src/adapters/express-session.ts";
import { RecentExpiries } from "../../../src/adapters/recent-expiries.ts";
import { BalsaError } from "../../../src/base/errors/balsa-error.ts";
import { clockOf } from "../../../src/client/internals.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { Apps, awkwardKeys, countRequests, keysOf } from "../../support/client/adapters.ts";
import { failureOf } from "../../support/until.ts";
import { warningsDuring } from "../../support/warnings.ts";

type Data = SessionData & { user?: string };

function dataOf(user: string, maxAge?: number): Data {
  const cookie = new session.Cookie();
  cookie.maxAge = maxAge;
  // The setter derives this from two readings of the system's clock, which may differ.
  if (maxAge !== undefined) cookie.originalMaxAge = maxAge;
  return { cookie, user };
}

function promised(store: SessionStore) {
  return {
    userOf: async (id: string) => ((await promisify(store.get.bind(store))(id)) as Data | null)?.user,
    set: promisify(store.set.bind(store)),
    touch: promisify(store.touch.bind(store)),
    destroy: promisify(store.destroy.bind(store)),
    all: promisify(store.all.bind(store)),
    length: promisify(store.length.bind(store)),
    clear: promisify(store.clear.bind(store)),
  };
}

describe("sessionStore", () => {
  const apps = new Apps();
  let cluster: MemoryCluster;
  let store: ReturnType<typeof promised>;

  beforeEach(async () => {
    cluster = await memoryCluster({ now: new Date("2030-01-01") });
    store = promised(sessionStore(cluster.client));
  });

  afterEach(async () => {
    apps.close();
    await cluster.close();
  });

  it("stores a Set of a session as an array", async () => {
    await store.set("a", Object.assign(dataOf("ada"), { roles: new Set(["admin"]) }));
    expect((await store.all())?.[0]).to.deep.include({ roles: ["admin"] });
  });

  it("keeps the session's id out of its errors", async () => {
    cluster.disconnect(cluster.client);
    const id = "private-id";
    const calls = [store.userOf(id), store.set(id, dataOf("ada")), store.touch(id, dataOf("ada")), store.destroy(id)];
    const failures = Promise.all(calls.map((call) => call.catch((cause: unknown) => cause)));
    await cluster.advance("1m");
    for (const failure of await failures) {
      expect(failure).to.include({ name: "BalsaError", outcome: "not-applied" });
      expect((failure as Error).stack).not.to.include(id);
    }
  });

  it("keeps the id out of a node's explanation, too", async () => {
    const detail = 'the token "app" lacks read permission for the key "sessions/a\\"b"';
    cluster.client.get = () => Promise.reject(new BalsaError("FORBIDDEN", detail));
    expect(await store.userOf('a"b').catch((cause: unknown) => cause)).to.include({
      code: "FORBIDDEN",
      message: 'sessionStore: the token "app" lacks read permission for the key "sessions/…"',
    });
  });

  it("replaces only an existing session of the expected generation, for @fastify/session", async () => {
    const other = sessionStore(cluster.connect());
    const replace = promisify(other.compareAndSet.bind(other));
    const of = (generation: string, user: string): Data =>
      Object.assign(dataOf(user), { __fastifySessionMetadata: { generation } });
    expect(await failureOf(replace("a", "a", dataOf("ann")))).to.include({ code: "ENOENT" });
    await store.set("a", dataOf("ann"));
    await replace("a", "a", of("g", "bob"));
    await Promise.all(["cy", "di", "ed"].map((user) => replace("a", "g", of("g", user))));
    expect(await store.userOf("a")).to.be.oneOf(["cy", "di", "ed"]);
    const racing = await Promise.allSettled([replace("a", "g", of("h", "x")), replace("a", "g", of("i", "y"))]);
    expect(racing.map(({ status }) => status)).to.have.members(["fulfilled", "rejected"]);
    await store.set("a", of("g", "ann"));
    await Promise.allSettled([replace("a", "g", of("g", "late")), store.destroy("a")]);
    expect(await store.userOf("a")).to.equal(undefined);
  });

  function serve(client = cluster.connect()): Promise<string> {
    const options = { secret: "s", resave: false, saveUninitialized: false, cookie: { maxAge: 100_000 } };
    return apps.serve(
      express()
        .use(session({ ...options, store: sessionStore(client) }))
        .get("/login", (request, response) => response.json(Object.assign(request.session, { user: "ann" }).user))
        .get("/logout", (request, response) => request.session.destroy(() => response.json("nobody")))
        .get("/", (request, response) => response.json((request.session as Data).user ?? "nobody")),
    );
  }

  async function logIn(url: string): Promise<(url: string) => Promise<unknown>> {
    const response = await fetch(`${url}/login`);
    await response.text();
    const cookie = response.headers.get("set-cookie")?.split(";")[0] ?? "";
    return async (next) => await (await fetch(next, { headers: { cookie } })).json();
  }

  it("shares a session between apps until it is destroyed", async () => {
    const [one, other] = [await serve(), await serve()];
    const visit = await logIn(one);
    expect(await visit(other)).to.equal("ann");
    await visit(`${other}/logout`);
    expect(await visit(one)).to.equal("nobody");
  });

  for (const isNew of [false, true]) {
    for (const logsOut of [true, false]) {
      const title = `${logsOut ? "does not revive" : "saves"} a ${isNew ? "new" : "loaded"} session after a slow request`;
      it(title, async () => {
        const options = { secret: "s", resave: false, saveUninitialized: false, genid: () => "a" };
        const app = express()
          .use(session({ ...options, store: sessionStore(cluster.connect()) }))
          .get("/login", (request, response) => response.json(Object.assign(request.session, { user: "ann" }).user))
          .get("/upload", async (request, response) => {
            if (isNew) await promisify(request.session.save.bind(request.session))();
            if (logsOut) await store.destroy("a");
            response.json(Object.assign(request.session, { user: "bob" }).user);
          });
        const url = await apps.serve(app);
        if (isNew) await (await fetch(`${url}/upload`)).text();
        else await (await logIn(url))(`${url}/upload`);
        expect(await store.userOf("a")).to.equal(logsOut ? undefined : "bob");
      });
    }
  }

  it("saves a session that the app has read from its former store", async () => {
    const former = new session.MemoryStore();
    const own = sessionStore(cluster.client);
    own.get = former.get.bind(former);
    const options = { secret: "s", resave: false, saveUninitialized: false, genid: () => "a" };
    const serveWith = (used: session.Store, user: string): Promise<string> =>
      apps.serve(
        express()
          .use(session({ ...options, store: used }))
          .use((request, response) => response.json(Object.assign(request.session, { user }).user)),
      );
    const visit = await logIn(await serveWith(former, "ann"));
    await visit(await serveWith(own, "bob"));
    expect(await store.userOf("a")).to.equal("bob");
  });

  it("saves a result of get only while its session exists, or under another id", async () => {
    const own = sessionStore(cluster.client);
    const { set, destroy, userOf } = promised(own);
    await set("a", dataOf("ann"));
    const loaded = (await promisify(own.get.bind(own))("a")) as Data;
    await destroy("a");
    await Promise.all([set("a", loaded), set("b", loaded)]);
    expect([await userOf("a"), await userOf("b")]).to.deep.equal([undefined, "ann"]);
  });

  it("makes one read for a request, also where the session was not written", async () => {
    const client = cluster.connect();
    const [visit, url] = [await logIn(await serve()), await serve(client)];
    const requests = countRequests(client);
    for (let round = 0; round < 3; round++) expect(await visit(url)).to.equal("ann");
    expect(requests).to.deep.equal({ reads: 3, writes: 0 });
  });

  it("shares a read between concurrent gets, each with its own copy", async () => {
    const plain = sessionStore(cluster.client);
    await store.set("a", dataOf("ann"));
    const requests = countRequests(cluster.client);
    const found = await Promise.all(Array.from({ length: 10 }, () => promisify(plain.get.bind(plain))("a")));
    expect(requests.reads).to.equal(2);
    expect(new Set(found.map((data) => data?.cookie)).size).to.equal(10);
  });

  it("does not serve a get from a read that was sent before a logout", async () => {
    await store.set("a", dataOf("ann"));
    const get = cluster.client.get.bind(cluster.client);
    const other = promised(sessionStore(cluster.connect()));
    let late: Promise<unknown> | undefined;
    cluster.client.get = async (key) => {
      cluster.client.get = get;
      const found = await get(key);
      await other.destroy("a");
      late = store.userOf("a");
      return found;
    };
    expect([await store.userOf("a"), await late]).to.deep.equal(["ann", undefined]);
  });

  it("reads in a touch once it has forgotten the expiry, by age or by number", async () => {
    await store.set("a", dataOf("ann", 1_000_000));
    await promised(sessionStore(cluster.connect())).set("a", dataOf("bob", 20_000));
    await cluster.advance("10s");
    await store.touch("a", dataOf("ann", 1_000_000));
    await cluster.advance("20s");
    expect(await store.userOf("a")).to.equal("bob");
    const expiries = new RecentExpiries(clockOf(cluster.client));
    for (let id = 0; id < 5_000; id++) expiries.set(String(id), id);
    expect([expiries.get("0"), expiries.get("4999")]).to.deep.equal([undefined, 4_999]);
  });

  it("keeps a session while it is used, and then deletes it", async () => {
    const url = await serve();
    const visit = await logIn(url);
    for (let round = 0; round < 3; round++) {
      await cluster.advance("60s");
      expect(await visit(url)).to.equal("ann");
    }
    await cluster.advance("100s");
    expect(await visit(url)).to.equal("nobody");
    await cluster.advance("3s");
    expect(await keysOf(cluster.client)).to.deep.equal([]);
  });

  it("keeps a session without an expiry for a day", async () => {
    await store.set("a", dataOf("ann"));
    await cluster.advance("86399s");
    expect(await store.userOf("a")).to.equal("ann");
    await cluster.advance("1s");
    expect([await store.userOf("a"), await store.all(), await store.length()]).to.deep.equal([undefined, [], 0]);
  });

  it("takes the expiry of a plain cookie, and removes a session that is set to the past", async () => {
    const until = (expires: unknown): Data => ({ cookie: { expires }, user: "ann" }) as Data;
    await store.set("a", until("2030-01-01T01:00:00Z"));
    expect((await cluster.client.get("sessions/a"))?.expires).to.deep.equal(new Date("2030-01-01T01:00:00Z"));
    await store.set("a", until(new Date(0)));
    expect(await keysOf(cluster.client)).to.deep.equal([]);
  });

  it("writes a touch only when the expiry moves by a tenth of the life, and keeps the data", async () => {
    const revision = async (): Promise<unknown> => (await cluster.client.get("sessions/a"))?.modRevision;
    await store.set("a", dataOf("ann", 1_000_000));
    const first = await revision();
    await cluster.advance("90s");
    await store.touch("a", dataOf("outdated", 1_000_000));
    expect(await revision()).to.equal(first);
    await cluster.advance("20s");
    await store.touch("a", dataOf("outdated", 1_000_000));
    await cluster.advance("990s");
    expect(await store.userOf("a")).to.equal("ann");
  });

  it("makes one write for concurrent touches", async () => {
    await store.set("a", dataOf("ann", 100_000));
    await cluster.advance("50s");
    const requests = countRequests(cluster.client);
    await Promise.all(Array.from({ length: 30 }, () => store.touch("a", dataOf("ann", 100_000))));
    expect(requests.writes).to.equal(1);
  });

  it("gives a day to data without a cookie, and keeps the stored cookie in a touch with such data", async () => {
    await store.set("a", dataOf("ann", 1_000));
    await store.touch("a", { cookie: null } as unknown as Data);
    await cluster.advance("2s");
    expect((await store.all())?.[0]?.cookie.originalMaxAge).to.equal(1_000);
  });

  it("neither revives nor overwrites a session that changes during a touch", async () => {
    for (const id of ["destroyed", "changed"]) await store.set(id, dataOf("ann", 100_000));
    await cluster.advance("50s");
    await Promise.all([store.touch("destroyed", dataOf("ann", 100_000)), store.destroy("destroyed")]);
    await Promise.all([store.touch("changed", dataOf("ann", 100_000)), store.set("changed", dataOf("bob", 100_000))]);
    await store.touch("unknown", dataOf("ann", 100_000));
    expect(await keysOf(cluster.client)).to.deep.equal(["sessions/changed"]);
    expect(await store.userOf("changed")).to.equal("bob");
  });

  it("takes any text as an id, and lists, counts and clears only its own sessions", async () => {
    await cluster.client.put("sessions", "of the app");
    await promised(sessionStore(cluster.client, { prefix: "sessions/admin/" })).set("a", dataOf("root"));
    for (const [at, id] of awkwardKeys.entries()) await store.set(id, dataOf(String(at)));
    for (const [at, id] of awkwardKeys.entries()) expect(await store.userOf(id)).to.equal(String(at));
    expect((await store.all())?.map(({ id }) => id)).to.have.members([...awkwardKeys]);
    expect(await store.length()).to.equal(awkwardKeys.length);
    await store.clear();
    expect(await keysOf(cluster.client)).to.deep.equal(["sessions", "sessions/admin/a"]);
  });

  it("passes a failure to the callback, and warns without one", async () => {
    const circular = dataOf("ann");
    Object.assign(circular, { circular });
    expect(await failureOf(store.set("a", circular))).to.be.an("error");
    const warnings = await warningsDuring(async () => {
      sessionStore(cluster.client).set("a", circular);
      await store.length();
    });
    expect(warnings.join()).to.include("sessionStore: a write failed");
  });
});
