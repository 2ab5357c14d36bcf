import { type BetterAuthOptions, betterAuth } from "better-auth";
import { memoryAdapter } from "better-auth/adapters/memory";
import { expect } from "chai";
import { afterEach, beforeEach, describe, it } from "mocha";
import { type SecondaryStorage, secondaryStorage } from "../../../src/adapters/better-auth/index.ts";
import { textOf } from "../../../src/base/bytes.ts";
import { type MemoryCluster, memoryCluster } from "../../../src/testing/index.ts";
import { failureOf } from "../../support/until.ts";

type Three<T> = readonly [T, T, T];
type Instance = (path: string, body?: object, headers?: Record<string, string>) => Promise<Response>;

const baseURL = "http://localhost";
const ada = { name: "Ada", email: "ada@example.com", password: "correct horse" };

function cookieOf(response: Response): { readonly cookie: string } {
  return { cookie: response.headers.getSetCookie()[0]?.split(";")[0] ?? "" };
}

describe("balsa/better-auth", () => {
  let cluster: MemoryCluster;
  let stores: Three<SecondaryStorage>;

  beforeEach(async () => {
    cluster = await memoryCluster();
    const connect = (): SecondaryStorage => secondaryStorage(cluster.connect());
    stores = [connect(), connect(), connect()];
  });

  afterEach(() => cluster.close());

  /** Five concurrent calls in each process. */
  const inAll = <Each, T>(all: Three<Each>, call: (each: Each) => Promise<T>): Promise<T[]> =>
    Promise.all(all.flatMap((each) => Array.from({ length: 5 }, () => call(each))));

  async function stored(): Promise<{ readonly key: string; readonly value: string }[]> {
    const items = [];
    for await (const { key, value } of cluster.client.list({ prefix: "better-auth/" }))
      items.push({ key: textOf(key), value: textOf(value) });
    return items;
  }

  describe("under three instances of Better Auth", () => {
    /** The instances share the users' database. Requests go straight to their handlers. */
    async function start(options: BetterAuthOptions = {}): Promise<Three<Instance>> {
      const database = memoryAdapter({ user: [], account: [], session: [] });
      const instanceOf = (storage: SecondaryStorage): Instance => {
        const { handler } = betterAuth({
          baseURL,
          database,
          secret: "s".repeat(32),
          secondaryStorage: storage,
          telemetry: { enabled: false },
          logger: { disabled: true },
          ...options,
          emailAndPassword: {
            enabled: true,
            // The real hash takes most of a test's time.
            password: { hash: async (text) => text, verify: async ({ hash, password }) => hash === password },
            ...options.emailAndPassword,
          },
        });
        return (path, body, headers) =>
          handler(
            new Request(`${baseURL}/api/auth/${path}`, {
              headers: { origin: baseURL, "content-type": "application/json", ...headers },
              ...(body && { method: "POST", body: JSON.stringify(body) }),
            }),
          );
      };
      const instances = [instanceOf(stores[0]), instanceOf(stores[1]), instanceOf(stores[2])] as const;
      expect((await instances[0]("sign-up/email", ada)).status).to.equal(200);
      return instances;
    }

    async function usersOf(instances: Three<Instance>, cookie: Record<string, string>): Promise<unknown[]> {
      const responses = await Promise.all(instances.map((call) => call("get-session", undefined, cookie)));
      const sessions = (await Promise.all(responses.map((each) => each.json()))) as ({ user: typeof ada } | null)[];
      return sessions.map((session) => session?.user.name);
    }

    it("shares a sign-in and a sign-out", async () => {
      const instances = await start();
      const cookie = cookieOf(await instances[1]("sign-in/email", ada));
      expect(await usersOf(instances, cookie)).to.deep.equal(["Ada", "Ada", "Ada"]);
      expect((await instances[2]("sign-out", {}, cookie)).status).to.equal(200);
      expect(await usersOf(instances, cookie)).to.deep.equal([undefined, undefined, undefined]);
    });

    it("revokes the sessions of overlapping sign-ins with the guide's storeSessionInDatabase", async () => {
      const instances = await start({ session: { storeSessionInDatabase: true } });
      const own = cookieOf(await instances[0]("sign-in/email", ada));
      const others = (await Promise.all(instances.map((call) => call("sign-in/email", ada)))).map(cookieOf);
      const users = (): Promise<unknown[]> =>
        Promise.all([own, ...others].map(async (cookie) => (await usersOf(instances, cookie))[0]));
      expect(await users()).to.deep.equal(["Ada", "Ada", "Ada", "Ada"]);
      expect((await instances[0]("revoke-other-sessions", {}, own)).status).to.equal(200);
      expect(await users()).to.deep.equal(["Ada", undefined, undefined, undefined]);
    });

    it("has a session's token in values but in no key, and leaves nothing after its expiry", async () => {
      const [call] = await start({ session: { expiresIn: 60 } });
      const { token } = (await (await call("sign-in/email", ada)).json()) as { token: string };
      const items = await stored();
      for (const { key } of items) expect(key).to.match(/^better-auth\/[0-9a-f]{64}$/);
      expect(items.filter(({ value }) => value.includes(token))).to.have.length(2);
      await cluster.advance("70s");
      expect(await stored()).to.deep.equal([]);
    });

    it("admits exactly the limit of concurrent logins in each window", async () => {
      const customRules = { "/sign-in/email": { window: 60, max: 4 } };
      const instances = await start({ rateLimit: { enabled: true, customRules } });
      const guess = (call: Instance) => call("sign-in/email", { ...ada, password: "a wrong guess" });
      for (let window = 0; window < 2; window++) {
        const statuses = (await inAll(instances, guess)).map(({ status }) => status);
        expect(statuses.sort((a, b) => a - b)).to.deep.equal([...Array(4).fill(401), ...Array(11).fill(429)]);
        await cluster.advance("59s");
        expect((await guess(instances[0])).status).to.equal(429);
        await cluster.advance("1s");
      }
    });

    it("accepts the token of a password reset once", async () => {
      let token = "";
      const sendResetPassword = async (mail: { token: string }): Promise<void> => void (token = mail.token);
      const instances = await start({ emailAndPassword: { enabled: true, sendResetPassword } });
      await instances[0]("request-password-reset", { email: ada.email });
      const responses = await inAll(instances, (call) => call("reset-password", { token, newPassword: "another one" }));
      expect(responses.filter(({ ok }) => ok)).to.have.length(1);
    });
  });

  it("ends a value after its ttl in seconds, and keeps one without a ttl", async () => {
    const [{ get, set, getAndDelete }] = stores;
    await Promise.all([set("short", "1", 10), set("ended", "2", 0), set("past", "3", -1e15), set("kept", "4", 5)]);
    await set("kept", "");
    await cluster.advance(9_999);
    expect(await Promise.all(["short", "ended", "past"].map(get))).to.deep.equal(["1", null, null]);
    await cluster.advance(1);
    expect([await get("short"), await getAndDelete("short"), await get("kept")]).to.deep.equal([null, null, ""]);
  });

  it("gives each increment its own count, which get and delete see too", async () => {
    const counts = await inAll(stores, ({ increment }) => increment("a", 10));
    expect(counts.sort((a, b) => a - b)).to.deep.equal(Array.from({ length: 15 }, (_, at) => at + 1));
    expect(await stores[0].get("a")).to.equal("15");
    await stores[1].delete("a");
    expect(await stores[2].increment("a", 10)).to.equal(1);
  });

  it("gives a value to one of the callers of getAndDelete", async () => {
    await stores[0].set("code", "4711", 60);
    const taken = await inAll(stores, ({ getAndDelete }) => getAndDelete("code"));
    expect(taken.filter((value) => value !== null)).to.deep.equal(["4711"]);
    expect(await stored()).to.deep.equal([]);
  });

  it("rejects bad arguments without quoting them, and stores nothing", async () => {
    const [{ set, increment }] = stores;
    const calls = [set(5 as never, "a"), set("a", { token: 1 } as never), set("a", "b", Number.NaN)];
    const failures = await Promise.all([...calls, increment("a", undefined as never)].map((call) => failureOf(call)));
    expect(failures.map((failure) => (failure as Error).message)).to.deep.equal([
      "secondaryStorage: the key has to be a string",
      "secondaryStorage: the value has to be a string",
      "secondaryStorage: ttl is NaN, and has to be a number of seconds",
      "secondaryStorage: ttl is undefined, and has to be a number of seconds",
    ]);
    expect(await stored()).to.deep.equal([]);
  });

  it("names the limit of a value that is too large, and the setting that raises it", async () => {
    const failure = await failureOf(stores[0].set("token", "x".repeat(1_100_000)));
    expect(failure).to.include({ code: "VALUE_TOO_LARGE", outcome: "not-applied" });
    expect(String(failure)).to.match(/secondaryStorage: .*1048576 bytes.*valueBytesMax \(--value-bytes-max\)$/);
  });

  it("needs permissions only for its prefix", async () => {
    const { token } = await cluster.client.tokens.create("app", { read: ["auth/"], write: ["auth/"] });
    const client = cluster.connect({ token });
    const storage = secondaryStorage(client, { prefix: "auth/" });
    await storage.set("a", "1", 10);
    expect([await storage.increment("a", 10), await storage.getAndDelete("a")]).to.deep.equal([2, "2"]);
    expect(await failureOf(secondaryStorage(client).get("a"))).to.include({ code: "FORBIDDEN" });
  });
});
