import { promisify } from "node:util";
import { expect } from "chai";
import session from "express-session";
import { describe, it } from "mocha";
import { secondaryStorage } from "../../../src/adapters/better-auth/index.ts";
import { rateLimitStore } from "../../../src/adapters/express-rate-limit.ts";
import { sessionStore } from "../../../src/adapters/express-session.ts";
import { keyvStore } from "../../../src/adapters/keyv.ts";
import { flagProvider } from "../../../src/adapters/openfeature.ts";
import { BalsaClient } from "../../../src/client/index.ts";
import { memoryCluster } from "../../../src/testing/index.ts";
import { failureOf } from "../../support/until.ts";

describe("the arguments of an adapter", () => {
  for (const adapter of [sessionStore, rateLimitStore, keyvStore, flagProvider, secondaryStorage]) {
    it(`are validated by ${adapter.name}`, () => {
      const client = new BalsaClient({ endpoints: ["127.0.0.1:8091"] });
      client.close();
      const expectRejected = (cause: string, ...args: unknown[]): void => {
        expect(() => Reflect.apply(adapter, undefined, args))
          .to.throw(new RegExp(`${adapter.name}.*${cause}`))
          .with.property("code", "BAD_REQUEST");
      };
      for (const other of [undefined, { client }, Promise.resolve(client)]) expectRejected("a Balsa client", other);
      for (const prefix of ["", 5, null, "x".repeat(1025)]) expectRejected("prefix is", client, { prefix });
      expectRejected("prefx", client, { prefx: "a/" });
      expectRejected("keyPrefix; use prefix", client, { keyPrefix: "staging:" });
      expectRejected("does not take ttl", client, { ttl: 900 });
      expectRejected("have to be an object", client, 900);
    });
  }
});

describe("a token with permissions only for an adapter's prefix", () => {
  it("is enough, and a provider of flags needs only to read", async () => {
    const cluster = await memoryCluster();
    try {
      const stores = ["sessions/", "rate-limits/", "keyv/"];
      const { token } = await cluster.client.tokens.create("app", { read: [...stores, "flags/"], write: stores });
      const client = cluster.connect({ token });
      const [sessions, limits, keyv] = [sessionStore(client), rateLimitStore(client), keyvStore(client)];
      await promisify(sessions.set.bind(sessions))("a", { cookie: new session.Cookie() });
      await promisify(sessions.clear.bind(sessions))();
      await limits.increment("a");
      await limits.decrement("a");
      await limits.resetAll();
      await keyv.set("a", "1", 1_000);
      await keyv.clear();
      await flagProvider(client).initialize();
      expect(await failureOf(flagProvider(client, { prefix: "other/" }).initialize())).to.include({
        code: "FORBIDDEN",
      });
    } finally {
      await cluster.close();
    }
  });
});
